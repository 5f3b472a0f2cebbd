/** Each example has a description, then files under `-- PATH --` lines. Its last file is the one that `init` must write. */
import { spawnSync } from 'node:child_process'
import { existsSync, mkdirSync, readdirSync, readFileSync, renameSync, symlinkSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { missingInstallHint } from '../../../src/cli/repo/starter.ts'
import { readRepoFile } from '../../../src/leasing/repo/file.ts'
import { layered } from '../../../src/model/repo/defaults.ts'
import { toApprove } from '../../../src/model/repo/trust.ts'
import { sandbox } from '../run-cli.ts'

const examples = join(import.meta.dirname, 'examples')

const checkOut = (name) => {
  const sections = readFileSync(join(examples, `${name}.txt`), 'utf8')
    .split(/^-- /m)
    .slice(1)
  const { '.leasehold.yml': expected, ...files } = Object.fromEntries(sections.map((section) => section.split(/(?<=^[^\n]*) --\n/)))
  const box = sandbox('none')
  onTestFinished(() => box.remove())
  const root = join(box.root, 'repository')
  for (const [path, content] of Object.entries(files)) {
    mkdirSync(dirname(join(root, path)), { recursive: true })
    writeFileSync(join(root, path), content)
  }
  return { box, root, files, expected }
}

const draft = ['init', '--repo', '--provider', 'docker']

const initialize = async (name) => {
  const { box, root, files, expected } = checkOut(name)
  const before = readdirSync(root)
  const { out, err } = await box.run([...draft, '--json'])
  const added = readdirSync(root).filter((file) => !before.includes(file))
  const result = JSON.parse(out)
  const { defaults, jobs } = await readRepoFile(result.config)
  const { run, env } = jobs.get(result.job)
  // Vitest sets TEST, which Rake takes for a file.
  const variables = { ...process.env, TEST: undefined, ...defaults.env, ...env }
  const runJob = () => spawnSync('sh', ['-ec', run], { cwd: root, env: variables, encoding: 'utf8' })
  return { ...result, root, files, expected, added, err, runJob, defaults, jobs }
}

it.each(readdirSync(examples).map((file) => file.replace('.txt', '')))('init writes only the expected file for %s', async (name) => {
  const { config, schema, expected, added } = await initialize(name)
  expect(readFileSync(config, 'utf8')).toBe(expected)
  expect([added, existsSync(schema)]).toEqual([['.leasehold.yml'], true])
})

it.for([
  ['node-steps', 'npm --version'],
  ['node-workspace', 'npm --version'],
  ['node-workspace-guess', 'npm --version'],
  ['node-services', 'npm --version'],
  ['python-django', 'python --version'],
  ['go-services', 'go version'],
  ['go-make', 'go version'],
  ['php-composite', 'composer --version'],
  ['shell-steps', 'bash --version'],
  ['make', 'make --version'],
  ['python-pip', 'python -m pytest --version'],
  ['go-workspace', 'go version'],
  ['rust-workspace', 'cargo --version'],
  ['ruby-gem', 'bundle --version'],
  ['php-with-javascript', 'composer --version'],
  ['elixir', 'mix --version'],
])('the job of %s passes, and fails once a test does', { timeout: 120_000 }, async ([name, probe], { skip }) => {
  skip(spawnSync('sh', ['-c', probe]).status !== 0, `"${probe}" failed`)
  const { root, files, runJob } = await initialize(name)
  const { status, stdout, stderr } = runJob()
  expect(status, stdout + stderr).toBe(0)
  const [path, content] = Object.entries(files).find(([, text]) => text.includes('6 * 7'))
  writeFileSync(join(root, path), content.replace('6 * 7', '6 * 70'))
  expect(runJob().status).toBeGreaterThan(0)
})

it('prints the command, or writes a job that fails and says why', async () => {
  expect(await initialize('node-steps')).toMatchObject({ command: 'npm test', err: expect.stringContaining('test command: npm test\n') })
  const { command, runJob } = await initialize('no-command')
  expect([command, runJob()]).toMatchObject([null, { status: 1, stderr: expect.stringContaining('No test command is known') }])
})

it('ends with the verdict, and exits 0 for a partial draft too', async () => {
  const partial = await checkOut('node-workspace-guess').box.run(draft)
  expect([partial.status, partial.out.split('\n').at(-2)]).toEqual([
    0,
    'The draft is partial. It leaves out the tests in packages/forgotten (add the command to jobs.some-tests.run).',
  ])
  const complete = await checkOut('node-services').box.run(draft)
  expect(complete.out.split('\n').at(-2)).toBe('The draft has not been run yet. It leaves out no recognized tests.')
})

it('warns only where the user must act, and keeps every note in JSON', async () => {
  const quiet = await initialize('node-services')
  expect(quiet).toMatchObject({ verdict: 'complete', missing: [], err: expect.not.stringContaining('warning') })
  expect(quiet.notTranslated.join()).toMatch(/df -h.*Get-ChildItem.*lint, windows/)
  expect((await initialize('php-composite')).err).toMatch(/warning: .*fonts-private.*\n.*warning: .*swoole/)
  expect(await initialize('go-make')).toMatchObject({
    verdict: 'partial',
    missing: [{ tests: '"make test-cluster"', edit: 'add the command to jobs.some-tests.run' }],
  })
})

it('needs approval for the ports of the dev job, and none for the test job', async () => {
  const { defaults, jobs } = await initialize('node-services')
  const actionsOf = (job) => toApprove(layered(defaults, jobs.get(job)), 'box', 'docker').actions
  expect([actionsOf('test'), actionsOf('dev')]).toEqual([[], [expect.stringContaining('ports (auto)')]])
})

it('copies nothing from the workflow in the plain form', async () => {
  const { box, root } = checkOut('node-competing-jobs')
  await box.run(['init', '--repo'])
  const { defaults, jobs } = await readRepoFile(join(root, '.leasehold.yml'))
  expect([defaults, [...jobs]]).toEqual([
    { sync: true, install: { run: 'npx --yes pnpm@8 install --frozen-lockfile', files: ['pnpm-lock.yaml'] } },
    [
      ['hello', { run: 'uname -a' }],
      ['test', { run: 'npx --yes pnpm@8 run test' }],
    ],
  ])
})

it('finds a lockfile that is a link in the plain form', async () => {
  const { box, root } = checkOut('node-competing-jobs')
  renameSync(join(root, 'pnpm-lock.yaml'), join(root, 'shared.yaml'))
  symlinkSync('shared.yaml', join(root, 'pnpm-lock.yaml'))
  await box.run(['init', '--repo'])
  expect(readFileSync(join(root, '.leasehold.yml'), 'utf8')).toContain('files: [pnpm-lock.yaml]')
})

it('gives no install hint, and does not throw, if the repository is gone or unreadable', () => {
  const { root } = checkOut('node-competing-jobs')
  expect(missingInstallHint(root)).not.toEqual([])
  expect(missingInstallHint(join(root, 'deleted'))).toEqual([])
  symlinkSync('yarn.lock', join(root, 'yarn.lock'))
  expect(missingInstallHint(root)).toEqual([])
})
