/** Commands enter the box through the CLI. This finds or installs it, and writes the scripts that bind it to one lease. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { copyFileSync, existsSync, mkdirSync, mkdtempSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { homedir } from 'node:os'
import { delimiter, dirname, join, resolve } from 'node:path'
import { messageOf } from '../src/client/errors.ts'
import type { Lease } from '../src/client/public.ts'
import { exportLines, quote } from '../src/lib/shell-variables.ts'
import { openClaims } from '../src/store/claims.ts'
import { workspaceSetting } from './inputs.ts'
import { childEnvironment, say } from './runner.ts'

const root = dirname(import.meta.dirname)

const ownCli = join(root, 'bin', 'leasehold')

const install = async (words: string[], cwd: string, signal: AbortSignal): Promise<void> => {
  const options = ['--omit=dev', '--omit=optional', '--ignore-scripts', '--no-audit', '--no-fund', '--loglevel=error']
  // The runner's own Node.js may be the only one.
  const env = { ...childEnvironment(), PATH: [process.env['PATH'], dirname(process.execPath)].join(delimiter) }
  try {
    const [status] = (await once(spawn('npm', [...words, ...options], { cwd, env, stdio: ['ignore', 2, 2], signal }), 'exit')) as [
      number | null,
    ]
    if (status !== 0) throw new Error(`npm ${words[0]} exited with status ${status}`)
  } catch (error) {
    signal.throwIfAborted()
    throw new Error(`failed to install the CLI: ${messageOf(error)}. Make npm and its registry available, or put leasehold on PATH`)
  }
}

/** @returns the path of the executable */
export const findCli = async (signal: AbortSignal): Promise<string> => {
  const folders = (process.env['PATH'] ?? '').split(delimiter).filter((folder) => folder !== '')
  const found = folders.map((folder) => resolve(folder, 'leasehold')).find((file) => existsSync(file))
  if (found !== undefined) return found
  if (existsSync(join(root, 'node_modules', '.package-lock.json'))) return ownCli
  say(`installing the CLI's dependencies in ${root}`)
  await install(['ci', '--omit=peer', '--workspaces=false'], root, signal)
  return ownCli
}

const kubernetesClient = '@kubernetes/client-node'

/** Entering a pod needs a large optional package. It is installed at the lockfile's versions, where only the sources find it. */
export const installClientFor = async (provider: string, cli: string, signal: AbortSignal): Promise<void> => {
  const isInstalled = [root, join(root, 'src')].some((folder) => existsSync(join(folder, 'node_modules', kubernetesClient)))
  if (provider !== 'kubernetes' || cli !== ownCli || isInstalled) return
  say(`installing ${kubernetesClient} in ${root}`)
  const { devDependencies } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8')) as { devDependencies: Record<string, string> }
  const folder = mkdtempSync(join(root, '.install-'))
  try {
    writeFileSync(join(folder, 'package.json'), JSON.stringify({ dependencies: { [kubernetesClient]: devDependencies[kubernetesClient] } }))
    copyFileSync(join(root, 'package-lock.json'), join(folder, 'package-lock.json'))
    await install(['install'], folder, signal)
    renameSync(join(folder, 'node_modules'), join(root, 'src', 'node_modules'))
  } finally {
    rmSync(folder, { recursive: true })
  }
}

/** The script travels in a variable, because argument lists are visible to other users and it may contain secrets. */
const evaluate = `shell=sh; ! command -v bash >/dev/null || shell='bash -o pipefail'; exec $shell -ec 'eval "$_leasehold_script"'`

/** The inputs select the coordinator, so a `leasehold.yml` in the workspace has nothing to add. */
const runnerConfig = (): string => {
  const own = ['leasehold.yml', 'leasehold.yaml'].map((name) => join(homedir(), '.config', 'leasehold', name))
  return process.env['LEASEHOLD_CONFIG'] || (own.find((file) => existsSync(file)) ?? '/dev/null')
}

/** Writes `leasehold-run`, `leasehold-shell` and the SSH key into the private `folder`. @returns the folder of the two commands */
export const writeCommands = (folder: string, cli: string, url: string, lease: Lease): string => {
  const [bin, data] = [join(folder, 'bin'), join(folder, 'data')]
  const write = (file: string, text: string, mode: number): void => {
    mkdirSync(dirname(file), { recursive: true, mode: 0o700 })
    writeFileSync(file, text, { mode })
  }
  if (lease.sshPrivateKey !== null) write(openClaims(data).privateFiles(lease.id).sshKey, lease.sshPrivateKey, 0o600)
  const settings = {
    LEASEHOLD_URL: url,
    LEASEHOLD_TOKEN: lease.leaseToken,
    LEASEHOLD_DATA: data,
    LEASEHOLD_CONFIG: runnerConfig(),
    LEASEHOLD_NODE: process.execPath,
  }
  const run = join(bin, 'leasehold-run')
  // --reclaim: steps may run in different repositories.
  write(
    run,
    `#!/bin/sh\n${exportLines({ ...settings, ...workspaceSetting() })}exec ${quote(cli)} run --quiet --reclaim --id ${quote(lease.id)} "$@"\n`,
    0o700,
  )
  const shell = `#!/bin/sh
[ -f "$1" ] || { echo 'leasehold-shell: the script comes first, as in "shell: leasehold-shell {0} --sync"' >&2; exit 2; }
_leasehold_script=$(cat -- "$1") || exit 2
export _leasehold_script
shift
exec ${quote(run)} --env _leasehold_script "$@" -- sh -c ${quote(evaluate)}
`
  write(join(bin, 'leasehold-shell'), shell, 0o700)
  return bin
}
