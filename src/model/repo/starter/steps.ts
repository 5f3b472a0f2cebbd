/** Sorts a workflow job's steps into the install, the test job and the list of omissions. */
import { shellWord } from '../../../lib/shell-variables.ts'
import type { Install } from '../defaults.ts'
import { callsOf } from './calls.ts'
import { bare, commandsOf, kindOf, runnerNeed, summaryOf } from './commands.ts'
import { inFolder, obstacleTo, preparesOutsideDatabase, scriptOf, usesDatabase } from './copy.ts'
import { changesTests, type Coverage, coversCalls, testCalls } from './coverage.ts'
import { isSkipped } from './expressions.ts'
import { languages } from './languages/index.ts'
import { type Files, pathIn, type Tooling } from './languages/language.ts'
import { node } from './languages/node.ts'
import { isUnfit, reachedScripts } from './languages/scripts.ts'
import { action, edits, missing, type Note, remark, unknown } from './notes.ts'
import { addsPackageSource, clientsFor, installsFromAddedSources, installsPackages, needsOtherSource, packagesIn } from './packages.ts'
import type { Entry, Project } from './project.ts'
import { sideEffectOf } from './side-effects.ts'
import { copyVariables, isServiceSetting, outsideDatabases, type Variables } from './variables.ts'
import { hasTests, type Job, type Step, testsOf } from './workflow.ts'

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
  /** The lines with which every job must start. */
  prefix: string[]
  coverage: Coverage
  notes: Note[]
}

const noCommand = `echo 'No test command is known. Replace jobs.test.run in .leasehold.yml.' >&2\nfalse`

/** Only root can write to the image's global folder. */
const userPrefix = '[ "$(id -u)" = 0 ] || export npm_config_prefix="$HOME/.local" PATH="$HOME/.local/bin:$PATH"'

const coverageOf = ({ files, project, toolings, entry }: Plan, added: Step[]): Coverage => ({
  calls: testCalls([...callsOf(files, project.folder, entry.command ?? ''), ...added.flatMap(({ calls }) => calls)]),
  folder: project.folder,
  ...toolings[0]?.reach,
})

/** A Makefile can enable further tests in ways that its recipes do not show, so only the entry's own target counts. */
const isEntry = (step: Step, plan: Plan): boolean => {
  if (step.kind !== 'test' || plan.entry.command === null) return false
  if (/\bmake /.test(step.script)) return step.folder === plan.project.folder && step.script === plan.entry.command
  const own = callsOf(plan.files, plan.project.folder, plan.entry.command).map(({ command }) => command)
  const preparesMore = step.calls.some(({ command }) => kindOf(command) === 'prepare' && !own.includes(command))
  return !preparesMore && coversCalls(coverageOf(plan, []), step.calls)
}

const installsWith = (pattern: RegExp | undefined, step: Step): boolean => commandsOf(step.script).some((command) => pattern?.test(command))

const obstacleIn = ({ files, project, toolings, entry, job, services, hasApt }: Plan, step: Step): string | null => {
  const obstacle = obstacleTo(step, job.env, services)
  if (obstacle !== null) return obstacle
  const read = (path: string): string | null => files.read(pathIn(step.folder, path))
  const called = step.calls.map(({ command }) => command).join('\n')
  const effect = step.kind === 'install' ? null : sideEffectOf(files, step, services)
  if (effect !== null) return effect
  const reached = [called, ...reachedScripts(read, step.script)]
  if (step.kind === 'test' && reached.some(isUnfit)) return 'its script seems to watch, ignore failures or run a shard'
  const need = step.kind === 'test' ? runnerNeed(called) : undefined
  if (need) return `it needs ${need}`
  if (!hasApt && (step.kind === 'packages' || clientsFor(step.script).length > 0)) return "it needs Debian's packages"
  const fromAddedSources = installsFromAddedSources(job.steps.filter(({ condition }) => !isSkipped(condition)))
  if (fromAddedSources.includes(step) || needsOtherSource(step.script)) return "its packages may come from a source other than Debian's"
  const available = [project.language, ...(toolings.length > 1 ? [node] : [])]
  const foreign = languages.find((one) => !available.includes(one) && one.commands.test(step.script))
  return foreign && (step.kind === 'prepare' || (step.kind === 'test' && entry.command !== null)) ? `it needs ${foreign.name}` : null
}

/** @returns also `inJob`: the commands that copy or build the project itself, and so must run before each test */
const installOf = (plan: Plan, steps: Step[], write: (step: Step) => string): Translated['install'] & { inJob: string[] } => {
  const { project, toolings, hasApt } = plan
  const installs = steps.filter(({ kind }) => kind === 'install')
  const scripts = [...steps.map(({ script }) => script), plan.entry.script].join('\n')
  const packages = new Set([
    ...(toolings[0]?.packages ?? []),
    ...packagesIn(scripts),
    ...clientsFor(scripts),
    ...(toolings.length > 1 ? ['npm'] : []),
  ])
  const isReplaced = ({ replacedBy }: Tooling): boolean =>
    installs.some((step) => step.folder === project.folder && !/\bcd /.test(step.script) && installsWith(replacedBy, step))
  const once: string[] = []
  const inJob: string[] = []
  const place = (folder: string, script: string, toLine: (script: string) => string): void => {
    const { installOnce } = project.language
    const lasting = installOnce ? installOnce(plan.files, folder, script) : script
    if (lasting === null) inJob.push(toLine(script))
    else once.push(toLine(lasting))
  }
  for (const { install } of toolings.filter((one) => !isReplaced(one)))
    place(project.folder, install, (script) => inFolder(project.folder, script))
  for (const step of installs) place(step.folder, step.script, (script) => write({ ...step, script }))
  for (const { rebuild = [] } of toolings) inJob.push(inFolder(project.folder, rebuild.join('\n')))
  const lines = [
    ...(hasApt && packages.size > 0
      ? ['apt-get update', `DEBIAN_FRONTEND=noninteractive apt-get install --yes ${[...packages].join(' ')}`]
      : []),
    ...toolings.map(({ setup }) => setup),
    ...once,
    ...toolings.map(({ runner }) => runner),
  ]
  const folders = new Set([project.folder, ...installs.map(({ folder }) => folder)])
  const files = [...folders].flatMap((folder) => toolings.flatMap((one) => one.files).map((file) => pathIn(folder, file)))
  return { run: [...new Set(lines)].filter(Boolean).join('\n'), files: [...new Set(files)], inJob }
}

interface Tests {
  /** The step whose variables the entry gets. */
  main: Step | undefined
  /** The test steps that the job runs besides the entry. */
  added: Step[]
}

const hasVariablesOf = (step: Step, other: Step | undefined, services: string[]): boolean =>
  Object.entries(copyVariables(step.env, services).env).every(
    ([name, value]) => other?.env[name] === value || !changesTests(`${name}=${value}`),
  )

/** The workflow's own test steps are added if the job takes its services, or the entry is missing or a guess. */
const chooseTests = (plan: Plan): Tests => {
  const { project, toolings, entry, job, services } = plan
  const tests = testsOf(job)
  // If no step is recognized as the tests, the last unknown one with variables probably runs them.
  const main =
    tests.find((step) => isEntry(step, plan)) ??
    tests.find(({ script }) => project.language.commands.test(script)) ??
    tests[0] ??
    job.steps.findLast(({ kind, env, condition }) => kind === 'unknown' && !isSkipped(condition) && Object.keys(env).length > 0)
  if (entry.command !== null && services.length === 0 && !toolings[0]?.isGuess) return { main, added: [] }
  const added = tests.filter((step) => obstacleIn(plan, step) === null && !(isEntry(step, plan) && hasVariablesOf(step, main, services)))
  return { main: entry.command === null ? (added[0] ?? main) : main, added }
}

/** A variable of only one test step could make another skip its tests, so it stays with its step unless it is about a service. */
const sharedVariables = (job: Job, steps: Step[]): Variables => {
  const entries = steps.toReversed().flatMap(({ env }) => Object.entries(env))
  const shared = entries.filter(([name, value]) => isServiceSetting(name, value) || steps.every(({ env }) => env[name] === value))
  return { ...job.env, ...Object.fromEntries(shared) }
}

const staticCheck =
  /^(?!echo|printf|cat|cd|ls)(\S+ ){0,2}(\S*lint|format|fmt|typecheck|prettier|rubocop|ruff|flake8|mypy|phpstan|clippy|vet)\b/

/** @param place whether the step comes before the job's last test */
const noteOn = (plan: Plan, step: Step, { main, added }: Tests, place: 'before' | 'after'): Note[] => {
  const { script, kind, folder, condition, calls } = step
  const hasOwnVariables = !hasVariablesOf(step, main, plan.services)
  const isRepeat = isEntry(step, plan) && !isSkipped(condition)
  const isLiteralRepeat = isRepeat && !hasOwnVariables && plan.entry.command?.split('\n').map(bare).includes(bare(script))
  if (kind === 'irrelevant' && commandsOf(script).some((command) => staticCheck.test(command)))
    return [remark(`the workflow's step "${summaryOf(script)}"; to run that check, add a job for it`)]
  if (kind === 'irrelevant' || isLiteralRepeat) return []
  const effect = kind === 'install' ? null : sideEffectOf(plan.files, step, plan.services)
  const obstacle = effect ?? obstacleIn(plan, step)
  // Only its variables tell such a step from the job's command.
  const names = isRepeat && hasOwnVariables ? ` with ${Object.keys(step.env).join(', ')}` : ''
  const summary = `"${summaryOf(script)}"${names}${folder && ` in ${folder}`}${obstacle ? `, because ${obstacle}` : ''}`
  const other = remark(`the workflow's step ${summary}`)
  if (condition === 'other-system' || (/^(pwsh|powershell|cmd)/.test(step.shell) && kind !== 'test')) return [other]
  const isCovered = coversCalls(coverageOf(plan, added), calls)
  // With services, a step that was excluded may enable tests that the same runner otherwise skips.
  const mayDiffer = kind === 'test' && !isSkipped(condition) && (hasOwnVariables || (plan.services.length > 0 && !isRepeat))
  if (hasTests(step) && testCalls(calls).length > 0 && (!isCovered || mayDiffer))
    return [missing(`the workflow's step ${summary}`, effect === null ? edits.run : edits.testsOnly)]
  if (isSkipped(condition)) return [other]
  if (kind === 'unknown' && !isCovered && !addsPackageSource(script)) return [unknown(`the step ${summary}`)]
  const hasEffect = effect !== null || preparesOutsideDatabase(step, plan.job.env, plan.services)
  if (addsPackageSource(script) || installsPackages(script))
    return [action(`the workflow's step ${summary}; add the packages that the tests need to install.run, with their source`)]
  const prepares = kind === 'prepare' || (kind === 'install' && /\bcd /.test(script)) || /\bsudo (?!rm )/.test(script)
  const isNeeded = place === 'before' && prepares && !/GITHUB_(OUTPUT|STEP_SUMMARY)|systemctl/.test(script)
  const advice = hasEffect ? '' : '; if the tests need it, add it to jobs.test.run'
  return [isNeeded ? action(`the workflow's step ${summary}${advice}`) : other]
}

export const translateSteps = (plan: Plan): Translated => {
  const { project, toolings, entry, job, services } = plan
  const tests = chooseTests(plan)
  const { main, added } = tests
  const testSteps = [...(main ? [main] : []), ...added]
  const variables = sharedVariables(job, testSteps)
  const { env, notes } = copyVariables(variables, services)
  const isWanted = (step: Step): boolean => {
    if (step.kind === 'install') return toolings.some((one) => installsWith(one.replacedBy, step) || installsWith(one.accepts, step))
    return step.kind === 'prepare' || step.kind === 'packages' || added.includes(step)
  }
  const reached = main ? job.steps.slice(0, job.steps.findLastIndex((step) => testSteps.includes(step)) + 1) : job.steps
  const copied = reached.filter((step) => isWanted(step) && obstacleIn(plan, step) === null)
  const ownVariables = (step: Step | undefined): Variables => {
    const own = Object.entries(copyVariables({ ...job.env, ...step?.env }, services).env)
    return Object.fromEntries(own.filter(([name, value]) => env[name] !== value))
  }
  const write = (step: Step): string => scriptOf(step, ownVariables(step))

  for (const step of job.steps) {
    if (copied.includes(step) || step === main) notes.push(...copyVariables(step.env, services).notes)
    if (!copied.includes(step)) notes.push(...noteOn(plan, step, tests, reached.includes(step) ? 'before' : 'after'))
  }

  const { inJob: rebuilds, ...install } = installOf(plan, copied, write)
  const prefix = /npm (i|install) (-g|--global)/.test(install.run) ? [userPrefix] : []
  const inJob = copied.filter(({ kind }) => kind === 'prepare' || kind === 'test')
  const skipsDatabase = inJob.some(({ script }) => usesDatabase.test(script)) || outsideDatabases(variables, services).length > 0
  const own = [skipsDatabase ? '' : toolings[0]?.prepareDatabase, entry.command].filter(Boolean).join('\n')
  const before = inJob.filter((step) => step.kind === 'prepare' && (!main || job.steps.indexOf(step) < job.steps.indexOf(main)))
  // As the last command, the entry needs no subshell, and so can take the job's arguments.
  const lastEntry = [project.folder && `cd ${shellWord(project.folder)}`, own]
  const entryLines = added.length === 0 ? lastEntry : [inFolder(project.folder, own, ownVariables(main))]
  const after = inJob.filter((step) => !before.includes(step))
  const lines = [...prefix, ...rebuilds, ...before.map(write), ...(entry.command === null ? [] : entryLines), ...after.map(write)]
  const command = [entry.command, ...added.map(({ script }) => script)].filter(Boolean).join('\n') || null
  return {
    install: { ...install, run: [...prefix, install.run].join('\n') },
    run: command === null ? noCommand : lines.filter(Boolean).join('\n'),
    command,
    env,
    prefix,
    coverage: coverageOf(plan, added),
    notes,
  }
}
