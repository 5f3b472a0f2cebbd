/** The setting `runners`: the scale sets of GitHub Actions runners. */
import { isMapping } from '../../lib/mapping.ts'
import { unsettable } from '../../lib/shell-variables.ts'
import { capSeconds } from '../lease/clocks.ts'
import { normaliseMachine, type MachineSpec } from '../provision/machine.ts'
import { overheadSeconds, standbySeconds } from '../runners/scale.ts'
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
  /** Further `runs-on` labels. */
  labels: string[]
  github: GitHubScope
  /** Exactly one of `app`, `tokenEnv` and `tokenFile` is set. */
  app?: GitHubApp
  tokenEnv?: string
  tokenFile?: string
  group: string
  backend?: string
  fleet?: string
  machine: MachineSpec
  /** Variables for the installation, the runner and its jobs. */
  env: Record<string, string>
  /** Install git, unzip and Docker in each box that lacks them. */
  prepare: boolean
  min: number
  max: number
  jobTimeoutSeconds: number
  /** False: `jobTimeoutSeconds` is the default, which is GitHub's own limit. */
  hasJobTimeout: boolean
  allowPublic: boolean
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
const isEnv = (env: unknown): boolean =>
  isMapping(env) && Object.values(env).every((value) => typeof value === 'string') && unsettable(env as Record<string, string>) === null

const fields: Record<string, Field> = {
  github: [
    (value) => githubScope(String(value)) !== null,
    'the https:// address of an enterprise, organisation or repository, such as https://github.com/acme',
    'required',
  ],
  app: [isApp, 'a mapping of clientId, installationId (a number) and keyFile (an absolute path)'],
  tokenEnv: [matches(/^[A-Z_][A-Z0-9_]*$/), 'the name of a variable'],
  tokenFile: [isPath, 'an absolute path'],
  group: [isText, 'the name of a runner group'],
  labels: [
    (value) => Array.isArray(value) && value.every(matches(/^[^\s,]{1,255}$/)),
    'a list of labels without spaces or commas, such as [self-hosted, linux]',
  ],
  backend: [isText, 'the name of a backend'],
  fleet: [isText, 'the name of a fleet'],
  type: [isText, 'a string'],
  image: [isText, 'a string'],
  region: [isText, 'a string'],
  diskGB: [isInteger, 'a positive integer'],
  spot: [isBoolean, 'true or false'],
  env: [isEnv, 'a mapping of variable names to strings'],
  prepare: [isBoolean, 'true or false'],
  min: [(value) => isInteger(value, 0, mostRunners), `an integer from 0 to ${mostRunners}`],
  max: [(value) => isInteger(value, 0, mostRunners), `an integer from 0 to ${mostRunners}`],
  jobTimeout: [(value) => isInteger(secondsOf(value), 60, capSeconds - overheadSeconds), 'a duration from 1m to 23h45m'],
  allowPublic: [isBoolean, 'true or false'],
  allowProcess: [isBoolean, 'true or false'],
}

/** @throws Error whose message follows the name of the setting */
export const parseRunners = (json: string | null): RunnerSet[] => {
  const seen = new Set<string>()
  return parse(json, fields).map(({ github, jobTimeout, type, image, region, diskGB, spot, ...rest }) => {
    const set = {
      group: 'default',
      labels: [],
      env: {},
      prepare: false,
      min: 0,
      max: 10,
      allowPublic: false,
      allowProcess: false,
      ...rest,
      github: githubScope(String(github)),
      jobTimeoutSeconds: secondsOf(jobTimeout ?? '6h'),
      hasJobTimeout: jobTimeout !== undefined,
      machine: normaliseMachine({ type, image, region, diskGB, spot } as MachineSpec),
    } as RunnerSet
    const refuse = (problem: string): never => {
      throw new Error(`has an invalid entry "${set.project === 'default' ? '' : `${set.project}/`}${set.name}": ${problem}`)
    }
    if ([set.app, set.tokenEnv, set.tokenFile].filter(Boolean).length !== 1) refuse('set exactly one of app, tokenEnv and tokenFile')
    if (set.fleet !== undefined && (set.backend !== undefined || Object.keys(set.machine).length > 0))
      refuse('a fleet determines the backend and the machine, so omit those keys or the fleet')
    if (set.min > set.max) refuse(`min must not exceed max, which is ${set.max}`)
    if (set.min > 0 && set.jobTimeoutSeconds + overheadSeconds + standbySeconds > capSeconds)
      refuse('with min, jobTimeout must be at most 23h')
    const identity = `${set.github.url.toLowerCase()} ${set.name}`
    if (seen.has(identity)) refuse(`another entry has the same name for ${set.github.url}`)
    seen.add(identity)
    return set
  })
}
