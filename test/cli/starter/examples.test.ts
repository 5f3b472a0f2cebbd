/** Each example has a description, then files under `-- PATH --` lines. Its last file is the one that `init` must write. */
import { spawnSync } from 'node:child_process'
import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { readRepoFile } from '../../../src/leasing/repo/file.ts'
import { sandbox } from '../run-cli.ts'

const examples = join(import.meta.dirname, 'examples')

const initialize = async (name) => {
  const sections = readFileSync(join(examples, `${name}.txt`), 'utf8')
    .split(/^-- /m)
    .slice(1)
  const { '.leasehold.yml': expected, ...files } = Object.fromEntries(sections.map((section) => section.split(' --\n')))
  const box = sandbox('none')
  onTestFinished(() => box.remove())
  const root = join(box.root, 'repository')
  for (const [path, content] of Object.entries(files)) {
    mkdirSync(dirname(join(root, path)), { recursive: true })
    writeFileSync(join(root, path), content)
  }
  const before = readdirSync(root)
  const { out, err } = await box.run(['init', '--repo', '--provider', 'docker', '--json'])
  const added = readdirSync(root).filter((file) => !before.includes(file))
  const result = JSON.parse(out)
  const { defaults, jobs } = await readRepoFile(result.config)
  const { run, env } = jobs.get('test')
  // Vitest sets TEST, which Rake takes for a file.
  const variables = { ...process.env, TEST: undefined, ...defaults.env, ...env }
  const runJob = () => spawnSync('sh', ['-ec', run], { cwd: root, env: variables, encoding: 'utf8' })
  return { ...result, root, files, expected, added, err, runJob }
}

it.each(readdirSync(examples).map((file) => file.replace('.txt', '')))('init writes only the expected file for %s', async (name) => {
  const { config, schema, expected, added } = await initialize(name)
  expect(readFileSync(config, 'utf8')).toBe(expected)
  expect([added, existsSync(schema)]).toEqual([['.leasehold.yml'], true])
})

it.for([
  ['node-steps', 'npm --version'],
  ['node-workspace', 'npm --version'],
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
