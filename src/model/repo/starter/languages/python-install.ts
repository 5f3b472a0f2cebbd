/** A reused box installs once, so a Python install must neither copy nor compile the project's own code. */
import { shellWord } from '../../../../lib/shell-variables.ts'
import { resolvePath } from '../calls.ts'
import { bare, rawCommandsOf } from '../commands.ts'
import { type Files, type Language } from './language.ts'

export const manifests = ['pyproject.toml', 'setup.py', 'setup.cfg']
export const pipInstall = /^(uv )?pip3? install/

export const section = (text: string | null, name: string): string =>
  text?.split(/^(?=\[)/m).find((one) => one.startsWith(`[${name}]`)) ?? ''

const buildTools = /maturin|scikit[-_]build|meson|cython|pybind11|nanobind|setuptools[-_]rust|mypyc/i
const buildSettings = /ext[-_]modules|cffi_modules|build_(ext|py)\b|hooks\.custom|^\[tool\.poetry\.build\]|^build *= *["'].*\.py/m
const compiledSource = /\.(pyx|c|cc|cpp|cxx|rs|f90)$/

/** Whether an editable install of the project shows every edit at once. */
const isPurePython = ({ read, paths }: Files): boolean => {
  const settings = paths.filter((path) => manifests.includes(path.replace(/.*\//, ''))).map((path) => read(path) ?? '')
  return !settings.some((text) => buildTools.test(text) || buildSettings.test(text)) && !paths.some((path) => compiledSource.test(path))
}

const editableOptions = new Set(['-e', '--editable'])
const listOptions = new Set(['-r', '--requirement'])
const otherPathOptions = new Set(['-c', '--constraint', '-f', '--find-links', '--cache-dir', '--src', '--project', '--directory'])
/** An editable install does not work in these places. */
const otherDestination = / (-t|--target|--prefix|--root)[ =]/

const withoutQuotes = (word: string): string => word.replaceAll(/["']/g, '')

/** pip takes a requirement for a folder if it begins with a dot or has a slash. */
const isLocalFolder = (word: string): boolean => {
  const path = withoutQuotes(word)
    .replace(/\[.*/, '')
    .replace(/^file:(?!\/)/, '')
  return /^(\.|\w[\w.-]*\/)[\w./-]*$/.test(path) && !/\.(whl|zip|gz|txt)$/.test(path)
}

interface Requirement {
  word: string
  /** `list`: a file of requirements. */
  kind: 'copied' | 'editable' | 'list' | 'other'
}

const requirementsIn = (command: string): Requirement[] => {
  const words = command.match(/(?:"[^"]*"|'[^']*'|\S)+/g) ?? []
  return words.map((word, at) => {
    const option = words[at - 1] ?? ''
    if (listOptions.has(option)) return { word, kind: 'list' }
    if (!isLocalFolder(word) || otherPathOptions.has(option)) return { word, kind: 'other' }
    return { word, kind: editableOptions.has(option) ? 'editable' : 'copied' }
  })
}

/** Includes those of the lists that it names, to a depth that ends any cycle. */
const listedIn = (files: Files, folder: string, { word, kind }: Requirement, depth = 3): Requirement[] => {
  if (kind !== 'list' || depth === 0) return []
  const path = resolvePath(folder, word)
  const listed = requirementsIn(files.read(path)?.replaceAll(/(^|\s)#.*/g, '') ?? '')
  return listed.flatMap((one) => [one, ...listedIn(files, resolvePath(path, '..'), one, depth - 1)])
}

/** @returns the command with the repository's own packages as editable ones, or null if it must run before each test */
const asEditable = (files: Files, folder: string, command: string): string | null => {
  const requirements = requirementsIn(bare(command))
  const listed = requirements.flatMap((one) => listedIn(files, folder, one))
  const copied = requirements.filter(({ kind }) => kind === 'copied')
  if (![...requirements, ...listed].some(({ kind }) => kind === 'copied' || kind === 'editable')) return command
  if (!isPurePython(files) || otherDestination.test(command) || listed.some(({ kind }) => kind === 'copied')) return null
  if (copied.length === 0) return command
  const words = requirements.map(({ word, kind }) => (kind === 'copied' ? `-e ${word}` : word))
  return command.replace(bare(command), () => words.join(' '))
}

export const makeEditable: NonNullable<Language['installOnce']> = (files, folder, script) => {
  let done = ''
  let rest = script.replaceAll(/ *\\\n\s*/g, ' ')
  let isChanged = false
  for (const command of rawCommandsOf(script)) {
    const editable = pipInstall.test(bare(command)) ? asEditable(files, folder, command) : command.replace(' --no-editable', '')
    if (editable === null) return null
    isChanged ||= editable !== command
    const at = rest.indexOf(command)
    done += rest.slice(0, at) + editable
    rest = rest.slice(at + command.length)
  }
  return isChanged ? done + rest : script
}

/** The dependencies on folders of the repository that a package manager copies or compiles. */
const outdatedFolders = (files: Files): { name: string; path: string }[] => {
  const { read } = files
  const entries = `${read('pyproject.toml')}\n${read('Pipfile')}`.matchAll(/^"?([\w.-]+)"? *= *\{.*\bpath *= *["']([^"']+)["'].*/gm)
  const isPure = isPurePython(files)
  return Array.from(entries).flatMap(([entry, name = '', path = '']) => {
    const isPackage = manifests.some((file) => read(`${path}/${file}`) !== null)
    const isLive = isPure && /(editable|develop) *= *true/.test(entry)
    return isPackage && !isLive ? [{ name, path }] : []
  })
}

/** A package manager installs the project as editable, which compiles it only once. */
export const rebuildWith = (manager: string, files: Files): string[] => {
  const folders = outdatedFolders(files)
  const isPure = isPurePython(files)
  if (manager === 'uv') {
    const own = isPure ? undefined : /^name *= *["']([\w.-]+)/m.exec(section(files.read('pyproject.toml'), 'project'))?.[1]
    const names = [...folders.map(({ name }) => name), ...(own ? [own] : [])]
    return names.length === 0 ? [] : [`uv sync --inexact ${names.map((name) => `--reinstall-package ${name}`).join(' ')}`]
  }
  const own = { poetry: 'poetry install --only-root', pdm: 'pdm install' }[manager]
  const others = folders.map(({ path }) => `${manager} run pip install --no-deps ${shellWord(path.startsWith('.') ? path : `./${path}`)}`)
  return own === undefined || isPure ? others : [...others, own]
}
