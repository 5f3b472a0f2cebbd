/** Finds the job of a GitHub workflow that runs the tests, with its literal values. */
import { isMapping } from '../../../lib/mapping.ts'

export type Mapping = Record<string, unknown>
export const mappingOf = (value: unknown): Mapping => (isMapping(value) ? (value as Mapping) : {})
export const listOf = (value: unknown): unknown[] => (Array.isArray(value) ? value : [])
export const textOf = (value: unknown): string => (typeof value === 'string' ? value : '')

export interface TestJob {
  /** The file and the job's name. */
  source: string
  services: Mapping
  /** Of the workflow, the job and the test step. */
  env: Mapping
  /** The scripts of the steps before the tests. */
  before: string[]
  /** The other steps before the tests. */
  actions: string[]
  test: string
  /** The inputs of all its actions, such as `node-version`. */
  inputs: Mapping
  /** The image in which the job runs, or empty. */
  container: string
  /** Fills in expressions from the matrix and the variables. Null if another one is left, such as a secret. */
  literal: (value: unknown) => string | null
}

const runners = /\b(pytest|rspec|phpunit|pest|paratest|vitest|jest|mocha|tox|nox|gotestsum|nextest|unittest|coveralls\.\w+)(?=\s|$)/
const tasks =
  /\b(npm|pnpm|yarn|bun|node|make|just|go|cargo|mix|rails|rake|composer|artisan|manage\.py|mvnw?|gradlew?)\b.*\s[\w:-]*(test|spec|cover|verify)/
const scripts = /^\S*\/[\w-]*test|\brake$/

const runsTests = (script: string): boolean =>
  script
    .split(/\n|&&/)
    .some((line) => !/^\s*#|\b(install|db:|echo)/.test(line) && [runners, tasks, scripts].some((one) => one.test(line.trim())))

/** One combination of the matrix: the latest release of each version, PostgreSQL among databases, and otherwise the first value. */
const chooseFromMatrix = ({ include, exclude: _exclude, ...axes }: Mapping): Mapping => {
  const choose = (values: unknown[]): unknown => {
    const versions = values.map(textOf).filter((value) => /^\d[\d.x]*$/.test(value))
    const latest = versions.toSorted((a, b) => a.localeCompare(b, 'en', { numeric: true })).at(-1)
    return latest ?? values.find((value) => /postgres|pgsql|ubuntu/.test(JSON.stringify(value))) ?? values[0]
  }
  const chosen = Object.fromEntries(Object.entries(axes).map(([name, values]) => [name, choose(listOf(values))]))
  const fitting = listOf(include).filter((one) =>
    Object.entries(mappingOf(one)).every(([name, value]) => (chosen[name] ?? value) === value),
  )
  return { ...mappingOf(choose(fitting)), ...chosen }
}

const literalIn = (context: Mapping, value: unknown): string | null => {
  if (typeof value !== 'string') return null
  const fill = (text: string): string =>
    text.replaceAll(/\$\{\{\s*([\w.'[\]-]+)\s*(?:\|\|\s*'([^']*)'\s*)?\}\}/g, (whole, path: string, fallback?: string) => {
      const found = path.split('.').reduce<unknown>((at, name) => mappingOf(at)[name], context)
      return /^job\.services\..*ports\D+(\d+)/.exec(path)?.[1] ?? (typeof found === 'string' ? found : (fallback ?? whole))
    })
  // A variable may itself refer to the matrix.
  const filled = fill(fill(value))
  return filled.includes('${{') ? null : filled
}

/** Some workflows start these two with an action. Neither needs any variable. */
const serviceOfAction = (step: Mapping): Mapping | undefined => {
  const name = /redis|mongodb/.exec(textOf(step['uses']))?.[0]
  if (name === undefined) return undefined
  const version = textOf(mappingOf(step['with'])[`${name}-version`]).replace(/\.x$/, '') || 'latest'
  return { [name]: `${name === 'redis' ? name : 'mongo'}:${version}` }
}

const readJob = (source: string, workflow: Mapping, job: Mapping): TestJob | null => {
  const steps = listOf(job['steps']).map(mappingOf)
  const at = steps.findIndex((step) => runsTests(textOf(step['run'])))
  const earlier = at === -1 ? steps : steps.slice(0, at)
  const services = Object.assign({}, job['services'], ...earlier.map(serviceOfAction)) as Mapping
  if ((at === -1 && Object.keys(services).length === 0) || /windows|macos/.test(textOf(job['runs-on']))) return null
  // If no step is recognized as the tests, the last one with a script and variables probably is.
  const testStep = steps[at] ?? steps.findLast((step) => 'run' in step && 'env' in step)
  const env = { ...mappingOf(workflow['env']), ...mappingOf(job['env']), ...mappingOf(testStep?.['env']) }
  const context = { env, matrix: chooseFromMatrix(mappingOf(mappingOf(job['strategy'])['matrix'])) }
  const scriptOf = (step: Mapping = {}): string => {
    const folder = textOf(step['working-directory'] ?? mappingOf(mappingOf(job['defaults'])['run'])['working-directory'])
    const script = textOf(step['run']).trim()
    return folder === '' || script === '' ? script : `(cd ${folder}\n${script}\n)`
  }
  return {
    source,
    services,
    env,
    before: earlier.map(scriptOf).filter(Boolean),
    actions: earlier
      .filter((step) => !serviceOfAction(step))
      .map((step) => textOf(step['uses']).replace(/@.*/, ''))
      .filter(Boolean),
    test: scriptOf(steps[at]),
    inputs: Object.assign({}, ...steps.map((step) => mappingOf(step['with']))) as Mapping,
    container: literalIn(context, mappingOf(job['container'])['image'] ?? job['container']) ?? '',
    literal: (value) => literalIn(context, value),
  }
}

const scoreOf = ({ source, services, test }: TestJob): number =>
  (test === '' ? 0 : 4) +
  (Object.keys(services).length > 0 ? 5 : 0) +
  (/test|spec/i.test(source) ? 1 : 0) +
  (/\/(tests?|ci)\.ya?ml/.test(source) ? 0.25 : 0) +
  (/\s(test|rspec)$/m.test(test) ? 1.5 : 0) +
  (/postg/.test(JSON.stringify(services)) ? 0.5 : 0) -
  (/e2e|playwright|cypress|browser|system|bench|soak|migrat|release|deploy|nightly|lint/i.test(source) ? 6 : 0)

/** Prefers a job with services. @param workflows parsed with every scalar as a string, by file */
export const findTestJob = (workflows: ReadonlyMap<string, unknown>): TestJob | null => {
  const jobs = [...workflows].flatMap(([file, workflow]) =>
    Object.entries(mappingOf(mappingOf(workflow)['jobs'])).flatMap(
      ([name, job]) => readJob(`${file}, job ${name}`, mappingOf(workflow), mappingOf(job)) ?? [],
    ),
  )
  return jobs.filter((job) => scoreOf(job) > 0).toSorted((a, b) => scoreOf(b) - scoreOf(a))[0] ?? null
}
