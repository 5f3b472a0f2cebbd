/** What `init` claims and advises about a draft. */
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { parse } from 'yaml'
import { sh } from '../boxes/checkout.ts'
import { sandbox } from '../run-cli.ts'

const draft = async (files, flags = ['--provider', 'docker']) => {
  const box = sandbox('none')
  onTestFinished(() => box.remove())
  const root = join(box.root, 'repository')
  for (const [path, content] of Object.entries(files)) {
    mkdirSync(dirname(join(root, path)), { recursive: true })
    writeFileSync(join(root, path), typeof content === 'string' ? content : JSON.stringify(content))
  }
  sh(root, 'git init -q')
  const { out, err } = await box.run(['init', '--repo', ...flags])
  return { box, out, err, verdict: out.split('\n').at(-2), text: readFileSync(join(root, '.leasehold.yml'), 'utf8') }
}
const job = (...steps) => ({ steps: steps.map((run) => ({ run })) })
const project = (scripts, jobs = {}) => ({
  'package.json': { scripts: { test: 'vitest', ...scripts } },
  '.github/workflows/ci.yml': { jobs },
})

it('names unknown steps after the omissions, counts those of other jobs, and is partial for neither', async () => {
  const jobs = { test: job('echo "using $(node -v)"', './a', './b', 'npm test'), types: job('yarn tsc') }
  expect((await draft(project({}, jobs))).verdict).toMatch(
    /^The draft has not been run yet.*node -v.*\/b"; steps of 1 other workflow job\./,
  )
  expect((await draft(project({ 'test:db': 'mocha db' }, jobs))).verdict).toMatch(
    /^The draft is partial. It leaves out "npm run test:db".*node -v/,
  )
})

it.each([
  [{ 'release:test': 'np --tag next' }, {}, 'not been run'],
  [{ 'test:pack': './pack', 'posttest:pack': 'npm publish' }, {}, 'not been run'],
  [{ 'test:all': 'mocha && npm publish' }, {}, 'add only the tests'],
  [{ 'test:live': 'DATABASE_URL=postgres://db.example.invalid/shop mocha' }, {}, 'add only the tests'],
  [{}, { test: job('npm test'), e2e: job('mocha', 'npm publish') }, 'add only the tests'],
])('advises nothing with side effects: %j %j', async (scripts, jobs, wanted) => {
  const { verdict, text } = await draft(project(scripts, jobs))
  expect(verdict).toContain(wanted)
  expect(text).not.toMatch(/add (the command|it|a job)/)
})

it('names the job some-tests only if it leaves out a test command, which "--job test" then names', async () => {
  const { box, out, text } = await draft(project({ 'test:integration': 'mocha slow' }))
  expect([out, Object.keys(parse(text).jobs)]).toEqual([expect.stringContaining('"leasehold run --job some-tests"'), ['some-tests']])
  const { status, err } = await box.run(['run', '--job', 'test'])
  expect([status, err]).toEqual([2, expect.stringMatching(/Leaves out "npm run test:integration"\..*"leasehold run --job some-tests"/)])
  expect(Object.keys(parse((await draft(project({ test: 'redis-cli ping' }))).text).jobs)).toEqual(['test'])
  const lacksService = { test: { steps: [{ uses: 'someone/setup-postgres@v1' }, { run: 'npm test' }] } }
  for (const jobs of [{}, lacksService]) expect(Object.keys(parse((await draft(project({}, jobs))).text).jobs)).toEqual(['test'])
})

it('advises the dev job of a project without tests', async () => {
  const { out } = await draft({ 'package.json': { scripts: { dev: 'vite' } } })
  expect([out.includes('--job dev'), out.includes('--job test')]).toEqual([true, false])
})

it.each([
  ['dev', undefined],
  ['test', []],
])('names an ignored .env, and drafts envFrom only as a comment in the %s job', async (name, flags) => {
  const files = { ...project({ dev: 'vite' }), 'package-lock.json': {}, '.env': 'A=canary' }
  const { err, text } = await draft({ ...files, '.gitignore': '.env' }, flags)
  expect(err).toContain('ignored .env')
  expect([text, text.replace('# envFrom', 'envFrom')].map((one) => parse(one).jobs[name].envFrom)).toEqual([undefined, '.env'])
  expect(JSON.stringify(await draft(files, flags))).not.toContain('envFrom')
})

it.each([
  ...['^8.5', '~8.5.0', '>=7.4', undefined].map((php) => [php, '8.5', /^(?!.*warning)/s]),
  ['~8.1.0', '8.1', /^(?!.*warning)/s],
  ['^8.6', '8.6', /pecl/],
  ['~8.0.0', '8.0', /apt-get fails/],
  ['^9', '8.5', /no known PHP release/],
])('gives the PHP constraint %s the release %s', async (php, release, warning) => {
  const { err, text } = await draft({ 'composer.json': { require: { php } } })
  expect([parse(text).image, err]).toEqual([`php:${release}`, expect.stringMatching(warning)])
})

it('bounds the expansion of actions and scripts that each use the next eight times', async () => {
  const levels = [0, 1, 2, 3, 4, 5, 6, 7]
  const actions = levels.map((n) => [
    `a${n}/action.yml`,
    { runs: { using: 'composite', steps: levels.map(() => (n < 7 ? { uses: `./a${n + 1}` } : { run: './check' })) } },
  ])
  const scripts = levels.map((n) => [`s${n}`, levels.map(() => `npm run s${n + 1}`).join(' && ')])
  const steps = [{ uses: './a0' }, { run: 'npm run s0' }, { run: 'npm test' }]
  const { text } = await draft({ ...project(Object.fromEntries(scripts), { test: { steps } }), ...Object.fromEntries(actions) })
  expect(text).toMatch(/Not recognized.*npm run s0.*the action \.\/a1/s)
})
