/**
 * Decides what `init --repo --provider docker` writes. The job is the project's own test command. One job of a GitHub workflow supplies
 * the services, variables and preparing steps, and everything else in that job is irrelevant to the tests, or listed.
 */
import { runnerNeed } from './commands.ts'
import { languages } from './languages/index.ts'
import type { Files, Language } from './languages/language.ts'
import { node } from './languages/node.ts'
import { callsGit, chooseProject, entryOf, fileNeedingGit, imageOf, otherProjects } from './project.ts'
import { translateServices } from './services.ts'
import { translateSteps } from './steps.ts'
import { chooseJob, type Job, noJob, readTestJobs, testsOf, unclearJobs } from './workflow.ts'

export interface Starter {
  /** The keys of `.leasehold.yml`, each with where its value came from. The source of a fixed value is empty. */
  choices: { key: string; value: unknown; source: string }[]
  /** The command that runs the tests; null if none is known. */
  command: string | null
  /** What was not translated, starting with tests that the job may leave out. */
  gaps: string[]
}

const failsWhenRepeated = /\b(createdb |mkdir (?!-p)|create (database|user|role|table|schema|extension) (?!if not)|(psql|mysql) .*(-f |<))/i

const testsOnlyOthers = (job: Job, language: Language): boolean => {
  const isForeign = (script: string): boolean => !language.commands.test(script) && languages.some(({ commands }) => commands.test(script))
  return testsOf(job).length > 0 && testsOf(job).every(({ script }) => isForeign(script))
}

const otherJobs = (jobs: Job[]): string[] =>
  Array.from(
    Map.groupBy(
      jobs.map(({ source }) => source.split(', job ')),
      ([file]) => file,
    ),
    ([file, names]) => `other test jobs in ${file}: ${names.map(([, name]) => name).join(', ')}`,
  )

const serviceHints = ({ paths }: Files, job: Job, services: string[]): string[] => {
  const composeFiles = paths.filter((path) => /^([^/]+\/){0,2}(docker-)?compose[\w.-]*\.ya?ml$/.test(path))
  const hints: string[] = []
  if (job.source === noJob.source) hints.push('no main test job was found in a GitHub workflow, so add any services yourself')
  if (job.steps.some(({ script }) => /docker|systemctl|\bservice /.test(script)))
    hints.push('the workflow may start services in its own steps; add those under services')
  if (services.length === 0 && composeFiles.length > 0)
    hints.push(`the services of ${composeFiles.slice(0, 3).join(', ')}; add those that the tests need under services`)
  return hints
}

export const planStarter = (files: Files, workflows: ReadonlyMap<string, unknown>): Starter => {
  const jobs = readTestJobs(workflows)
  const project = chooseProject(files, jobs)
  const { language } = project
  const chosen = chooseJob(jobs.filter((one) => !testsOnlyOthers(one, language)))
  const { services, job, gaps: serviceGaps } = translateServices(chosen)
  const names = Object.keys(services)
  const image = imageOf(files, project, job)
  const hasApt = !/^composer:|alpine/.test(image.value)
  const workflow = { scripts: job.steps.filter(({ condition }) => condition !== 'unmet').map(({ script }) => script), inputs: job.inputs }
  const tooling = language.tooling(project.files, workflow)
  // An application in another language may need Node.js for its assets.
  const assets = hasApt && language !== node && project.files.read('package.json') !== null ? [node.tooling(project.files, workflow)] : []
  const toolings = [tooling, ...assets.filter(({ replacedBy }) => workflow.scripts.some((script) => replacedBy?.test(script)))]
  const entry = entryOf(project, tooling, job)
  const steps = translateSteps({ files, project, toolings, entry, job, services: names, hasApt })
  const { run, command } = steps

  const need = runnerNeed(entry.script)
  const gaps = [
    ...(command === null ? ['no test command was found, so the job fails until you set jobs.test.run'] : []),
    ...otherJobs(jobs.filter((one) => one !== chosen)),
    ...unclearJobs(workflows, chosen, jobs),
    ...otherProjects(files, project, tooling),
    ...steps.omitted,
    ...entry.omitted,
    ...(job.variant.length > 0 ? [`the combinations of the workflow's matrix other than ${job.variant.join(', ')}`] : []),
    ...(need ? [`the test script needs ${need}, which the box lacks`] : []),
    ...serviceGaps,
    ...steps.gaps,
    ...job.gaps,
    ...(tooling.gap ? [tooling.gap] : []),
    ...serviceHints(files, job, names),
  ]

  const install = { run: steps.install.run, files: steps.install.files.filter((file) => files.paths.includes(file)) }
  const env = { ...tooling.env, ...steps.env }
  const gitSource = callsGit.test(install.run + run) ? job.source : fileNeedingGit(project.files)
  const source = chosen === noJob ? 'a default' : job.source
  const isRepeatable = !failsWhenRepeated.test(run)
  const choices = [
    { key: 'reuse', value: isRepeatable, source: isRepeatable ? '' : `${job.source}, whose steps need a new box` },
    { key: 'sync', value: gitSource ? 'git' : true, source: gitSource ? `${gitSource}, which uses git` : '' },
    { key: 'image', ...image },
    ...(install.run ? [{ key: 'install', value: install, source: install.files.join(', ') || source }] : []),
    ...(names.length > 0 ? [{ key: 'services', value: services, source }] : []),
    ...(Object.keys(env).length > 0 ? [{ key: 'env', value: env, source }] : []),
    // Without CI, some test runners wait for changes in a terminal.
    { key: 'jobs', value: { test: { env: { CI: env['CI'] ?? 'true' }, run } }, source: entry.command === null ? source : entry.source },
  ]
  return { choices, command, gaps: [...new Set(gaps)] }
}
