/** Detects a project's package manager for both forms of `init --repo`. `run` loads this file too, so it imports no code. */
import type { Files } from './languages/language.ts'

const lockfiles = [
  ['pnpm', 'pnpm-lock.yaml'],
  ['yarn', 'yarn.lock'],
  ['bun', 'bun.lock'],
  ['bun', 'bun.lockb'],
  ['npm', 'package-lock.json'],
  ['npm', 'npm-shrinkwrap.json'],
] as const

/** The release of pnpm that writes each format of its lockfile. */
const pnpmVersions: Record<string, string> = { '5.3': '6', '5.4': '7', '6.0': '8', '6.1': '8', '9.0': '10' }

export interface NodeManager {
  name: string
  lockfile: string | undefined
  /** The npm package that provides it, with its version if known. Null for npm, which comes with Node.js. */
  providedBy: string | null
  install: string
}

/** @param workflow decides between several lockfiles, and may state pnpm's version */
export const nodeManagerOf = (read: Files['read'], workflow?: { scripts: string[]; inputs: Record<string, string> }): NodeManager => {
  const [, declared, pinned] = /"packageManager":\s*"(npm|pnpm|yarn|bun)@(\d[\w.-]*)/.exec(read('package.json') ?? '') ?? []
  const present = lockfiles.filter(([one, file]) => read(file) !== null && one === (declared ?? one))
  const used = present.find(([one]) => workflow?.scripts.some((script) => script.startsWith(one)))
  const [name = declared ?? 'npm', lockfile] = used ?? present[0] ?? []
  const lock = lockfile === undefined ? '' : (read(lockfile) ?? '')
  if (name === 'npm') return { name, lockfile, providedBy: null, install: lockfile ? 'npm ci' : 'npm install --no-package-lock' }
  if (name === 'yarn' && (lock.includes('__metadata:') || Number.parseInt(pinned ?? '') > 1))
    return { name, lockfile, providedBy: 'corepack', install: `yarn install${lockfile ? ' --immutable' : ''}` }
  const ofPnpm =
    /^\d[\d.x]*$/.exec(workflow?.inputs['version'] ?? '')?.[0] ?? pnpmVersions[/^lockfileVersion: '?([\d.]+)/.exec(lock)?.[1] ?? '']
  const version = pinned ?? { pnpm: ofPnpm, yarn: '1' }[name]
  const providedBy = version === undefined ? name : `${name}@${version}`
  return { name, lockfile, providedBy, install: `${name} install${lockfile ? ' --frozen-lockfile' : ''}` }
}

/**
 * npm, Composer and pnpm 6 take the flags after a script's name for themselves, so a job that ends in such a call gets `--`.
 * @param setup names the version of pnpm
 */
export const takingArguments = (script: string, setup: string): string => {
  const [last = ''] = script.split(/\n|&&|;/).slice(-1)
  const managers = /pnpm@6\b/.test(setup) ? 'npm|pnpm' : 'npm'
  const callsScript = new RegExp(
    String.raw`^\s*(\w+=\S* )*((${managers}) (\S+ )*?(test|t|start|run|run-script)|composer (?!exec)\S+)( |$)`,
  ).test(last)
  return callsScript && !/ --( |$)|[|<>#)]/.test(last) ? `${script} --` : script
}

export const pythonManagers = [
  { name: 'uv', lockfile: 'uv.lock', install: 'uv sync --locked' },
  { name: 'poetry', lockfile: 'poetry.lock', install: 'poetry install' },
  { name: 'pdm', lockfile: 'pdm.lock', install: 'pdm install' },
  { name: 'pipenv', lockfile: 'Pipfile.lock', install: 'pipenv install --dev' },
]

export interface PlainCommands {
  lockfile: string
  install: string
  test: string
}

const otherManagers: PlainCommands[] = [
  ...pythonManagers.map(({ name, lockfile, install }) => ({ lockfile, install, test: `${name} run pytest` })),
  { lockfile: 'Cargo.lock', install: 'cargo fetch --locked', test: 'cargo test' },
  { lockfile: 'go.sum', install: 'go mod download', test: 'go test ./...' },
  { lockfile: 'Gemfile.lock', install: 'bundle install', test: 'bundle exec rake test' },
  { lockfile: 'composer.lock', install: 'composer install', test: 'vendor/bin/phpunit' },
]

/**
 * The commands of plain `init --repo`. They may run on the user's own machine, so they use npx and install nothing globally.
 * @returns undefined if the repository has no known lockfile
 */
export const plainCommandsOf = (read: Files['read']): PlainCommands | undefined => {
  const { name, lockfile, providedBy, install } = nodeManagerOf(read)
  if (lockfile === undefined) return otherManagers.find((one) => read(one.lockfile) !== null)
  if (providedBy === null) return { lockfile, install, test: 'npm test --' }
  const program = `npx --yes ${providedBy === 'corepack' ? `corepack ${name}` : providedBy}`
  // "bun test" is Bun's own runner, and "pnpm test" takes flags for itself.
  const test = takingArguments(`${name} run test`, providedBy).replace(name, program)
  return { lockfile, install: install.replace(name, program), test }
}
