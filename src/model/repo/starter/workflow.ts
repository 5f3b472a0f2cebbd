/** Reads the jobs of GitHub workflows, and ranks those that run tests. */
import { independentParts, type Kind, kindOf } from './commands.ts'
import { chooseFromMatrix, type Condition, conditionOf, fillIn, isLiteral, listOf, type Mapping, mappingOf, textOf } from './expressions.ts'

export type Variables = Record<string, string>

/** A workflow's step, or one of its commands if those are independent. */
export interface Step {
  script: string
  kind: Kind
  /** Empty for the root. */
  folder: string
  shell: string
  env: Variables
  condition: Condition
  mayFail: boolean
}

export interface Job {
  /** The file and the job's name. */
  source: string
  runsOn: string
  /** The image in which the job runs, or empty. */
  container: string
  services: Mapping
  /** Of the workflow, the container and the job. */
  env: Variables
  steps: Step[]
  /** The inputs of all its actions, such as `node-version`. */
  inputs: Variables
  /** The matrix values that were chosen, other than versions and systems. */
  variant: string[]
  /** Its keys and actions that have no translation. */
  gaps: string[]
}

/** These keys are translated, or matter only to GitHub. */
const jobKeys =
  /^(name|runs-on|if|permissions|concurrency|timeout-minutes|continue-on-error|outputs|needs|strategy|defaults|env|container|services|steps|uses)$/
const stepKeys = /^(name|id|if|run|uses|with|env|shell|working-directory|continue-on-error|timeout-minutes)$/
const irrelevantActions = /^(?!\.).*(\bcache|upload-artifact|codecov|coveralls|harden-runner)/
const setupActions =
  /^[^.].*(\/checkout|toolchain|setup-(node|python|go|java|gradle|ruby|beam|php|uv|bun)|install-poetry|composer-install)$|^pnpm\//
const setupInputs = /version|cache|token|^(toolchain|distribution|persist-credentials|fetch-depth|check-latest|allow-prereleases|coverage)$/

const keysBeyond = (known: RegExp, mapping: unknown): string[] => Object.keys(mappingOf(mapping)).filter((key) => !known.test(key))

export const variablesIn = (value: unknown): Variables =>
  Object.fromEntries(Object.entries(mappingOf(value)).map(([name, text]) => [name, textOf(text)]))

const filled = (context: Mapping, value: unknown): unknown => {
  if (typeof value === 'string') return fillIn(context, value)
  if (Array.isArray(value)) return value.map((one) => filled(context, one))
  return value && Object.fromEntries(Object.entries(mappingOf(value)).map(([key, one]) => [key, filled(context, one)]))
}

/** Some workflows start these two with an action. Neither needs any variable. */
const serviceOfAction = (step: Mapping): Mapping | undefined => {
  const name = /^[^./]+\/.*(redis|mongodb)/.exec(textOf(step['uses']))?.[1]
  if (name === undefined) return undefined
  const version = textOf(mappingOf(step['with'])[`${name}-version`]).replace(/\.x$/, '') || 'latest'
  return { [name]: `${name === 'redis' ? name : 'mongo'}:${version}` }
}

const actionGaps = (step: Mapping): string[] => {
  const action = textOf(step['uses']).replace(/@.*/, '')
  if (action === '' || irrelevantActions.test(action)) return []
  if (/postgres|mysql|mariadb|elasticsearch/.test(action)) return [`the database of the action ${action}; add it under services`]
  if (!setupActions.test(action) && !serviceOfAction(step)) return [`the workflow also uses the action ${action}`]
  const inputs = [...keysBeyond(setupInputs, step['with']), ...Object.keys(mappingOf(step['env']))]
  return inputs.length === 0 ? [] : [`the action ${action} also had: ${inputs.join(', ')}`]
}

const keyGaps = (workflow: Mapping, job: Mapping, steps: Mapping[]): string[] => {
  const keys = new Set([
    ...keysBeyond(jobKeys, job),
    ...keysBeyond(/^(image|env)$/, job['container']).map((key) => `container.${key}`),
    ...steps.flatMap((step) => keysBeyond(stepKeys, step)).map((key) => `steps.${key}`),
  ])
  const owners = [workflow, job, mappingOf(job['container']), mappingOf(job['strategy']), ...steps]
  const computed = ['services', 'env', 'matrix', 'strategy', 'container', 'image'].filter((key) =>
    owners.some((one) => !isLiteral(textOf(one[key]))),
  )
  return [
    ...('uses' in job
      ? [`the services and steps of the workflow ${textOf(job['uses']).replace(/@.*/, '')}; add those that the tests need`]
      : []),
    ...(keys.size > 0 ? [`the workflow's job also had: ${[...keys].join(', ')}`] : []),
    ...computed.map((key) => `the workflow computes its ${key} with an expression`),
  ]
}

const readStep = (context: Mapping, step: Mapping): Step[] => {
  const script = textOf(step['run'])
    .trim()
    .replaceAll(/ +--(shard|partition)[= ](\$\{\{.*?\}\}|[^\s;&|)])+/g, '')
    // Rails can prepare the database and run the tests in one command.
    .replace(/^(.*\b(?:rails|rake))((?: db:\S+)+) (?=(?:test|spec)\b)/m, '$1$2\n$1 ')
  const shell = textOf(step['shell'])
  return (/^(bash|sh|)$/.test(shell) ? independentParts(script) : [script]).filter(Boolean).map((part) => ({
    script: part,
    kind: kindOf(part),
    folder: textOf(step['working-directory']).replaceAll(/^(\.|\$\{\{ *github.workspace *\}\})(\/|$)|\/$/g, ''),
    shell,
    env: variablesIn(step['env']),
    condition: conditionOf(context, textOf(step['if'] ?? 'true') || 'false'),
    mayFail: step['continue-on-error'] === 'true',
  }))
}

const readJob = (source: string, workflow: Mapping, given: Mapping): Job => {
  const env = { ...variablesIn(workflow['env']), ...variablesIn(mappingOf(given['container'])['env']), ...variablesIn(given['env']) }
  const allowsPrereleases = listOf(given['steps']).some((step) => mappingOf(mappingOf(step)['with'])['allow-prereleases'] === 'true')
  const matrix = chooseFromMatrix(mappingOf(mappingOf(given['strategy'])['matrix']), allowsPrereleases ? 'maybe-unreleased' : 'released')
  const context = { env, matrix, runner: { os: 'Linux' } }
  const job = mappingOf(filled(context, given))
  const container = textOf(mappingOf(job['container'])['image'] ?? job['container'])
  const defaultsOf = (owner: Mapping): Mapping => mappingOf(mappingOf(owner['defaults'])['run'])
  const defaults = { shell: container ? 'sh' : '', ...defaultsOf(workflow), ...defaultsOf(job) }
  const all = listOf(job['steps']).map(mappingOf)
  const active = all.filter((step) => conditionOf(context, textOf(step['if'] ?? 'true') || 'false') !== 'unmet')
  const steps = all.flatMap((step) => readStep(context, { ...defaults, ...step }))
  return {
    source,
    runsOn: JSON.stringify(job['runs-on'] ?? ''),
    container: isLiteral(container) ? container : '',
    services: Object.assign({}, mappingOf(job['services']), ...active.map(serviceOfAction)) as Mapping,
    env: variablesIn(filled(context, env)),
    steps,
    inputs: Object.assign({}, ...active.map((step) => variablesIn(step['with']))) as Variables,
    variant: Object.entries(matrix)
      .filter(([, value]) => value && !/^([\d.x]+|stable|false|lts.*|ubuntu.*)$/.test(textOf(value)))
      .map(([name, value]) => `${name}=${textOf(value) || '...'}`),
    gaps: [...keyGaps(workflow, job, active), ...active.flatMap(actionGaps)],
  }
}

export const noJob: Job = readJob('', {}, {})

export const testsOf = (job: Job): Step[] => job.steps.filter(({ kind, condition }) => kind === 'test' && condition !== 'unmet')

const hasServices = (job: Job): boolean => Object.keys(job.services).length > 0

/** The jobs that may run tests, by their steps, services or name. @param workflows parsed with every scalar as a string, by file */
export const readTestJobs = (workflows: ReadonlyMap<string, unknown>): Job[] =>
  [...workflows].flatMap(([file, workflow]) =>
    Object.entries(mappingOf(mappingOf(workflow)['jobs'])).flatMap(([name, given]) => {
      const job = readJob(`${file}, job ${name}`, mappingOf(workflow), mappingOf(given))
      const parts = [given, ...listOf(mappingOf(given)['steps'])].map(mappingOf)
      const labels = [name, ...parts.flatMap((part) => [part['name'], part['uses']].map(textOf))]
      const isNamedSo = /(?<![a-z])(test|specs?\b|e2e|integration|\/ci\.ya?ml)/i.test(labels.join(' '))
      const callsWorkflow = 'uses' in mappingOf(given) && /\/(tests?|ci|build)\./.test(file)
      return isNamedSo || callsWorkflow || hasServices(job) || job.steps.some(({ kind }) => kind === 'test') ? [job] : []
    }),
  )

/** The other jobs of the chosen job's workflow that run an unrecognized command, which may be a test. */
export const unclearJobs = (workflows: ReadonlyMap<string, unknown>, chosen: Job, testJobs: Job[]): string[] => {
  const [file = ''] = chosen.source.split(', job ')
  const workflow = mappingOf(workflows.get(file))
  return Object.entries(mappingOf(workflow['jobs']))
    .map(([name, given]) => readJob(`${file}, job ${name}`, workflow, mappingOf(given)))
    .filter(({ source, steps }) => steps.some(({ kind }) => kind === 'unknown') && !testJobs.some((one) => one.source === source))
    .map(({ source }) => `any tests in ${source}`)
}

const sideJob =
  /e2e|playwright|cypress|browser|system|bench|soak|fuzz|migrat|release|publish|deploy|nightly|lint|\bdocs?\b|link|msrv|minim|min.version|lowest|miri|wasm/i

const scoreOf = (job: Job): number =>
  (testsOf(job).length > 0 ? 4 : 0) +
  (hasServices(job) ? 5 : 0) +
  (/, job .*(test|spec)/i.test(job.source) ? 1 : 0) +
  (/\/(tests?|ci)\.ya?ml/.test(job.source) ? 0.25 : 0) +
  (testsOf(job).some(({ script }) => /\s(test|rspec)$/.test(script)) ? 0.75 : 0) +
  (/postg/.test(JSON.stringify(job.services)) ? 0.5 : 0) -
  (sideJob.test(job.source.replaceAll(/lint\S*test|test\S*lint/g, '')) ? 6 : 0)

/** Prefers a job with services. */
export const chooseJob = (jobs: Job[]): Job =>
  jobs.filter((job) => scoreOf(job) >= 1 && !/windows|macos/i.test(job.runsOn)).toSorted((a, b) => scoreOf(b) - scoreOf(a))[0] ?? noJob
