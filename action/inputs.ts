/** Reads and checks the inputs that describe the lease and the script. */
import { realpathSync } from 'node:fs'
import { workspaceVariable } from '../src/box/transfer/git.ts'
import { checkSync } from '../src/box/transfer/sync-options.ts'
import { readTransfer } from '../src/cli/transfer/options.ts'
import { messageOf } from '../src/client/errors.ts'
import type { LeaseRequest } from '../src/client/public.ts'
import { parseDuration } from '../src/lib/duration.ts'
import { normaliseMachine } from '../src/model/provision/machine.ts'
import { childEnvironment, input } from './runner.ts'

const invalid = (name: string, problem: string): never => {
  throw new Error(`input "${name}": ${problem}`)
}

const lines = (name: string): string[] =>
  input(name)
    .split('\n')
    .map((line) => line.trim())
    .filter((line) => line !== '')

const flag = (name: string): boolean =>
  /^(true|false|)$/i.test(input(name)) ? /^true$/i.test(input(name)) : invalid(name, `must be true or false, not "${input(name)}"`)

/** An empty input is refused: the coordinator's default idle timeout is too long for CI. */
const seconds = (name: string): number => {
  const duration = parseDuration(input(name))
  if (!duration.ok) return invalid(name, duration.problem)
  return duration.milliseconds >= 1000 ? Math.round(duration.milliseconds / 1000) : invalid(name, 'must be at least 1s')
}

const given = (...names: string[]): Record<string, string> =>
  Object.fromEntries(names.filter((name) => input(name) !== '').map((name) => [name, input(name)]))

const label = (line: string): [string, string] => {
  const [, key = '', value = ''] = /^([^=]+)=(.*)$/.exec(line) ?? invalid('labels', `"${line}" is not KEY=VALUE`)
  return [key, value]
}

export const readRequest = (): LeaseRequest => {
  const disk = input('disk')
  if (!/^\d*$/.test(disk)) invalid('disk', `must be a whole number of GB, not "${disk}"`)
  return {
    ...given('project', 'backend', 'provider', 'fleet', 'slug'),
    ttlSeconds: seconds('ttl'),
    idleTimeoutSeconds: seconds('idle'),
    labels: Object.fromEntries(lines('labels').map(label)),
    machine: normaliseMachine({ ...given('type', 'image', 'region'), diskGB: disk === '' ? null : Number(disk), spot: flag('spot') }),
  }
}

/** Lets the CLI read the job's checkout even if another user owns it, as in a job container. */
export const workspaceSetting = (): Record<string, string> => ({
  [workspaceVariable]: realpathSync(process.env['GITHUB_WORKSPACE'] || process.cwd()),
})

/**
 * The options of `leasehold run` for the script, checked as `run` checks them. Each is one argument, so a value cannot become another
 * option.
 */
export const readRunOptions = async (): Promise<string[]> => {
  const [sync, syncGit, env, download] = [flag('sync'), flag('sync-git'), lines('env'), lines('download')]
  const downloadTo = download.length > 0 ? input('download-to') : undefined
  const options = [
    ...(syncGit ? ['--sync-git'] : sync ? ['--sync'] : []),
    ...env.map((entry) => `--env=${entry}`),
    ...download.map((path) => `--download=${path}`),
    ...(downloadTo === undefined ? [] : [`--download-to=${downloadTo}`]),
  ]
  if (options.length > 0 && input('run') === '')
    invalid('run', 'is required with sync, env or download; in later steps, pass --sync, --env or --download to leasehold-run')
  const io = { folder: process.cwd(), environment: { ...childEnvironment(), ...workspaceSetting() } }
  try {
    const transfer = readTransfer({ sync, syncGit, env, download, downloadTo }, io)
    if (transfer.sync) await checkSync(io, transfer.sync, async () => input('provider') || undefined)
  } catch (error) {
    const text = messageOf(error).replace('Change to a repository, or run "git init"', 'Run actions/checkout first, with git installed')
    invalid(/^--(sync|env|download-to|download)/.exec(text)?.[1] ?? 'sync', text)
  }
  return options
}
