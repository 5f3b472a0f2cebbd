/** The setting `runners`: the scale sets of GitHub Actions runners. */
import { isMapping } from '../../lib/mapping.ts'
import { capSeconds } from '../lease/clocks.ts'
import { normaliseMachine, type MachineSpec } from '../provision/machine.ts'
import { overheadSeconds } from '../runners/scale.ts'
import { githubScope, type GitHubScope } from '../runners/scope.ts'
import { parse } from './declared.ts'
import { isBoolean, isInteger, isText, secondsOf, type Field } from './fields.ts'

export interface GitHubApp {
  clientId: string | number
  installationId: number
  keyFile: string
}

export interface RunnerSet {
  project: string
  /** The `runs-on` label. */
  name: string
  github: GitHubScope
  /** Exactly one of `app`, `tokenEnv` and `tokenFile` is set. */
  app?: GitHubApp
  tokenEnv?: string
  tokenFile?: string
  group: string
  backend?: string
  fleet?: string
  machine: MachineSpec
  max: number
  jobTimeoutSeconds: number
  allowProcess: boolean
}

export const mostRunners = 1000

const matches = (pattern: RegExp) => (value: unknown) => typeof value === 'string' && pattern.test(value)
const isPath = matches(/^\//)
const isApp = (app: unknown): boolean =>
  isMapping(app) &&
  Object.keys(app).length === 3 &&
  (isText(app['clientId']) || isInteger(app['clientId'])) &&
  isInteger(app['installationId']) &&
  isPath(app['keyFile'])

const fields: Record<string, Field> = {
  github: [
    (value) => githubScope(String(value)) !== null,
    'the https:// address of an organisation or repository, such as https://github.com/acme',
    'required',
  ],
  app: [isApp, 'a mapping of clientId, installationId (a number) and keyFile (an absolute path)'],
  tokenEnv: [matches(/^[A-Z_][A-Z0-9_]*$/), 'the name of a variable'],
  tokenFile: [isPath, 'an absolute path'],
  group: [isText, 'the name of a runner group'],
  backend: [isText, 'the name of a backend'],
  fleet: [isText, 'the name of a fleet'],
  type: [isText, 'a string'],
  image: [isText, 'a string'],
  region: [isText, 'a string'],
  diskGB: [isInteger, 'a positive integer'],
  spot: [isBoolean, 'true or false'],
  max: [(value) => isInteger(value, 0, mostRunners), `an integer from 0 to ${mostRunners}`],
  jobTimeout: [(value) => isInteger(secondsOf(value), 60, capSeconds - overheadSeconds), 'a duration from 1m to 23h45m'],
  allowProcess: [isBoolean, 'true or false'],
}

/** @throws Error whose message follows the name of the setting */
export const parseRunners = (json: string | null): RunnerSet[] => {
  const seen = new Set<string>()
  return parse(json, fields).map(({ github, jobTimeout = '1h', type, image, region, diskGB, spot, ...rest }) => {
    const set = {
      group: 'default',
      max: 10,
      allowProcess: false,
      ...rest,
      github: githubScope(String(github)),
      jobTimeoutSeconds: secondsOf(jobTimeout),
      machine: normaliseMachine({ type, image, region, diskGB, spot } as MachineSpec),
    } as RunnerSet
    const refuse = (problem: string): never => {
      throw new Error(`has an invalid entry "${set.project === 'default' ? '' : `${set.project}/`}${set.name}": ${problem}`)
    }
    if ([set.app, set.tokenEnv, set.tokenFile].filter(Boolean).length !== 1) refuse('set exactly one of app, tokenEnv and tokenFile')
    if (set.fleet !== undefined && (set.backend !== undefined || Object.keys(set.machine).length > 0))
      refuse('a fleet determines the backend and the machine, so omit those keys or the fleet')
    const identity = `${set.github.url.toLowerCase()} ${set.name}`
    if (seen.has(identity)) refuse(`another entry has the same name for ${set.github.url}`)
    seen.add(identity)
    return set
  })
}
