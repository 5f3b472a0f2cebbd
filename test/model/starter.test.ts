import { expect, it } from 'vitest'
import { planStarter } from '../../src/model/repo/starter/index.ts'
import { choosePhp } from '../../src/model/repo/starter/languages/php-version.ts'
import { verdictLine, verdictOf } from '../../src/model/repo/starter/notes.ts'
import { plainCommandsOf } from '../../src/model/repo/starter/package-manager.ts'

const plan = (texts, jobs = {}, actions = {}) => {
  const files = { read: (path) => texts[path] ?? null, paths: Object.keys(texts) }
  const { choices, command, notes } = planStarter({
    files,
    workflows: new Map([['.github/workflows/ci.yml', { jobs }]]),
    actions: new Map(Object.entries(actions)),
  })
  const isUnknown = verdictOf(notes) === 'complete' && verdictLine(notes).includes('Not recognized')
  const verdict = isUnknown ? 'with an unknown step' : verdictOf(notes)
  return { ...Object.fromEntries(choices.map(({ key, value }) => [key, value])), command, notes, verdict }
}

const manifest = (scripts, rest = {}) => JSON.stringify({ scripts, ...rest })
const steps = (...scripts) => scripts.map((run) => ({ run }))
const services = { db: { image: 'postgres' } }

it.each([
  ['jest', 'npx jest --ci --coverage', 'complete'],
  ['jest', 'npx jest src/unit', 'complete'],
  ['jest src/unit', 'npx jest', 'partial'],
  ['jest', 'npx jest --config e2e.json', 'partial'],
  ['jest', 'SLOW=1 npm test', 'partial'],
  ['jest', 'NODE_ENV=test npm test', 'complete'],
  ['jest', 'cd site && npm test', 'partial'],
  ['jest', './scripts/check-all.sh', 'with an unknown step'],
  ['jest', './scripts/lint.sh', 'complete'],
  ['jest', 'docker compose run app ./check', 'with an unknown step'],
  ['jest', 'docker build .', 'complete'],
  ['jest', 'echo "dir=$(npm config get cache)" >> $GITHUB_OUTPUT', 'complete'],
  ['jest', 'echo "$(./check)" > log', 'with an unknown step'],
  ['jest', 'pipx run nox', 'with an unknown step'],
  ['jest', 'pipx install nox', 'complete'],
  ['jest', 'go tool gotestsum ./...', 'with an unknown step'],
  ['jest', 'go tool cover -func c.out', 'complete'],
  ['jest', 'source ./run-tests.sh', 'with an unknown step'],
  ['jest', 'source .env.test', 'complete'],
  ['jest', './scripts/setup-and-test.sh', 'with an unknown step'],
  ['jest', './scripts/setup-test-db.sh', 'complete'],
  ['jest', "find t -name '*.sh' -exec sh {} +", 'with an unknown step'],
  ['jest', "find . -name '*.log' -exec rm {} +", 'complete'],
  ['jest', 'aws s3 sync dist s3://site', 'complete'],
  ['tsc --noEmit', 'npm ci', 'partial'],
])('with the test script "%s", the step "%s" leaves the draft %s', (test, step, verdict) => {
  expect(plan({ 'package.json': manifest({ test }) }, { test: { steps: steps('npm test', step) } }).verdict).toBe(verdict)
})

it.each([
  ['npm run test:ci', 'npm test', 'complete'],
  ['npm run ci', 'npm test\nnpm run ci', 'complete'],
  ['npm run test:seeded', 'npm test\nnpm run test:seeded', 'complete'],
  ['npm run test:api || true', 'npm test', 'partial'],
  ['npm run test:api -- --token ${{ secrets.TOKEN }}', 'npm test', 'partial'],
])('with services, the step "%s" gives the commands %j', (step, command, verdict) => {
  const scripts = { test: 'jest', 'test:ci': 'jest --ci', 'test:seeded': 'knex seed:run && jest', ci: 'eslint . && mocha api' }
  expect(plan({ 'package.json': manifest(scripts) }, { test: { services, steps: steps(step) } })).toMatchObject({ command, verdict })
})

it.each([
  ['turbo run test', 'complete'],
  ['pnpm --filter api test && pnpm --filter web test', 'complete'],
  ['pnpm --filter api test', 'partial'],
  ['npm test', 'partial'],
])('in a workspace, the test script "%s" leaves the draft %s', (test, verdict) => {
  const member = (name) => ({ [`apps/${name}/package.json`]: manifest({ test: 'vitest' }, { name }), [`apps/${name}/a.test.ts`]: '' })
  expect(plan({ 'package.json': manifest({ test }, { workspaces: ['apps/*'] }), ...member('api'), ...member('web') }).verdict).toBe(verdict)
})

it.each([
  ['[tool.mypy]\nignore = ["pytest"]', 'python manage.py test'],
  ['[dependency-groups]\ndev = ["pytest-django"]', 'python -m pytest'],
  ['[tool.pytest.ini_options]', 'python -m pytest'],
])('chooses the runner for the settings %j', (settings, command) => {
  expect(plan({ 'manage.py': '', 'pyproject.toml': settings }).command).toBe(command)
})

it.each([
  ['a Cypress configuration', { 'package.json': manifest({ test: 'jest' }), 'cypress.config.ts': '' }, 'npm test', 'partial'],
  ['specs that RSpec excludes', { Gemfile: '', '.rspec': '--exclude-pattern spec/slow/*' }, 'bundle exec rspec spec/slow', 'partial'],
  ['specs that RSpec finds', { Gemfile: '', '.rspec': '' }, 'bundle exec rspec spec/slow', 'complete'],
  ['tests outside testpaths', { 'setup.py': '', 'pytest.ini': 'testpaths = unit' }, 'pytest api', 'partial'],
  ['a Maven phase', { 'pom.xml': '' }, 'mvn -B verify', 'complete'],
  ['a Maven profile', { 'pom.xml': '' }, 'mvn verify -Pslow', 'partial'],
  ['a versioned PHP', { 'composer.json': '', 'phpunit.xml': '' }, 'php8.3 vendor/bin/phpunit --testdox', 'complete'],
  ['a build with unknown tools', { 'go.mod': '', Makefile: 'docs:\n\tdoctool' }, 'make docs', 'complete'],
])('gives the right verdict for %s', (_, texts, step, verdict) => {
  expect(plan(texts, { test: { steps: steps(step) } }).verdict).toBe(verdict)
})

it.each([
  ['postgres://localhost/shop', 'npm run reset\nnpm test --', 'complete'],
  ['postgres://db.example.invalid/shop', 'npm test --', 'partial'],
])('with the database %s, a script that resets it gives the job %j', (url, run, verdict) => {
  const texts = { 'package.json': manifest({ test: 'jest', reset: 'prisma migrate reset' }) }
  const job = { env: { DATABASE_URL: url }, steps: steps('npm run reset', 'npm test') }
  expect(plan(texts, { test: job })).toMatchObject({ jobs: { test: { run } }, verdict })
})

it.each([
  [['unit', 'api'], 'partial'],
  [['unit'], 'complete'],
])('a matrix over the scripts %j leaves the draft %s', (script, verdict) => {
  const texts = { 'package.json': manifest({ test: 'jest', unit: 'jest src', api: 'mocha api' }) }
  const job = { strategy: { matrix: { script } }, steps: steps('npm run ${{ matrix.script }}') }
  expect(plan(texts, { test: job }).verdict).toBe(verdict)
})

it.each([
  ['build', 'with an unknown step'],
  ['release', 'complete'],
])('without a test job, an unrecognized step of the job %s leaves the draft %s', (name, verdict) => {
  expect(plan({ 'package.json': manifest({ test: 'jest' }) }, { [name]: { steps: steps('./ci/run.sh') } }).verdict).toBe(verdict)
})

it.each(['curl -u me:hunter2 localhost', 'curl -H "Authorization: Bearer hunter2" localhost'])('hides the credential of %s', (step) => {
  const { notes } = plan({ 'package.json': manifest({ test: 'jest' }) }, { test: { steps: steps('npm test', step) } })
  expect(notes).toEqual([{ level: 'remark', text: expect.stringMatching(/ \*{3}"? localhost/) }])
})

it.each([
  [{ test: 'jest' }, 'yarn workspaces run test'],
  [{}, 'yarn --cwd p/a run test'],
])('in a Yarn 1 workspace whose second package has the scripts %j, the command is "%s"', (scripts, command) => {
  const members = { 'p/a/package.json': manifest({ test: 'jest' }), 'p/a/a.test.js': '', 'p/b/package.json': manifest(scripts) }
  const texts = { 'package.json': manifest({}, { workspaces: ['p/*'] }), 'yarn.lock': '', ...members }
  expect(plan(texts)).toMatchObject({ command, verdict: 'complete' })
})

it('does not repeat the entry for a coverage upload', () => {
  const job = { services, steps: [{ run: 'mix test' }, { run: 'mix coveralls.github', env: { MIX_ENV: 'test' } }] }
  expect(plan({ 'mix.exs': '' }, { test: job })).toMatchObject({ command: 'mix test', verdict: 'complete' })
})

it('replaces a container that has no language, and names it', () => {
  const job = { container: 'ubuntu:24.04', steps: [{ uses: 'actions/setup-node@v4', with: { 'node-version': '22' } }, { run: 'npm test' }] }
  expect(plan({ 'package.json': manifest({ test: 'jest' }) }, { test: job })).toMatchObject({
    image: 'node:22',
    notes: [{ level: 'action', text: expect.stringContaining('ubuntu:24.04') }],
  })
})

it('stops at an action that uses itself', () => {
  const actions = { loop: { runs: { using: 'composite', steps: [{ run: 'sh tests/all.sh' }, { uses: './loop' }] } } }
  expect(plan({}, { test: { steps: [{ uses: './loop' }] } }, actions)).toMatchObject({
    command: 'sh tests/all.sh',
    verdict: 'with an unknown step',
  })
})

it.each([
  [['^8.1', '>=7.4 <8.3'], '8.2'],
  [['8.1 - 8.3'], '8.3'],
  [['^7.4|~8.0.0'], '8.0'],
  [['8.1.*', '>= 7'], '8.1'],
  [['^7.2', '^8.0'], undefined],
])('the PHP constraints %j allow %s', (constraints, version) => {
  expect(choosePhp(constraints)).toBe(version)
})

it.each([
  [{ 'yarn.lock': '__metadata:' }, 'corepack yarn', 'yarn install --immutable'],
  [{ 'yarn.lock': '' }, 'yarn@1', 'yarn install --frozen-lockfile'],
  [
    { 'yarn.lock': '', 'pnpm-lock.yaml': '', 'package.json': '{ "packageManager": "yarn@4.1.0" }' },
    'corepack yarn',
    'yarn install --immutable',
  ],
])('both forms detect the same package manager for %j', (given, program, install) => {
  const texts = { 'package.json': '{}', ...given }
  expect(plan(texts).install.run.split('\n').at(-1)).toBe(install)
  expect(plainCommandsOf((path) => texts[path] ?? null).install).toBe(`npx --yes ${install.replace('yarn', program)}`)
})

it.each([
  ['db:reset:test', 'complete'],
  ['test:db:seed', 'complete'],
  ['test:db', 'partial'],
])('with a further script %s, the draft is %s', (name, verdict) => {
  expect(plan({ 'package.json': manifest({ test: 'jest', [name]: 'node scripts/db.js' }) }).verdict).toBe(verdict)
})

it.each([
  [{ start: 'ng serve' }, 'npm run start --'],
  [{ start: 'ng serve', dev: 'vite' }, 'npm run dev --'],
  [{ start: 'node dist/server.js' }, undefined],
])('with the scripts %j, the dev job runs %s', (scripts, run) => {
  expect(plan({ 'package.json': manifest({ test: 'jest', ...scripts }) }).jobs.dev?.run).toBe(run)
})

it.each([
  ['package-lock.json', '', 'npm test --', 'npm run dev --'],
  ['pnpm-lock.yaml', "lockfileVersion: '9.0'", 'pnpm run test', 'pnpm run dev'],
  ['pnpm-lock.yaml', 'lockfileVersion: 5.3', 'pnpm run test --', 'pnpm run dev --'],
  ['yarn.lock', '', 'yarn run test', 'yarn run dev'],
  ['bun.lock', '', 'bun run test', 'bun run dev'],
])('with %s (%s), the jobs pass their arguments to the scripts', (lockfile, lock, test, dev) => {
  const texts = { 'package.json': manifest({ test: 'jest', dev: 'vite' }), [lockfile]: lock }
  expect(Object.values(plan(texts).jobs).map(({ run }) => run.split('\n').at(-1))).toEqual([test, dev])
  expect(plainCommandsOf((path) => texts[path] ?? null).test.replace(/^npx --yes (\w+)\S*/, '$1')).toBe(test)
})

it("notes a workflow's lint step, and says how to run a service's start-up SQL", () => {
  const db = { image: 'postgres', volumes: ['./init.sql:/docker-entrypoint-initdb.d/init.sql'] }
  const jobs = { test: { services: { db }, steps: steps('npm run lint', 'echo lint', 'npm test') } }
  const texts = plan({ 'package.json': manifest({ test: 'jest', lint: 'eslint .' }) }, jobs).notes.map(({ text }) => text)
  expect(texts).toEqual([expect.stringContaining('"npm run lint"'), expect.stringContaining('start-up SQL from jobs.test.run')])
})

const pure = { 'pyproject.toml': '[project]\nname = "shop"', 'tests/test_a.py': '' }
const compiled = { ...pure, 'src/fast.c': '' }
const withFolder = (more) => ({ ...pure, 'pyproject.toml': `[tool.uv.sources]\nlib = { path = "lib"${more} }`, 'lib/setup.py': '' })
const linksFolder = manifest({ test: 'jest' }, { dependencies: { lib: 'file:lib' } })
const lockWith = (options) => JSON.stringify({ packages: [{ name: 'a/lib', 'transport-options': options }] })

it.each([
  [pure, 'pip install .', 'pip install -e .', ''],
  [
    pure,
    'python -m pip install --no-deps ".[test]" ./plugin pytest',
    'python -m pip install --no-deps -e ".[test]" -e ./plugin pytest',
    '',
  ],
  [pure, 'pip install -e . -c ./pins -r needs/dev.txt', 'pip install -e . -c ./pins -r needs/dev.txt', ''],
  [pure, 'uv pip install .', 'uv pip install -e .', ''],
  [pure, 'uv sync --no-editable', 'uv sync', ''],
  [pure, 'pip install --target lib .', '', 'pip install --target lib .'],
  [{ ...pure, 'a/dev.txt': '-r own.txt', 'a/own.txt': 'six\n.' }, 'pip install -r a/dev.txt', '', 'pip install -r a/dev.txt'],
  [{ ...pure, 'dev.txt': 'six # see docs/pins\n-e .' }, 'pip install -r dev.txt', 'pip install -r dev.txt', ''],
  [compiled, 'pip install .', '', 'pip install .'],
  [compiled, 'pip install six', 'pip install six', 'pip install -e .'],
  [compiled, 'uv sync', 'uv sync', 'uv sync --inexact --reinstall-package shop'],
  [compiled, 'poetry install', 'poetry install', 'poetry install --only-root'],
  [withFolder(''), 'uv sync', 'uv sync', 'uv sync --inexact --reinstall-package lib'],
  [withFolder(', editable = true'), 'uv sync', 'uv sync', ''],
  [withFolder(''), 'poetry install', 'poetry install', 'poetry run pip install --no-deps ./lib'],
  [{ 'package.json': linksFolder, 'yarn.lock': '' }, 'yarn', 'yarn', 'yarn install --frozen-lockfile --force'],
  [{ 'package.json': linksFolder }, 'npm ci', 'npm ci', ''],
  [
    { 'composer.json': '{}', 'composer.lock': lockWith({ symlink: false }) },
    'composer install',
    'composer install',
    'composer reinstall a/lib',
  ],
  [{ 'composer.json': '{}', 'composer.lock': lockWith({}) }, 'composer install', 'composer install', ''],
  [{ 'go.mod': '' }, 'go install example.test/shop/cmd', 'go mod download', 'go install example.test/shop/cmd'],
  [{ 'go.mod': '' }, 'go install example.test/tool@v1', 'go install example.test/tool@v1', ''],
  [{ 'Cargo.toml': '' }, 'cargo install shop --path .', 'cargo fetch', 'cargo install shop --path .'],
  [{ 'package.json': manifest({ test: 'jest', prepare: 'npm run dist', dist: 'tsc' }) }, 'npm ci', 'npm ci', 'npm run prepare'],
  [{ 'package.json': manifest({ test: 'jest', prepare: 'husky' }) }, 'npm ci', 'npm ci', ''],
])('no install keeps a copy of the project: %j with "%s"', (files, step, once, eachTime) => {
  const { install, jobs } = plan(files, { test: { steps: steps(step, 'make test') } })
  const [job] = Object.values(jobs)
  const lines = install?.run.split('\n') ?? []
  const beforeTests = job.run.split('\n').slice(0, -1)
  expect(beforeTests.filter((line) => !line.includes('npm_config_prefix')).join('\n')).toBe(eachTime)
  if (once !== '') expect(lines).toContain(once)
  if (once !== step) expect(lines).not.toContain(step)
})
