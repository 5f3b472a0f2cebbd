/** `init --repo --provider docker`, `--env-from`, and who may choose a user or a service. */
import { spawnSync } from 'node:child_process'
import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { applyRepoFile } from '../../src/cli/repo/defaults.ts'
import { missingInstallHint } from '../../src/cli/repo/starter.ts'
import { readEnvFile } from '../../src/cli/transfer/env-file.ts'
import { readRepoFile } from '../../src/leasing/repo/file.ts'
import { requireServicesAllowed } from '../../src/model/provision/services.ts'
import { mayRunAs } from '../../src/model/provision/user.ts'
import { executable } from '../support/coordinator.ts'
import { sandbox } from './run-cli.ts'

const repository = (files) => {
  const box = sandbox('none')
  onTestFinished(() => box.remove())
  const root = join(box.root, 'repository')
  for (const [path, content] of Object.entries(files)) {
    mkdirSync(dirname(join(root, path)), { recursive: true })
    writeFileSync(join(root, path), content)
  }
  return { ...box, root }
}

const workflow = `env: { DB: shop }
jobs:
  lint: { steps: [{ run: npm run lint }] }
  test:
    strategy: { matrix: { node: [22, 24], postgres: ['9.6', '16.10'] } }
    services:
      db:
        image: postgres:\${{ matrix.postgres }}
        ports: ['54320:5432']
        env: { POSTGRES_DB: '\${{ env.DB }}', LICENSE: '\${{ secrets.LICENSE }}' }
    steps:
      - { uses: actions/setup-node@v4, with: { node-version: '\${{ matrix.node }}' } }
      - { uses: someone/redis-action@v1, with: { redis-version: 7 } }
      - run: npm ci
      - run: "./seed\\nkeep: true"
      - run: npm run db:migrate
      - { run: npm run test:ci, env: { DATABASE_URL: 'postgres://localhost:54320/shop' } }
`

it('init translates the workflow that runs the tests, and reads nothing through a link', async () => {
  const files = {
    'package.json': '{}',
    'package-lock.json': '{}',
    '.env': '18',
    '.github/workflows/ci.yml': workflow,
    '.github/workflows/bad.yml': '[',
  }
  const { root, run } = repository(files)
  symlinkSync('.env', join(root, '.nvmrc'))
  expect(missingInstallHint(root).join()).toMatch(/package-lock.json.*init --repo/)
  const { config, sources, verdict, notTranslated } = JSON.parse((await run(['init', '--repo', '--provider', 'docker', '--json'])).out)
  const { defaults, jobs } = await readRepoFile(config)
  expect(defaults).toEqual({
    provider: 'docker',
    sync: true,
    reuse: '.',
    image: 'node:24',
    install: { run: 'npm ci', files: ['package-lock.json'] },
    services: { db: { image: 'postgres:16.10', port: 5432, env: { POSTGRES_DB: 'shop' } }, redis: { image: 'redis:7', port: 6379 } },
    env: { DB: 'shop', DATABASE_URL: 'postgres://localhost:5432/shop' },
  })
  expect([jobs.get('test'), sources.image]).toEqual([
    { env: { CI: 'true' }, run: 'npm run db:migrate\nnpm run test:ci --' },
    '.github/workflows/ci.yml, job test',
  ])
  expect([verdict, notTranslated.join('\n')]).toEqual([
    'complete',
    expect.stringMatching(/^.*bad.yml.*\n.*step ".\/seed"\n.*keep: true.*\n.*variable LICENSE.*\n.*not 54320.*$/),
  ])
})

it.each(['utf8', 'utf16le'])('reads a .env file in %s', async (encoding) => {
  const lines = [
    '\ufeffexport A=1',
    '  # B=no',
    'C = p#s $x # note',
    'D="a\\n\\"b\\" ${A}" # note',
    "E='${A}",
    "two'",
    'F=',
    'G=${F:-x}/${A}',
    '',
  ]
  const { root } = repository({ '.env': Buffer.from(lines.join('\r\n'), encoding) })
  expect(await readEnvFile('.env', root, (text) => expect.fail(text))).toEqual([
    'A=1',
    'C=p#s $x',
    'D=a\n"b" 1',
    'E=${A}\ntwo',
    'F=',
    'G=x/1',
  ])
})

it('reads a .env file with Latin-1 in comments, and refuses it in a value, as well as UTF-16 without a byte order mark', async () => {
  const read = (text, encoding) => readEnvFile('.env', repository({ '.env': Buffer.from(text, encoding) }).root, () => {})
  expect(await read('# é\nA=1 # é\nB="2" # é\n', 'latin1')).toEqual(['A=1', 'B=2'])
  for (const value of ['é', '"é"', "'é'"]) await expect(read(`A=1\nB=${value}\n`, 'latin1')).rejects.toThrow(/:2: .*save it as UTF-8/)
  await expect(read('A=1\n', 'utf16le')).rejects.toThrow('save it as UTF-8')
})

it.each(['LEASEHOLD_TOKEN=canary', 'canary', 'B="canary', 'B=canary${HOME}'])(
  'refuses %s in a .env file without showing it',
  async (line) => {
    const { status, err } = await repository({ '.env': `A=1\n${line}\n` }).run(['run', '--env-from', '.env', '--', 'true'])
    expect([status, err.includes('.env:2:'), err.includes('canary')]).toEqual([2, true, false])
  },
)

it('refuses a .env file by its size before parsing it, and reads one at the limit', async () => {
  const atLimit = 'A=1\n#'.padEnd(1024 * 1024, 'x')
  const { root, run } = repository({ '.env': atLimit, large: `!${atLimit}` })
  expect(await readEnvFile('.env', root, (text) => expect.fail(text))).toEqual(['A=1'])
  for (const path of ['large', '/dev/zero']) {
    const { status, err } = await run(['run', '--env-from', path, '--', 'true'])
    expect([status, err]).toEqual([2, expect.stringContaining(`${path}: the file is larger than 1 MiB`)])
  }
})

it('refuses a small .env file whose references multiply', async () => {
  const { root } = repository({ '.env': `A=x\n${'A=${A}${A}\n'.repeat(24)}` })
  await expect(readEnvFile('.env', root, (text) => expect.fail(text))).rejects.toThrow('.env:21: the references expand to more than 1 MiB')
})

it('answers --env-file with a pointer, and keeps it from Node.js', () => {
  const { status, stderr } = spawnSync(executable, ['run', '--env-file', 'missing', '--', 'true'], { encoding: 'utf8' })
  expect([status, stderr]).toEqual([2, expect.stringContaining('--env-from')])
})

it("lets a coordinator's users neither leave an image's own user nor choose any service image", () => {
  expect([mayRunAs('0', 'app', 'coordinator'), mayRunAs('app', '', 'coordinator'), mayRunAs('0', 'app', 'direct')]).toEqual([
    false,
    true,
    true,
  ])
  const ask = (images, isAdmin) => () => requireServicesAllowed({ db: { image: 'a' } }, { name: 'b', images }, isAdmin)
  expect(ask([], false)).toThrow('serviceImages')
  for (const allowed of [ask(['a'], false), ask([], true)]) expect(allowed).not.toThrow()
})

it.each([
  ['$A', '$A', 1],
  ['"${A:?missing}"', '${A:?missing}', 1],
  ['${C:-${A}}', '${A}', 1],
  ['$AB', '$AB', 0],
  ["'$A'", '$A', 0],
  ['"\\$A"', '$A', 0],
  ['${A}', 'canary', 0],
])('reads %s in a .env file as %s, with %i warnings', async (given, value, count) => {
  const { root } = repository({ '.env': `A=canary\nB=${given}\n` })
  const warnings = []
  expect(await readEnvFile('.env', root, (text) => warnings.push(text))).toEqual(['A=canary', `B=${value}`])
  expect(warnings).toEqual(Array(count).fill(expect.stringMatching(/^(?!.*canary).*\.env:2: a reference to A /)))
})

it.each([
  ['pkg', './t.sh', ['./pkg/t.sh']],
  ['pkg', '--file=t.sh:3', ['./pkg/t.sh:3']],
  ['pkg', 'pkg/t.sh', []],
  ['pkg', '--bail', []],
  ['.', './t.sh', []],
])("in %s, a job's argument %s gets the suggestions %j", async (folder, word, expected) => {
  const { root } = repository({ '.leasehold.yml': 'jobs: { test: sh }', 't.sh': '', 'pkg/t.sh': '' })
  const warnings = []
  const cli = { io: { folder: join(root, folder), environment: {} }, warn: (text) => warnings.push(text) }
  const { words } = await applyRepoFile(cli, 'run', { job: 'test' }, [word])
  expect([words.at(-1), warnings.map((text) => text.split(' pass ')[1])]).toEqual([word, expected])
})
