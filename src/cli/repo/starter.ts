/** The `install` command and the test job that `init --repo` writes. */
import { existsSync } from 'node:fs'
import { join } from 'node:path'

/** Lockfile, install command and test command. The first lockfile that exists is used. */
const tools = [
  ['pnpm-lock.yaml', 'pnpm install --frozen-lockfile', 'pnpm test'],
  ['yarn.lock', 'yarn install --frozen-lockfile', 'yarn test'],
  ['bun.lock', 'bun install --frozen-lockfile', 'bun run test'],
  ['package-lock.json', 'npm ci', 'npm test'],
  ['uv.lock', 'uv sync --locked', 'uv run pytest'],
  ['poetry.lock', 'poetry install', 'poetry run pytest'],
  ['Cargo.lock', 'cargo fetch --locked', 'cargo test'],
  ['go.sum', 'go mod download', 'go test ./...'],
  ['Gemfile.lock', 'bundle install', 'bundle exec rake test'],
  ['composer.lock', 'composer install', 'vendor/bin/phpunit'],
] as const

/** Replaces the template's last examples, from `install` on. @returns null if the repository has no known lockfile */
export const withStarter = (template: string, root: string): string | null => {
  const found = tools.find(([lockfile]) => existsSync(join(root, lockfile)))
  if (found === undefined) return null
  const [lockfile, install, test] = found
  return `${template.slice(0, template.indexOf('# install:'))}install: # Runs after a sync, if the command or one of the files has changed.
  run: ${install}
  files: [${lockfile}]

jobs:
  test: # leasehold run --job test
    run: ${test}
`
}
