/** Lists the tests outside the chosen workflow job that the draft leaves out: those of other jobs, scripts and packages. */
import { someOf } from '../../../lib/counted.ts'
import { parentOf } from '../sync.ts'
import { type Call, callsOf } from './calls.ts'
import { bare, runsTests } from './commands.ts'
import { type Coverage, coversCalls, findsFile, isWithin, namesFile, testCalls } from './coverage.ts'
import { isSkipped } from './expressions.ts'
import { languages } from './languages/index.ts'
import { type Files, type Language, pathIn, type Tooling } from './languages/language.ts'
import { node } from './languages/node.ts'
import { manifestScripts } from './languages/scripts.ts'
import { edits, missing, type Note, remark, unknownElsewhere } from './notes.ts'
import type { Entry, Project } from './project.ts'
import { sideEffectOf } from './side-effects.ts'
import { hasServices, isMainWorkflow, type Job, runsElsewhere, sourceOf, type Step } from './workflow.ts'

const nonTestJob =
  /lint|format|style|\bdocs?\b|link|release|publish|deploy|bench|codeql|audit|secur|analy[sz]|label|stale|licen[sc]e|docker|image|debian|rpm/i

/** What the draft leaves out of another job. */
type Omission = 'tests' | 'tests-with-side-effects' | 'unknown-steps' | 'nothing'

const omissionOf = (files: Files, job: Job, chosen: Job, coverage: Coverage): Omission => {
  if (runsElsewhere(job)) return 'nothing'
  // In a job about something else, such as a release, only a recognized test command counts.
  const countsUnknown =
    /^(tests?|specs?|e2e)$|lint.*test|test.*lint/i.test(job.name) || !nonTestJob.test(job.purpose === 'tests' ? sourceOf(job) : job.name)
  const steps = job.steps.filter(
    ({ kind, condition }) => condition !== 'other-system' && (kind === 'test' || (kind === 'unknown' && countsUnknown)),
  )
  // The same command may skip tests that only the other job's services enable.
  const hasOwnServices = hasServices(job) && !hasServices(chosen)
  const isOmitted = (calls: Call[]): boolean => testCalls(calls).length > 0 && (hasOwnServices || !coversCalls(coverage, calls))
  const recognizedIn = ({ kind, calls }: Step): Call[] => calls.filter(({ command }) => kind === 'test' || runsTests(command))
  const calls = steps.flatMap((step) => step.calls)
  if (isOmitted(hasOwnServices ? calls : steps.flatMap(recognizedIn))) {
    const hasEffect = job.steps.some((step) => sideEffectOf(files, step, Object.keys(job.services)) !== null)
    return hasEffect ? 'tests-with-side-effects' : 'tests'
  }
  return isOmitted(calls) || (countsUnknown && job.delegatesTests) ? 'unknown-steps' : 'nothing'
}

/** Considers the test jobs, and the jobs of the chosen or a main workflow that run an unrecognized command. */
export const otherJobs = (files: Files, jobs: Job[], chosen: Job, coverage: Coverage): Note[] => {
  const isUnclear = (job: Job): boolean =>
    (job.file === chosen.file || isMainWorkflow(job.file)) && job.steps.some(({ kind }) => kind === 'unknown')
  const others = jobs.filter((job) => job !== chosen && (job.purpose === 'tests' || isUnclear(job)))
  const groups = Map.groupBy(others, (job) => omissionOf(files, job, chosen, coverage))
  const byFile = (omission: Omission): string[] =>
    Array.from(
      Map.groupBy(groups.get(omission) ?? [], ({ file }) => file),
      ([file, own]) => `${own.map(({ name }) => name).join(', ')} in ${file}`,
    )
  return [
    ...byFile('tests').map((names) => missing(`the tests of the workflow job ${names}`, edits.job)),
    ...byFile('tests-with-side-effects').map((names) =>
      missing(`the tests of the workflow job ${names}, which may have side effects`, edits.testsOnly),
    ),
    ...(groups.get('unknown-steps') ?? []).map(({ name, file }) => unknownElsewhere(`the workflow job ${name} in ${file}`)),
    ...byFile('nothing').map((names) => remark(`the workflow job ${names}`)),
  ]
}

/** Names the project's other scripts and suites, except those that are steps of the workflow's job and so have their own notes. */
export const otherSuites = (files: Files, { folder }: Project, { others }: Entry, job: Job, coverage: Coverage): Note[] => {
  const commands = coverage.calls.map(({ command }) => command).join('\n')
  const scripts = job.steps.filter((step) => step.folder === folder && !isSkipped(step.condition)).map(({ script }) => bare(script))
  return others
    .filter(({ command }) => !scripts.includes(bare(command)))
    .map(({ command, tests, runBy }) => {
      const calls = callsOf(files, folder, command)
      const effect = sideEffectOf(files, { folder, script: command }, Object.keys(job.services))
      if (effect !== null) {
        const recognized = calls.filter((call) => runsTests(call.command))
        const summary = `"${command}", because ${effect}`
        return coversCalls(coverage, recognized) ? remark(summary) : missing(summary, edits.testsOnly)
      }
      const isCovered = runBy ? runBy.test(commands) : coversCalls(coverage, calls)
      if (isCovered) return remark(`"${command}", which adds no known tests`)
      return tests === undefined ? missing(`"${command}"`, edits.run) : missing(tests, `add "${command}" to jobs.test.run`)
    })
}

const nodeRunners = /\b(jest|vitest|mocha|ava|tap|karma|playwright|cypress|node --test)\b/

const mostFolders = 10

/** Names the tests of other languages, and of the packages that no command of the job reaches. */
export const otherProjects = (files: Files, main: Project, tooling: Tooling, coverage: Coverage): Note[] => {
  const paths = files.paths.filter((path) => !/(^|\/)_*(fixtures?|testdata|templates?|third.party)_*\//.test(path))
  const listsProjects = files.paths.some(
    (path) => /^(vite|vitest|jest)\.(config|workspace)\./.test(path) && /projects|workspace/.test(path + files.read(path)),
  )
  const isReached = (language: Language, folder: string, test: string): boolean => {
    if (language === main.language && (folder === main.folder ? !tooling.isGuess : tooling.covers?.(folder))) return true
    // The project's folder can hold a second language, whose tests only its own runner reaches.
    const isRunner = (command: string): boolean =>
      folder !== main.folder || (language === node && language !== main.language && nodeRunners.test(command))
    const isRunThere = coverage.calls.some((call) => call.folder === folder && isRunner(call.command))
    const hasOwnScript = folder !== main.folder && manifestScripts(files.read(pathIn(folder, 'package.json'))).has('test')
    const isFound = language === main.language && findsFile(coverage, test) && (!hasOwnScript || listsProjects)
    return isRunThere || isFound || (language === main.language && namesFile(coverage, test))
  }
  return languages.flatMap((language) => {
    const tests = paths.filter((path) => language.testFiles.test(path) && (language.testMark?.test(files.read(path) ?? '') ?? true))
    const manifests = paths.filter((path) => language.manifests.includes(path.replace(/.*\//, '')))
    const folders = [...new Set(manifests.map(parentOf))].toSorted((a, b) => b.length - a.length)
    const byFolder = Map.groupBy(tests, (test) => folders.find((folder) => isWithin(folder, test)))
    const left = [...byFolder].flatMap(([folder, own]) =>
      folder === undefined || own.some((test) => isReached(language, folder, test)) ? [] : [{ folder, example: own[0] }],
    )
    if (language !== main.language) {
      if (left[0]) return [missing(`the ${language.name} tests, such as ${left[0].example}`, 'add a job with an image for them')]
      if (byFolder.has(undefined)) return [remark(`the ${language.name} files without a manifest, such as ${byFolder.get(undefined)?.[0]}`)]
      const manifest = manifests.find((path) => !path.includes('/'))
      return manifest && tests.length === 0 ? [remark(`any ${language.name} tests, for ${manifest}`)] : []
    }
    const names = left.map(({ folder }) => folder || 'the root')
    const hasEffect = left.some(({ folder }) => sideEffectOf(files, { folder, script: 'npm test' }, []) !== null)
    return names.length > 0 ? [missing(`the tests in ${someOf(names, mostFolders)}`, hasEffect ? edits.testsOnly : edits.run)] : []
  })
}
