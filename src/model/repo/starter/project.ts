/** Finds a repository's main project, with its image and its own command for the tests. */
import { callsOf } from './calls.ts'
import { runnerNeed } from './commands.ts'
import { isWithin, pathsOf, testCalls } from './coverage.ts'
import { latestOf } from './expressions.ts'
import { languages, otherLanguage } from './languages/index.ts'
import { type Files, type Language, pathIn, type Suite, type Tooling } from './languages/language.ts'
import { node } from './languages/node.ts'
import { makeTargets, testScript } from './languages/scripts.ts'
import { action, missing, type Note } from './notes.ts'
import { type Job, sourceOf, testsOf } from './workflow.ts'

export interface Project {
  language: Language
  /** Empty for the root. */
  folder: string
  /** Relative to the folder. */
  files: Files
}

const projectsIn = ({ read, paths }: Files, folder: string): Project[] => {
  const prefix = pathIn(folder, '')
  const files: Files = {
    read: (path) => read(prefix + path),
    paths: paths.filter((path) => path.startsWith(prefix)).map((path) => path.slice(prefix.length)),
  }
  return languages
    .filter(({ manifests }) => manifests.some((file) => files.paths.includes(file)))
    .map((language) => ({ language, folder, files }))
}

const countTests = (language: Language, { paths }: Files): number => paths.filter((path) => language.testFiles.test(path)).length

/** The project with the most tests, at the root or in a folder where a workflow runs tests. */
export const chooseProject = (files: Files, jobs: Job[]): Project => {
  const tests = jobs.flatMap(testsOf)
  const folders = new Set(['', ...tests.map(({ folder }) => folder)])
  const weightOf = ({ language, files: own }: Project): number => {
    const weight = countTests(language, own) + Number(tests.some(({ script }) => language.commands.test(script)))
    // Beside another language, JavaScript is usually the front end.
    return language === node ? weight / 5 : weight
  }
  const projects = [...folders].flatMap((folder) => projectsIn(files, folder))
  return projects.toSorted((a, b) => weightOf(b) - weightOf(a))[0] ?? { language: otherLanguage, folder: '', files }
}

export interface Entry {
  /** Null if the project has no command of its own. */
  command: string | null
  source: string
  /** The scripts that the command calls. */
  script: string
  others: Suite[]
  notes: Note[]
}

/** Names a test file outside the paths that a make target passes to its runner. */
const beyondTarget = ({ language, files }: Project, target: string, usual: string): Note[] => {
  const calls = testCalls(callsOf(files, '', `make ${target}`))
  const named = calls.map((call) => pathsOf(call).filter((path) => files.paths.some((one) => isWithin(path, one))))
  if (named.length === 0 || named.some((paths) => paths.length === 0)) return []
  const left = files.paths.find((file) => language.testFiles.test(file) && !named.flat().some((path) => isWithin(path, file)))
  return left ? [missing(`the tests that "make ${target}" does not name, such as ${left}`, `add "${usual}" to jobs.test.run`)] : []
}

/**
 * The manifest's script, else the Makefile's `test` or `test-unit`, else the language's usual command. A target is used if a box can run
 * it, and either the workflow does too, or it only wraps `go test` and the workflow has no other way.
 */
export const entryOf = (project: Project, { test, script = '', others = [], notes = [] }: Tooling, job: Job): Entry => {
  const { language, files } = project
  const targets = makeTargets(files.read('Makefile'))
  const tests = testsOf(job).filter(({ folder }) => folder === project.folder)
  const isRun = (name: string): boolean => tests.some((step) => step.script === `make ${name}`)
  const names = ['test', 'test-unit']
  const target = names.find(isRun) ?? names.find((name) => targets.has(name)) ?? 'test'
  const make = testScript(targets, 'Makefile', 'make', target)
  const wrapsGo = tests.length === 0 && callsOf(files, '', `make ${target}`).every(({ command }) => /^(go|echo|export) /.test(command))
  const isWanted = test === null || (!language.lacksMake && (isRun(target) || wrapsGo))
  const common = { others: [...others, ...make.others], notes: [...notes, ...make.notes] }
  if (!script && make.script && isWanted && !runnerNeed(make.script))
    return {
      ...common,
      command: `make ${target}`,
      source: 'Makefile',
      script: make.script,
      notes: [...common.notes, ...(test === null ? [] : beyondTarget(project, target, test))],
    }
  return {
    ...common,
    command: test,
    source: script ? `the test script of ${language.manifests[0]}` : `the usual test command for ${language.name}`,
    script,
    others: [...common.others, ...(make.script ? [{ command: `make ${target}` }] : [])],
  }
}

/** These images have no language, so a job in one gets it from a set-up action. */
const bareSystem = /^(docker\.io\/)?(library\/)?(ubuntu|debian|buildpack-deps|alpine|fedora|centos|rockylinux|almalinux)(:|$)/

export const imageOf = (root: Files, { language, files }: Project, job: Job): { value: string; source: string; notes: Note[] } => {
  const { pins, tool, input, supported } = language
  const { container, inputs } = job
  const setUp = [input, `${input}-file`].find((name) => name in inputs)
  if (container && !(setUp && bareSystem.test(container))) {
    const lost = setUp
      ? [
          action(
            `the workflow sets ${setUp} to ${inputs[setUp]} inside its container; if ${container} lacks that version, add it to install.run`,
          ),
        ]
      : []
    return { value: container, source: sourceOf(job), notes: lost }
  }
  const read = (path: string): string => files.read(path) ?? root.read(path) ?? ''
  const inFile = ([source, pattern]: [string, RegExp]) => ({ source, version: pattern.exec(read(source))?.[1] })
  const inTools = new RegExp(`^(?:${tool})[ ="']+(?:[a-z]+-)?(\\d+(?:\\.\\d+)*)`, 'm')
  const versionFile = job.inputs[`${input}-file`]?.replace(/^\.\//, '') ?? ''
  const stated = [
    ...pins.map(inFile),
    ...['.tool-versions', 'mise.toml', '.mise.toml'].map((file) => inFile([file, inTools])),
    { source: sourceOf(job), version: /^[v~^]?(\d+(?:\.\d+)*)/.exec(job.inputs[input]?.replace(/^(\^\d+).*/, '$1') ?? '')?.[1] },
    ...(root.paths.includes(versionFile) ? [inFile([versionFile, /^(?:go |v)?(\d+(?:\.\d+)?)/m])] : []),
    inFile(['Dockerfile', new RegExp(`^FROM +(?:--\\S+ +)?(?:\\S+/)?(?:${tool}):(\\d+(?:\\.\\d+)*)`, 'im')]),
    ...supported.map(([source, pattern]) => ({
      source,
      version: latestOf(Array.from(read(source).matchAll(pattern), ([, one = '']) => one)),
    })),
    ...(language.allowedVersion ? [language.allowedVersion(files)] : []),
  ].find(({ version }) => version !== undefined)
  const value = language.image(stated?.version, files)
  return {
    value,
    source: stated?.source ?? 'a default, because the repository pins no version',
    notes: container
      ? [
          action(
            `the workflow's container ${container} has no ${language.name}, so ${value} replaces it; check the names of any system packages`,
          ),
        ]
      : [],
  }
}

const buildFiles =
  /^(pyproject\.toml|setup\.(py|cfg)|Makefile|package\.json|build\.(rs|gradle(\.kts)?)|Cargo\.toml|pom\.xml|mix\.exs|[^/]+\.gemspec)$/
export const callsGit =
  /setuptools[_-](scm|git)|hatch-vcs|versioneer|versioningit|dynamic-versioning|source *= *"scm"|\bpbr\b|vergen|git-commit-id|axion-release|git-version|\bgit\W+(describe|rev-parse|rev-list|ls-files)/

/** The build file that takes a version or a list of files from git. */
export const fileNeedingGit = ({ read, paths }: Files): string | undefined =>
  paths.find((path) => buildFiles.test(path) && callsGit.test(read(path) ?? ''))
