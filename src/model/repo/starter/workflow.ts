/** Reads the jobs of GitHub workflows, and ranks those that run tests. */
import { actionNotes, type Actions, type InlinedStep, inlineSteps, mayRunTestAction, serviceOfAction } from './actions.ts'
import { type Call, callsOf } from './calls.ts'
import { commandsOf, independentParts, type Kind, kindOf, mayRunTests, runsTests } from './commands.ts'
import { testCalls } from './coverage.ts'
import {
  chooseFromMatrix,
  type Condition,
  conditionOf,
  fillAll,
  isLiteral,
  isSkipped,
  listOf,
  type Mapping,
  mappingOf,
  textOf,
  variablesIn,
} from './expressions.ts'
import type { Files } from './languages/language.ts'
import { action, edits, missing, missingService, type Note, remark, unknown } from './notes.ts'
import type { Variables } from './variables.ts'

export interface Repository {
  files: Files
  /** By file, parsed with every scalar as a string. */
  workflows: ReadonlyMap<string, unknown>
  actions: Actions
}

/** A workflow's step, or one of its commands if those are independent. */
export interface Step {
  script: string
  kind: Kind
  /** The programs that it runs, directly or through the project's scripts. */
  calls: Call[]
  /** Empty for the root. */
  folder: string
  shell: string
  env: Variables
  condition: Condition
  mayFail: boolean
}

export interface Job {
  file: string
  name: string
  /** `tests` if its steps, services or names suggest any. */
  purpose: 'tests' | 'other'
  runsOn: string
  /** The image in which the job runs, or empty. */
  container: string
  services: Mapping
  /** Of the workflow, the container and the job. */
  env: Variables
  steps: Step[]
  /** The inputs of all its actions, such as `node-version`. */
  inputs: Variables
  /** Whether an action or another repository's workflow may run tests for it. */
  delegatesTests: boolean
  /** Its keys, actions and matrix values that have no translation. */
  notes: Note[]
}

export const sourceOf = ({ file, name }: Job): string => `${file}, job ${name}`

export const isMainWorkflow = (file: string): boolean => /\/(tests?|ci|build)\./.test(file)

/** Whether a step runs a recognized test command. */
export const hasTests = ({ kind, calls }: Step): boolean => kind === 'test' || calls.some(({ command }) => runsTests(command))

/** These keys are translated, or matter only to GitHub. */
const jobKeys =
  /^(name|runs-on|if|permissions|concurrency|timeout-minutes|continue-on-error|outputs|needs|strategy|defaults|env|container|services|steps|uses)$/
const stepKeys = /^(name|id|if|run|uses|with|env|shell|working-directory|continue-on-error|timeout-minutes)$/

const keysBeyond = (known: RegExp, mapping: unknown): string[] => Object.keys(mappingOf(mapping)).filter((key) => !known.test(key))

const keyNotes = (workflow: Mapping, job: Mapping, steps: Mapping[]): Note[] => {
  const keys = new Set([
    ...keysBeyond(jobKeys, job),
    ...keysBeyond(/^(image|env)$/, job['container']).map((key) => `container.${key}`),
    ...steps.flatMap((step) => keysBeyond(stepKeys, step)).map((key) => `steps.${key}`),
  ])
  const owners = [workflow, job, mappingOf(job['container']), mappingOf(job['strategy']), ...steps]
  const computed = ['services', 'env', 'matrix', 'strategy', 'container', 'image'].filter((key) =>
    owners.some((one) => !isLiteral(textOf(one[key]))),
  )
  const called = textOf(job['uses']).replace(/@.*/, '')
  return [
    ...(called ? [unknown(`the workflow ${called}`)] : []),
    ...(keys.size > 0 ? [remark(`the workflow's job also had: ${[...keys].join(', ')}`)] : []),
    ...computed.map((key) => {
      if (key === 'services') return missingService('the services that the workflow computes with an expression', 'add them under services')
      return /matrix|strategy/.test(key)
        ? remark(`the workflow computes its ${key} with an expression`)
        : action(`the workflow computes its ${key} with an expression; set the value in the file`)
    }),
  ]
}

/** Other values of an axis select other tests if its name says so, or a test command or folder depends on it. */
const matrixNotes = (matrix: Mapping, given: Mapping, translated: Step[]): Note[] => {
  const variant = Object.entries(matrix).filter(([, value]) => value && !/^([\d.x]+|stable|false|lts.*|ubuntu.*)$/.test(textOf(value)))
  if (variant.length === 0) return []
  const { include, ...axes } = mappingOf(mappingOf(given['strategy'])['matrix'])
  const steps = [mappingOf(given['defaults'])['run'], ...listOf(given['steps'])].map(mappingOf)
  const commands = steps.map((step) => textOf(step['run'])).filter((run) => commandsOf(textOf(fillAll({ matrix }, run))).some(mayRunTests))
  const uses = [...commands, ...steps.map((step) => textOf(step['working-directory']))].join('\n')
  const selectsTests = variant.some(([name, value]) => {
    const values = new Set([...listOf(axes[name]), ...listOf(include).flatMap((one) => mappingOf(one)[name] ?? [])])
    const isSetting = /postg|pgsql|mysql|sqlite|^(py|3\.)/.test(textOf(value))
    return values.size > 1 && !isSetting && (/suite|test|group/i.test(name) || uses.includes(`matrix.${name}`))
  })
  const chosen = variant.map(([name, value]) => `${name}=${textOf(value) || '...'}`)
  const others = `the combinations of the workflow's matrix other than ${chosen.join(', ')}`
  if (!selectsTests) return [remark(others)]
  const hasKnownTests = translated.some(hasTests)
  return [hasKnownTests ? missing(others, edits.run) : unknown(others)]
}

/** In a step that is named like a build or a check, an unrecognized program is taken for part of that. */
const relevantCalls = (script: string, calls: Call[]): Call[] =>
  commandsOf(script).some(mayRunTests) ? calls : calls.filter(({ command }) => runsTests(command) || !mayRunTests(command))

/** A script's name may mislead: `npm run ci` can run the tests, and `npm run test:types` none. */
const kindWith = (script: string, calls: Call[]): Kind => {
  const named = kindOf(script)
  const called = kindOf(calls.map(({ command }) => command).join('\n'))
  if (named === 'test' && testCalls(calls).length === 0) return 'unknown'
  const isPlainCall = !/<<|\$\(/.test(script)
  return named === 'unknown' && isPlainCall && (called === 'test' || called === 'prepare') ? called : named
}

const conditionIn = ({ conditions }: InlinedStep): Condition => {
  const results = conditions.map(({ context, expression }) => conditionOf(context, expression))
  return results.find(isSkipped) ?? results.find((one) => one === 'unknown') ?? 'met'
}

const readStep = (files: Files, step: Mapping, condition: Condition): Step[] => {
  const script = textOf(step['run'])
    .trim()
    .replaceAll(/ +--(shard|partition)[= ](\$\{\{.*?\}\}|[^\s;&|)])+/g, '')
    // The official image has only one PHP, without a version in its name.
    .replaceAll(/(?<=^|\s)php\d\.\d(?= )/g, 'php')
    // Rails can prepare the database and run the tests in one command.
    .replace(/^(.*\b(?:rails|rake))((?: db:\S+)+) (?=(?:test|spec)\b)/m, '$1$2\n$1 ')
  const shell = textOf(step['shell'])
  const folder = textOf(step['working-directory']).replaceAll(/^(\.|\$\{\{ *github.workspace *\}\})(\/|$)|\/$/g, '')
  return (/^(bash|sh|)$/.test(shell) ? independentParts(script) : [script]).filter(Boolean).map((part) => {
    const calls = callsOf(files, folder, part)
    const env = variablesIn(step['env'])
    return {
      script: part,
      kind: kindWith(part, calls),
      calls: relevantCalls(part, calls),
      folder,
      shell,
      env,
      condition,
      mayFail: step['continue-on-error'] === 'true',
    }
  })
}

const readJob = ({ files, workflows, actions }: Repository, file: string, name: string, given: Mapping): Job => {
  const workflow = mappingOf(workflows.get(file))
  const env = { ...variablesIn(workflow['env']), ...variablesIn(mappingOf(given['container'])['env']), ...variablesIn(given['env']) }
  const allowsPrereleases = listOf(given['steps']).some((step) => mappingOf(mappingOf(step)['with'])['allow-prereleases'] === 'true')
  const matrix = chooseFromMatrix(mappingOf(mappingOf(given['strategy'])['matrix']), allowsPrereleases ? 'maybe-unreleased' : 'released')
  const context = { env, matrix, runner: { os: 'Linux' } }
  const job = mappingOf(fillAll(context, given))
  const container = textOf(mappingOf(job['container'])['image'] ?? job['container'])
  const defaultsOf = (owner: Mapping): Mapping => mappingOf(mappingOf(owner['defaults'])['run'])
  const defaults = { shell: container ? 'sh' : '', ...defaultsOf(workflow), ...defaultsOf(job) }
  const all = inlineSteps(actions, context, listOf(job['steps']).map(mappingOf))
  const active = all.filter((one) => !isSkipped(conditionIn(one))).map(({ step }) => step)
  const steps = all.flatMap((one) => readStep(files, { ...defaults, ...one.step }, conditionIn(one)))
  const services = Object.assign({}, mappingOf(job['services']), ...active.map(serviceOfAction)) as Mapping
  const labels = [name, ...[given, ...listOf(given['steps'])].map(mappingOf).flatMap((part) => [part['name'], part['uses']].map(textOf))]
  const isNamedSo = /(?<![a-z])(test|specs?\b|e2e|integration|\/ci\.ya?ml)/i.test(labels.join(' '))
  const callsWorkflow = 'uses' in given && isMainWorkflow(file)
  const mayTest = isNamedSo || callsWorkflow || Object.keys(services).length > 0 || steps.some(({ kind }) => kind === 'test')
  return {
    file,
    name,
    purpose: mayTest ? 'tests' : 'other',
    runsOn: JSON.stringify(job['runs-on'] ?? ''),
    container: isLiteral(container) ? container : '',
    services,
    env: variablesIn(fillAll(context, env)),
    steps,
    inputs: Object.assign({}, ...active.map((step) => variablesIn(step['with']))) as Variables,
    // The repository's own reusable workflows are read like any other.
    delegatesTests: /^[^.]/.test(textOf(job['uses'])) || active.some(mayRunTestAction),
    notes: [...keyNotes(workflow, job, active), ...active.flatMap(actionNotes), ...matrixNotes(matrix, given, steps)],
  }
}

export const noJob: Job = readJob({ files: { read: () => null, paths: [] }, workflows: new Map(), actions: new Map() }, '', '', {})

export const testsOf = (job: Job): Step[] => job.steps.filter(({ kind, condition }) => kind === 'test' && !isSkipped(condition))

export const hasServices = (job: Job): boolean => Object.keys(job.services).length > 0

export const runsElsewhere = (job: Job): boolean => /windows|macos/i.test(job.runsOn)

export const readJobs = (repository: Repository): Job[] =>
  [...repository.workflows].flatMap(([file, workflow]) =>
    Object.entries(mappingOf(mappingOf(workflow)['jobs'])).map(([name, given]) => readJob(repository, file, name, mappingOf(given))),
  )

const sideJob =
  /e2e|playwright|cypress|browser|system|bench|soak|fuzz|migrat|release|publish|deploy|nightly|lint|\bdocs?\b|link|msrv|minim|min.version|lowest|miri|wasm/i

const scoreOf = (job: Job): number =>
  (testsOf(job).length > 0 ? 4 : 0) +
  (hasServices(job) ? 5 : 0) +
  (/test|spec/i.test(job.name) ? 1 : 0) +
  (/\/(tests?|ci)\.ya?ml/.test(job.file) ? 0.25 : 0) +
  (testsOf(job).some(({ script }) => /\s(test|rspec)$/.test(script)) ? 0.75 : 0) +
  (/postg/.test(JSON.stringify(job.services)) ? 0.5 : 0) -
  (sideJob.test(sourceOf(job).replaceAll(/lint\S*test|test\S*lint/g, '')) ? 6 : 0)

/** Prefers a job with services. */
export const chooseJob = (jobs: Job[]): Job =>
  jobs.filter((job) => scoreOf(job) >= 1 && !runsElsewhere(job)).toSorted((a, b) => scoreOf(b) - scoreOf(a))[0] ?? noJob
