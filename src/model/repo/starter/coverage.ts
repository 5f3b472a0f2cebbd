/** Decides whether the commands of a job already run the tests of another command, or of a folder. */
import { type Call, resolvePath } from './calls.ts'
import { mayRunTests } from './commands.ts'
import type { Reach } from './languages/language.ts'
import { isMode } from './variables.ts'

/** Options that change how tests run or report, but not which tests run. */
const neutralOptions = [
  / --?(cov-(report|config|fail-under)|coverage-(clover|html|xml|cobertura)|cover(profile|mode|pkg)|reporters?|format(ter)?|out|outputFile|junit-?xml|log-junit|timeout|count|maxWorkers|durations|tb|verbosity|n|p(?= \d))[= ][^\s-]\S*/g,
  / (--cov [a-z.]\S*|--parallel \d+|-v \d)(?= |$)/g,
  / (--|-v+|-[qBxs]|-r[aA]|-race|-json|-failfast|-shuffle=\S+|--?(no-)?cov\S*|--(no-)?colou?rs?\S*|--watch(All)?(=false)?|--(verbose|batch-mode|no-transfer-progress|no-daemon|stacktrace|info|workspace|all|locked|no-fail-fast|ci|run|silent|bail|runInBand|forceExit|detectOpenHandles|passWithNoTests|no-?input|no-interaction|ansi|parallel|failfast|keepdb|testdox|trace|warnings-as-errors|ui|headed|debug|display-[\w-]+))(?= |$)/g,
  / \d?>\S*( \S+)?/g,
]

/** A command without its neutral options, under the usual name of its runner. */
const essence = (command: string): string =>
  neutralOptions
    .reduce((text, options) => text.replaceAll(options, ''), command.replaceAll(/ +/g, ' '))
    .replace(/^((yarn|pnpm|bun) (?=jest|vitest|mocha|playwright)|(nyc|c8) )/, '')
    .replace(/^vitest (run|watch)\b/, 'vitest')
    .replace(/^gotestsum( --junitfile[= ]\S+)?/, 'go test')
    .replace(/^go test$/, 'go test .')
    .replace(/^(artisan test|paratest|pest)\b/, 'phpunit')
    .replace(/^rake (spec$|(?=test$))/, (_, spec) => (spec ? 'rspec' : 'rails '))
    .replace(/^mix coveralls\S*/, 'mix test')

/** Without arguments these runners find all their tests, so paths and filters only select some of them. */
const wholeSuite =
  /^(jest|vitest|playwright test|pytest|rspec|phpunit|(rails|mix|manage\.py) test|go test(?= \.\/\.\.\.$))( \.(\/\.\.\.)?)?$/
const filters =
  / (-short|-m ["']not [^"']*["']|(-k|-t|-run|--(filter|testsuite|project|selectProjects|testPathPatterns?|exclude\S*|ignore))[= ]("[^"]*"|'[^']*'|\S+))/g

export const changesTests = (variable: string): boolean => {
  const [name = '', value = ''] = variable.split('=')
  return !isMode(name, value) && !/^(NODE_OPTIONS|TZ|CGO_ENABLED|GO111MODULE|XDEBUG_MODE|\w*(COVERAGE|COLOR)\w*)$/.test(name)
}

export const isWithin = (folder: string, path: string): boolean => folder === '' || `${path}/`.startsWith(`${folder}/`)

/** The paths among a command's arguments, from the repository's root and up to their first wildcard. */
export const pathsOf = ({ folder, command }: Call): string[] =>
  essence(command)
    .replaceAll(filters, '')
    .split(' ')
    .slice(1)
    .filter((word) => !word.startsWith('-'))
    .map((word) => resolvePath(folder, word.replace(/[^/]*(\*|\.{3}).*/, '')))

export const testCalls = (calls: Call[]): Call[] => calls.filter(({ command }) => mayRunTests(command))

export interface Coverage extends Reach {
  /** The calls of the job that may run tests. */
  calls: Call[]
  /** The project's folder, to which the paths of `Reach` are relative. */
  folder: string
}

const searches = ({ folder, roots = [], skipped = [] }: Coverage, path: string): boolean => {
  const contains = (one: string): boolean => isWithin(resolvePath(folder, one), path)
  return (roots.length === 0 || roots.some(contains)) && !skipped.some(contains)
}

const includesCall = (own: Call, other: Call, coverage: Coverage): boolean => {
  if (own.folder !== other.folder || other.variables.some((one) => changesTests(one) && !own.variables.includes(one))) return false
  const [ownCommand, otherCommand] = [essence(own.command), essence(other.command)]
  if (ownCommand === otherCommand || (own.folder === coverage.folder && coverage.sameTests?.test(otherCommand))) return true
  const runner = wholeSuite.exec(ownCommand)?.[1]
  if (runner === undefined || !`${otherCommand} `.startsWith(`${runner} `)) return false
  const hasOtherOptions = otherCommand.replaceAll(filters, '').includes(' -')
  return !hasOtherOptions && pathsOf(other).every((path) => searches(coverage, path))
}

/** Whether the job runs every test that these calls may run. */
export const coversCalls = (coverage: Coverage, others: Call[]): boolean =>
  testCalls(others).every((other) => coverage.calls.some((own) => includesCall(own, other, coverage)))

/** Whether a call of the job names this test file, or a folder that has it. */
export const namesFile = ({ calls }: Coverage, file: string): boolean =>
  calls.some((call) => pathsOf(call).some((path) => !call.command.startsWith('go ') && isWithin(path, file)))

/** Whether the job starts a runner above this file that searches all folders. */
export const findsFile = (coverage: Coverage, file: string): boolean =>
  searches(coverage, file) &&
  coverage.calls.some(
    ({ folder, command }) => isWithin(folder, file) && /^(jest|vitest|pytest|node --test|bun test)$/.test(essence(command)),
  )
