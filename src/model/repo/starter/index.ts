/**
 * Decides what `init --repo --provider docker` writes. The job is the project's own test command. One job of a GitHub workflow supplies
 * the services, variables, preparing steps and further tests. Everything else in that job is irrelevant to the tests, or gets a note.
 */
import { someOf } from '../../../lib/counted.ts'
import { shellWord } from '../../../lib/shell-variables.ts'
import { partialTestJob } from '../defaults.ts'
import { kindOf, runnerNeed, summaryOf } from './commands.ts'
import { isSkipped } from './expressions.ts'
import { languages } from './languages/index.ts'
import type { Files, Language, Tooling } from './languages/language.ts'
import { node } from './languages/node.ts'
import { reachedScripts } from './languages/scripts.ts'
import { action, forJob, missing, missingService, type Note, omittedTests, remark } from './notes.ts'
import { otherJobs, otherProjects, otherSuites } from './omissions.ts'
import { takingArguments } from './package-manager.ts'
import { callsGit, chooseProject, entryOf, fileNeedingGit, imageOf, type Project } from './project.ts'
import { translateServices } from './services.ts'
import { translateSteps } from './steps.ts'
import { isMode } from './variables.ts'
import { chooseJob, type Job, noJob, readJobs, type Repository, sourceOf, testsOf } from './workflow.ts'

type TestJob = 'test' | typeof partialTestJob

export interface Starter {
  /** The keys of `.leasehold.yml`, each with where its value came from. The source of a fixed value is empty. */
  choices: { key: string; value: unknown; source: string; comment?: string }[]
  /** The commands that run the tests; null if none is known. */
  command: string | null
  /** The name of the job that runs them. */
  testJob: TestJob
  /** The jobs that have a command to run. */
  jobs: (TestJob | 'dev')[]
  /** Of the main project; empty for the root. */
  folder: string
  /** What was not translated. */
  notes: Note[]
}

const failsWhenRepeated = /\b(createdb |mkdir (?!-p)|create (database|user|role|table|schema|extension) (?!if not)|(psql|mysql) .*(-f |<))/i

const testsOnlyOthers = (job: Job, language: Language): boolean => {
  const isForeign = (script: string): boolean => !language.commands.test(script) && languages.some(({ commands }) => commands.test(script))
  return testsOf(job).length > 0 && testsOf(job).every(({ script }) => isForeign(script))
}

const startsServices = /docker[ -]compose\b.* up\b|docker run .*(-d|--detach)\b|systemctl (re)?start|\bservice \S+ (re)?start/

const serviceHints = ({ paths }: Files, job: Job, services: string[]): Note[] => {
  const composeFiles = paths.filter((path) => /^([^/]+\/){0,2}(docker-)?compose[\w.-]*\.ya?ml$/.test(path))
  const hasJob = job.file !== noJob.file
  const commands = job.steps.filter(({ condition }) => !isSkipped(condition)).flatMap(({ calls }) => calls.map(({ command }) => command))
  const hints: Note[] = []
  if (!hasJob) hints.push(remark('no main test job was found in a GitHub workflow, so add any services yourself'))
  if (commands.some((command) => startsServices.test(command)))
    hints.push(missingService('the services that the workflow starts in its own steps', 'add them under services'))
  // A workflow that tests without these services shows that the tests need none of them.
  const note = hasJob ? remark : action
  if (services.length === 0 && composeFiles.length > 0)
    hints.push(note(`the services of ${composeFiles.slice(0, 3).join(', ')}; add those that the tests need under services`))
  return hints
}

/** The job for the project's `dev` script, unless that script may publish. */
const devJobOf = ({ folder, files, language }: Project, toolings: Tooling[], prefix: string[]): { job?: object; notes: Note[] } => {
  const command = toolings.find(({ dev }) => dev)?.dev
  if (command === undefined) return { notes: [] }
  const called = reachedScripts(files.read, command).join('\n')
  const lacksNode = language !== node && toolings.length === 1 && node.commands.test(called)
  const need = lacksNode ? 'Node.js' : runnerNeed(called)
  if (kindOf(called) === 'publish') return { notes: [remark(`"${command}", because it may publish`)] }
  const run = [...prefix, ...(folder ? [`cd ${shellWord(folder)}`] : []), command].join('\n')
  const notes = need ? [action(`the dev script needs ${need}, which the box lacks; edit jobs.dev.run`)] : []
  return { job: { run: takingArguments(run, toolings.map(({ setup }) => setup).join()), watch: true, ports: 'auto' }, notes }
}

export const planStarter = (repository: Repository): Starter => {
  const { files } = repository
  const jobs = readJobs(repository)
  const testJobs = jobs.filter(({ purpose }) => purpose === 'tests')
  const project = chooseProject(files, testJobs)
  const { language } = project
  const chosen = chooseJob(testJobs.filter((one) => !testsOnlyOthers(one, language)))
  const { services, job, notes: serviceNotes } = translateServices(chosen)
  const names = Object.keys(services)
  const { notes: imageNotes, ...image } = imageOf(files, project, job)
  const hasApt = !/^composer:|alpine/.test(image.value)
  const context = {
    scripts: job.steps.filter(({ condition }) => !isSkipped(condition)).map(({ script }) => script),
    inputs: job.inputs,
    image: image.value,
    serviceImages: Object.values(services).map((service) => service.image),
  }
  const tooling = language.tooling(project.files, context)
  // An application in another language may need Node.js for its assets.
  const assets = hasApt && language !== node && project.files.read('package.json') !== null ? [node.tooling(project.files, context)] : []
  const toolings = [tooling, ...assets.filter(({ replacedBy }) => context.scripts.some((script) => replacedBy?.test(script)))]
  const entry = entryOf(project, tooling, job)
  const steps = translateSteps({ files, project, toolings, entry, job, services: names, hasApt })
  const { run, command, coverage } = steps
  const dev = devJobOf(project, toolings, steps.prefix)

  const need = runnerNeed(entry.script)
  const cause = command === null ? 'no test command was found' : `"${summaryOf(command)}" seems to run none`
  const lacksTests = command === null || coverage.calls.length === 0
  const found = [
    ...steps.notes,
    ...otherJobs(files, jobs, chosen, coverage),
    ...otherProjects(files, project, tooling, coverage),
    ...otherSuites(files, project, entry, job, coverage),
    ...entry.notes,
    ...(need ? [action(`the test script needs ${need}, which the box lacks; edit jobs.test.run`)] : []),
    ...imageNotes,
    ...serviceNotes,
    ...job.notes,
    ...dev.notes,
    ...serviceHints(files, job, names),
  ]

  const notes = [...(lacksTests ? [missing(`all tests, because ${cause}`, 'set jobs.test.run')] : []), ...found]
  // Without a command, the job fails and says why.
  const omitted = command === null ? [] : [...new Set(omittedTests(found))]
  const testJob: TestJob = omitted.length === 0 ? 'test' : partialTestJob
  const description = omitted.length === 0 ? {} : { description: `Leaves out ${someOf(omitted, 5, '; ')}` }

  const install = { run: steps.install.run, files: steps.install.files.filter((file) => files.paths.includes(file)) }
  const variables = Object.entries({ ...tooling.env, ...steps.env })
  const env = Object.fromEntries(variables.filter(([name, value]) => !isMode(name, value)))
  // Without CI, some test runners wait for changes in a terminal.
  const testEnv = { CI: 'true', ...Object.fromEntries(variables.filter(([name, value]) => isMode(name, value))) }
  const source = chosen === noJob ? 'a default' : sourceOf(job)
  const gitSource = callsGit.test(install.run + run) ? source : fileNeedingGit(project.files)
  const isRepeatable = !failsWhenRepeated.test(run)
  const entrySource = command === entry.command ? entry.source : `${entry.source} and ${source}`
  const sharing = 'Both jobs share the database and any other service, so tests can change or erase the data of the dev job.'
  const choices = [
    { key: 'reuse', value: isRepeatable, source: isRepeatable ? '' : `${source}, whose steps need a new box` },
    { key: 'sync', value: gitSource ? 'git' : true, source: gitSource ? `${gitSource}, which uses git` : '' },
    { key: 'image', ...image },
    ...(install.run ? [{ key: 'install', value: install, source: install.files.join(', ') || source }] : []),
    ...(names.length > 0 ? [{ key: 'services', value: services, source }] : []),
    ...(Object.keys(env).length > 0 ? [{ key: 'env', value: env, source }] : []),
    {
      key: 'jobs',
      value: { [testJob]: { ...description, env: testEnv, run: takingArguments(run, install.run) }, ...(dev.job && { dev: dev.job }) },
      source: entry.command === null ? source : entrySource,
      ...(dev.job && names.length > 0 && { comment: sharing }),
    },
  ]
  const usable = ([testJob, 'dev'] as const).filter((name) => (name === testJob ? !lacksTests : dev.job !== undefined))
  const distinct = [...new Map(notes.map((note) => [note.text, forJob(testJob, note)])).values()]
  return { choices, command, testJob, jobs: usable, folder: project.folder, notes: distinct }
}
