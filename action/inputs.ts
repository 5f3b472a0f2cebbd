/** Reads and checks the inputs that describe the lease and the script. */
import type { LeaseRequest } from '../src/client/public.ts'
import { parseDuration } from '../src/lib/duration.ts'
import { normaliseMachine } from '../src/model/machine.ts'
import { input } from './runner.ts'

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

/** The options of `leasehold run` for the script. Each is one argument, so a value cannot become another option. */
export const readRunOptions = (): string[] => {
  const downloads = lines('download').map((path) => `--download=${path}`)
  const options = [
    ...(flag('sync') ? ['--sync'] : []),
    ...lines('env').map((entry) => `--env=${entry}`),
    ...(downloads.length > 0 ? [...downloads, `--download-to=${input('download-to')}`] : []),
  ]
  if (options.length > 0 && input('run') === '')
    invalid('run', 'is required with sync, env or download; in later steps, pass --sync, --env or --download to leasehold-run')
  return options
}
