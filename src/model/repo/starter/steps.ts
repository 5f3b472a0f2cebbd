/** Sorts a workflow job's steps into the install, the test job and the list of omissions. */
import { shellWord } from '../../../lib/shell-variables.ts'
import type { Install } from '../defaults.ts'
import { bare, clientsFor, commandsOf, kindOf, packagesIn, summaryOf } from './commands.ts'
import { inFolder, obstacleTo, scriptOf, usesDatabase } from './copy.ts'
import { languages } from './languages/index.ts'
import type { Files, Tooling } from './languages/language.ts'
import { node } from './languages/node.ts'
import { callsPublishing } from './languages/scripts.ts'
import { type Entry, pathIn, type Project } from './project.ts'
import { copyVariables, outsideDatabases } from './variables.ts'
import { type Job, type Step, testsOf, type Variables } from './workflow.ts'

interface Plan {
  files: Files
  project: Project
  /** The project's own, then that of its assets. */
  toolings: Tooling[]
  entry: Entry
  job: Job
  services: string[]
  /** Whether the image has Debian's packages. */
  hasApt: boolean
}

interface Translated {
  install: Install & { run: string }
  run: string
  /** The part of `run` that runs the tests; null if none is known. */
  command: string | null
  env: Variables
  omitted: string[]
  gaps: string[]
}

const noCommand = `echo 'No test command is known. Set jobs.test.run in .leasehold.yml.' >&2\nfalse`

/** Only root can write to the image's global folder. */
const userPrefix = '[ "$(id -u)" = 0 ] || export npm_config_prefix="$HOME/.local" PATH="$HOME/.local/bin:$PATH"'

/** Without the options that select no further tests. */
const essence = (command: string): string =>
  bare(command).replaceAll(/ (--|-v+|-q|-B|--verbose|--batch-mode|--workspace|--all|--locked|--?cover\S*)(?= |$)/g, '')

const isEntry = (step: Step, { entry, project }: Plan): boolean =>
  step.folder === project.folder &&
  !/^\w+=/.test(step.script) &&
  (entry.command?.split('\n') ?? []).some((line) => essence(line) === essence(step.script))

const installsWith = (pattern: RegExp | undefined, step: Step): boolean => commandsOf(step.script).some((command) => pattern?.test(command))

const obstacleIn = ({ files, project, toolings, job, services, hasApt }: Plan, step: Step): string | null => {
  const obstacle = obstacleTo(step, job.env, services)
  if (obstacle !== null) return obstacle
  const read = (path: string): string | null => files.read(pathIn(step.folder, path))
  if (step.kind !== 'install' && callsPublishing(read, step.script)) return 'it may publish'
  if (!hasApt && (step.kind === 'packages' || clientsFor(step.script).length > 0)) return "it needs Debian's packages"
  const available = [project.language, ...(toolings.length > 1 ? [node] : [])]
  const foreign = languages.find((one) => !available.includes(one) && one.commands.test(step.script))
  return foreign && step.kind === 'prepare' ? `it needs ${foreign.name}` : null
}

const installOf = (plan: Plan, steps: Step[], write: (step: Step) => string): Translated['install'] => {
  const { project, toolings, hasApt } = plan
  const installs = steps.filter(({ kind }) => kind === 'install')
  const scripts = [...steps.map(({ script }) => script), plan.entry.script].join('\n')
  const packages = new Set([...packagesIn(scripts), ...clientsFor(scripts), ...(toolings.length > 1 ? ['npm'] : [])])
  const isReplaced = ({ replacedBy }: Tooling): boolean =>
    installs.some((step) => step.folder === project.folder && !/\bcd /.test(step.script) && installsWith(replacedBy, step))
  const lines = [
    ...(hasApt && packages.size > 0
      ? ['apt-get update', `DEBIAN_FRONTEND=noninteractive apt-get install --yes ${[...packages].join(' ')}`]
      : []),
    ...toolings.map(({ setup }) => setup),
    ...toolings.filter((one) => !isReplaced(one)).map(({ install }) => inFolder(project.folder, install)),
    ...installs.map(write),
    ...toolings.map(({ runner }) => runner),
  ]
  const folders = new Set([project.folder, ...installs.map(({ folder }) => folder)])
  const files = [...folders].flatMap((folder) => toolings.flatMap((one) => one.files).map((file) => pathIn(folder, file)))
  return { run: [...new Set(lines)].filter(Boolean).join('\n'), files: [...new Set(files)] }
}

export const translateSteps = (plan: Plan): Translated => {
  const { project, toolings, entry, job, services } = plan
  const tests = testsOf(job)
  // A test script that was rejected as the entry must not come back through the workflow.
  const isRejected = (step: Step): boolean =>
    step.folder === project.folder &&
    entry.rejected.some((manager) => commandsOf(step.script).some((command) => `${command} `.startsWith(`${manager} test `)))
  const copiedTests = entry.command === null ? tests.filter((step) => obstacleIn(plan, step) === null && !isRejected(step)) : []
  // The step that the job stands for. If none is recognized as the tests, the last unknown one with variables probably is.
  const main =
    copiedTests.at(-1) ??
    tests.find((step) => isEntry(step, plan)) ??
    tests.find(({ script }) => project.language.commands.test(script)) ??
    tests[0] ??
    job.steps.findLast(({ kind, env, condition }) => kind === 'unknown' && condition !== 'unmet' && Object.keys(env).length > 0)
  const variables = { ...job.env, ...(copiedTests.length > 1 ? {} : main?.env) }
  const { env, gaps } = copyVariables(variables, services)
  const isWanted = (step: Step): boolean => {
    if (step.kind === 'install') return toolings.some((one) => installsWith(one.replacedBy, step) || installsWith(one.accepts, step))
    return step.kind === 'prepare' || step.kind === 'packages' || copiedTests.includes(step)
  }
  const reached = main ? job.steps.slice(0, job.steps.indexOf(main) + 1) : job.steps
  const copied = reached.filter((step) => isWanted(step) && obstacleIn(plan, step) === null)
  const write = (step: Step): string => {
    const own = Object.entries(copyVariables({ ...job.env, ...step.env }, services).env)
    return scriptOf(step, Object.fromEntries(own.filter(([name, value]) => env[name] !== value)))
  }

  const omitted: string[] = []
  for (const step of job.steps) {
    const hasTests = commandsOf(step.script).some((command) => kindOf(command) === 'test')
    const isCovered = isEntry(step, plan) && (step === main || JSON.stringify(step.env) === JSON.stringify(main?.env))
    const obstacle = obstacleIn(plan, step)
    // Only its variables tell such a step from the job's command.
    const names = isEntry(step, plan) ? Object.keys(step.env).join(', ') : ''
    const summary = `${summaryOf(step.script)}${names && ` (with ${names})`}${step.folder && ` (in ${step.folder})`}${obstacle ? ` (${obstacle})` : ''}`
    if (copied.includes(step)) gaps.push(...copyVariables(step.env, services).gaps)
    else if (isCovered || step.kind === 'irrelevant') continue
    else if (hasTests) omitted.push(`the workflow also tests with: ${summary}`)
    else gaps.push(`the workflow also runs: ${summary}`)
  }

  const install = installOf(plan, copied, write)
  const prefix = /npm (i|install) (-g|--global)/.test(install.run) ? [userPrefix] : []
  const inJob = copied.filter(({ kind }) => kind === 'prepare' || kind === 'test')
  const skipsDatabase = inJob.some(({ script }) => usesDatabase.test(script)) || outsideDatabases(variables, services).length > 0
  const own = [project.folder && `cd ${shellWord(project.folder)}`, skipsDatabase ? '' : toolings[0]?.prepareDatabase, entry.command]
  const command = entry.command ?? (copiedTests.map(({ script }) => script).join('\n') || null)
  const run = [...prefix, ...inJob.map(write), ...(entry.command === null ? [] : own)].filter(Boolean).join('\n')
  return {
    install: { ...install, run: [...prefix, install.run].join('\n') },
    run: command === null ? noCommand : run,
    command,
    env,
    omitted,
    gaps,
  }
}
