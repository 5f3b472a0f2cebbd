/** Follows a command through the scripts of manifests and Makefiles, to the programs that it finally runs. */
import { bare, kindOf, rawCommandsOf, variablesBefore } from './commands.ts'
import { type Files, pathIn } from './languages/language.ts'
import { makeTargets, manifestOf, manifestScripts, membersOf } from './languages/scripts.ts'

export interface Call {
  /** Relative to the repository's root. */
  folder: string
  /** Without variables and launchers. */
  command: string
  /** The `NAME=VALUE` words that the scripts set for it. */
  variables: string[]
}

interface Script {
  folder: string
  text: string
}

export const resolvePath = (folder: string, path: string): string => {
  const parts: string[] = []
  for (const part of pathIn(folder, path.replaceAll(/["']/g, '')).split('/')) {
    if (part === '..') parts.pop()
    else if (part !== '.' && part !== '') parts.push(part)
  }
  return parts.join('/')
}

/** A manifest's script with its hooks. Empty if the manifest has no such script. */
const scriptIn = (files: Files, folder: string, manifest: string, [name = '', ...words]: string[]): Script[] => {
  const scripts = manifestScripts(files.read(pathIn(folder, manifest)))
  if (!scripts.has(name)) return []
  const main = [scripts.get(name), ...words.filter((word) => word !== '--')].join(' ')
  return [{ folder, text: [scripts.get(`pre${name}`), main, scripts.get(`post${name}`)].filter(Boolean).join('\n') }]
}

const selectsPackage = / (?:--filter|-F|--workspace|-w(?! run)|workspace|--scope|--prefix|--cwd|--dir|-C)[= ](\S+)/g
const selectsAll = /^(?:turbo|lerna|nx)\b| (?:turbo|lerna|nx|-r|--recursive|--workspaces|-ws|workspaces)(?= )/

const packageScripts = (files: Files, folder: string, command: string): Script[] => {
  const [own = '', passed = ''] = command.split(' -- ')
  const selectors = Array.from(own.matchAll(selectsPackage), ([, one = '']) => one.replaceAll(/["']/g, ''))
  const words = own.replaceAll(selectsPackage, '').replace('--target=', '').split(/ +/).slice(1)
  const start = words.findIndex((word) => !/^(-.*|run|run-many|turbo|lerna|nx|workspaces|foreach)$/.test(word))
  const task = words.slice(start)
  if (selectors.length === 0 && !selectsAll.test(own)) return scriptIn(files, folder, 'package.json', [...task, passed].filter(Boolean))
  const members = membersOf(files, folder)
  const isSelected = (member: string, selector: string): boolean => {
    const name = String(manifestOf(files.read(pathIn(member, 'package.json')))['name'])
    const start = selector.replace(/\*+$/, '')
    if (start !== selector) return name.startsWith(start) || member.startsWith(resolvePath(folder, start))
    return name === selector || name.endsWith(`/${selector}`)
  }
  const selected = selectors.flatMap((one) => [resolvePath(folder, one), ...members.filter((member) => isSelected(member, one))])
  const folders = selectors.length === 0 ? members : [...new Set(selected)]
  return folders.flatMap((member) => scriptIn(files, member, 'package.json', [task[0] ?? '', passed].filter(Boolean)))
}

const makeScripts = (files: Files, start: string, words: string[]): Script[] => {
  const [, subfolder = ''] = /(?:^| )-C ?(\S+)/.exec(words.join(' ')) ?? []
  const folder = resolvePath(start, subfolder)
  const targets = makeTargets(files.read(pathIn(folder, 'Makefile')))
  const exported = words.filter((word) => /^\w+=/.test(word)).map((word) => `export ${word}\n`)
  const names = words.filter((word) => !/^-|=|^\d*$/.test(word) && word !== subfolder)
  // A prerequisite that is a file runs no tests.
  const named = names.filter((name) => targets.has(name) || !/[./$]/.test(name))
  if (words.includes('-f') || !named.every((name) => targets.has(name))) return []
  return names.map((name) => ({ folder, text: exported.join('') + (targets.get(name) ?? '') }))
}

/** The scripts that a command starts. Empty if it starts none, or they cannot be found. */
const scriptsOf = (files: Files, folder: string, command: string): Script[] => {
  const [program = '', ...words] = command.split(/ +/)
  if (kindOf(command) === 'install') return []
  if (program === 'make') return makeScripts(files, folder, words)
  if (program === 'composer')
    return scriptIn(
      files,
      folder,
      'composer.json',
      words.filter((word) => !/^run(-script)?$/.test(word)),
    )
  if (program.startsWith('@')) return scriptIn(files, folder, 'composer.json', [program.slice(1), ...words])
  if (/^(run-[sp]|npm-run-all)$/.test(program)) {
    const names = [...manifestScripts(files.read(pathIn(folder, 'package.json'))).keys()]
    const patterns = words.map((word) => word.replaceAll(/["']/g, ''))
    return names
      .filter((name) => patterns.some((one) => one === name || (one.endsWith('*') && name.startsWith(one.replace(/\*+$/, '')))))
      .flatMap((name) => scriptIn(files, folder, 'package.json', [name]))
  }
  return /^(npm|pnpm|yarn|bun(?! test)|turbo|lerna|nx)( |$)/.test(command) ? packageScripts(files, folder, command) : []
}

/** Ends the search in scripts that call each other. */
const mostCallers = 8
/** For one command. Scripts that call each other several times would otherwise grow exponentially. */
const mostFollowed = 500

const follow = (files: Files, script: Script, inherited: string[], callers: string[], budget: { calls: number }): Call[] => {
  const calls: Call[] = []
  const exported = [...inherited]
  let { folder } = script
  for (const raw of rawCommandsOf(script.text)) {
    const command = bare(raw)
    if (command.startsWith('cd ')) folder = resolvePath(folder, command.slice(3))
    if (command.startsWith('export ')) exported.push(...command.split(/ +/).slice(1))
    const variables = [...exported, ...variablesBefore(raw)]
    const key = `${folder} ${command}`
    const isExhausted = callers.length === mostCallers || budget.calls === 0
    const called = callers.includes(key) || isExhausted ? [] : scriptsOf(files, folder, command)
    if (called.length === 0) calls.push({ folder, command, variables })
    else budget.calls -= 1
    for (const one of called) calls.push(...follow(files, one, variables, [...callers, key], budget))
  }
  return calls
}

export const callsOf = (files: Files, folder: string, text: string): Call[] =>
  follow(files, { folder, text }, [], [], { calls: mostFollowed })
