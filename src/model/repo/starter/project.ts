/** Finds a repository's main project, with its image and its own command for the tests. */
import { runnerNeed, summaryOf } from './commands.ts'
import { latestOf } from './expressions.ts'
import { languages, otherLanguage } from './languages/index.ts'
import type { Files, Language, Tooling } from './languages/language.ts'
import { node } from './languages/node.ts'
import { makeTargets, testScript } from './languages/scripts.ts'
import { type Job, testsOf } from './workflow.ts'

export interface Project {
  language: Language
  /** Empty for the root. */
  folder: string
  /** Relative to the folder. */
  files: Files
}

export const pathIn = (folder: string, path: string): string => (folder === '' ? path : `${folder}/${path}`)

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

/** Names the tests of other languages, and of nested projects that the main project's command may not reach. */
export const otherProjects = (files: Files, main: Project, { covers }: Tooling): string[] => {
  const paths = files.paths.filter((path) => !/(^|\/)_*(fixtures?|testdata)_*\//.test(path))
  return languages.flatMap((language) => {
    const tests = paths.filter((path) => language.testFiles.test(path))
    const manifests = paths.filter((path) => language.manifests.includes(path.replace(/.*\//, '')))
    const folders = [...new Set(manifests.map((path) => path.replace(/\/?[^/]*$/, '')))]
    if (language !== main.language) {
      if (tests.length > 0) return [`the ${language.name} tests, such as ${tests[0]}; add a job with an image for them`]
      return folders.includes('') ? [`any ${language.name} tests, for ${manifests.find((path) => !path.includes('/'))}`] : []
    }
    const left = folders.filter(
      (folder) => folder !== main.folder && !covers?.(folder) && tests.some((path) => path.startsWith(pathIn(folder, ''))),
    )
    const more = left.length > 10 ? ` and ${left.length - 10} more` : ''
    return left.length > 0
      ? [`the tests of the projects in ${left.slice(0, 10).join(', ')}${more}, unless the job's command reaches them`]
      : []
  })
}

export interface Entry {
  /** Null if the project has no command of its own. */
  command: string | null
  source: string
  /** The scripts that the command calls. */
  script: string
  /** The programs whose `test` task is missing or unfit. */
  rejected: string[]
  omitted: string[]
}

/** The manifest's script, else `make test` if the workflow runs it and a box can, else the language's usual command. */
export const entryOf = ({ language, files }: Project, { test, script = '', omitted = [] }: Tooling, job: Job): Entry => {
  const targets = makeTargets(files.read('Makefile'))
  const make = testScript(targets, 'Makefile')
  const isWanted = test === null || (!language.lacksMake && testsOf(job).some((step) => step.script === 'make test'))
  const beyondMake = test === null ? [] : [`any tests that "${summaryOf(test)}" finds and "make test" leaves out`]
  if (!script && make.script && isWanted && !runnerNeed(make.script))
    return {
      command: 'make test',
      source: 'Makefile',
      script: make.script,
      rejected: [],
      omitted: [...omitted, ...make.omitted, ...beyondMake],
    }
  const need = runnerNeed(make.script)
  return {
    command: test,
    source: script ? `the test script of ${language.manifests[0]}` : `the usual test command for ${language.name}`,
    script,
    rejected: script ? [] : ['npm', 'pnpm', 'yarn', 'composer', ...(targets.has('test') ? ['make'] : [])],
    omitted: [
      ...omitted,
      ...(make.script ? [`"make test", which ${need ? `needs ${need}` : 'may run other tests'}`] : []),
      ...make.omitted,
    ],
  }
}

export const imageOf = (root: Files, { language, files }: Project, job: Job): { value: string; source: string } => {
  const { pins, tool, input, supported } = language
  if (job.container && !(input in job.inputs)) return { value: job.container, source: job.source }
  const read = (path: string): string => files.read(path) ?? root.read(path) ?? ''
  const inFile = ([source, pattern]: [string, RegExp]) => ({ source, version: pattern.exec(read(source))?.[1] })
  const inTools = new RegExp(`^(?:${tool})[ ="']+(?:[a-z]+-)?(\\d+(?:\\.\\d+)*)`, 'm')
  const versionFile = job.inputs[`${input}-file`]?.replace(/^\.\//, '') ?? ''
  const stated = [
    ...pins.map(inFile),
    ...['.tool-versions', 'mise.toml', '.mise.toml'].map((file) => inFile([file, inTools])),
    { source: job.source, version: /^[v~^]?(\d+(?:\.\d+)*)/.exec(job.inputs[input]?.replace(/^(\^\d+).*/, '$1') ?? '')?.[1] },
    ...(root.paths.includes(versionFile) ? [inFile([versionFile, /^(?:go |v)?(\d+(?:\.\d+)?)/m])] : []),
    inFile(['Dockerfile', new RegExp(`^FROM +(?:--\\S+ +)?(?:\\S+/)?(?:${tool}):(\\d+(?:\\.\\d+)*)`, 'im')]),
    ...supported.map(([source, pattern]) => ({
      source,
      version: latestOf(Array.from(read(source).matchAll(pattern), ([, one = '']) => one)),
    })),
  ].find(({ version }) => version !== undefined)
  return { value: language.image(stated?.version, files), source: stated?.source ?? 'a default, because the repository pins no version' }
}

const buildFiles =
  /^(pyproject\.toml|setup\.(py|cfg)|Makefile|package\.json|build\.(rs|gradle(\.kts)?)|Cargo\.toml|pom\.xml|mix\.exs|[^/]+\.gemspec)$/
export const callsGit =
  /setuptools[_-](scm|git)|hatch-vcs|versioneer|versioningit|dynamic-versioning|source *= *"scm"|\bpbr\b|vergen|git-commit-id|axion-release|git-version|\bgit\W+(describe|rev-parse|rev-list|ls-files)/

/** The build file that takes a version or a list of files from git. */
export const fileNeedingGit = ({ read, paths }: Files): string | undefined =>
  paths.find((path) => buildFiles.test(path) && callsGit.test(read(path) ?? ''))
