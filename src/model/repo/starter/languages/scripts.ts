/** Reads the test scripts of `package.json`, `composer.json` and a Makefile. */
import { parseMapping } from '../../../../lib/mapping.ts'
import { kindOf } from '../commands.ts'
import { type Mapping, mappingOf, textOf } from '../expressions.ts'
import { type Note, remark } from '../notes.ts'
import { type Files, pathIn, type Suite } from './language.ts'

type Scripts = ReadonlyMap<string, string>

/** Invalid JSON has no keys. The package manager reports the error during the install. */
export const manifestOf = (text: string | null): Mapping => parseMapping(text ?? '') ?? {}

export const manifestScripts = (manifest: string | null): Scripts =>
  new Map(Object.entries(mappingOf(manifestOf(manifest)['scripts'])).map(([name, lines]) => [name, [lines].flat().map(textOf).join('\n')]))

/** The folders of the packages in the Node.js workspace at `root`. */
export const membersOf = ({ read, paths }: Files, root: string): string[] => {
  const list = read(pathIn(root, 'pnpm-workspace.yaml')) ?? /"workspaces":[^\]]*/.exec(read(pathIn(root, 'package.json')) ?? '')?.[0] ?? ''
  const patterns = (list.replaceAll('./', '').match(/[\w/*!@.-]+/g) ?? []).map((pattern) => {
    const wildcards = pattern.replace(/\/$/, '').replaceAll(/\*+/g, (stars) => (stars === '*' ? '[^/]*' : '.*'))
    return new RegExp(`^${wildcards}$`)
  })
  const prefix = pathIn(root, '')
  return paths
    .filter((path) => path.startsWith(prefix) && path.endsWith('/package.json'))
    .map((path) => path.replace(/\/package\.json$/, ''))
    .filter((folder) => patterns.some((pattern) => pattern.test(folder.slice(prefix.length))))
}

/** Each target's prerequisites and recipe as a script, with the Makefile's plain variables filled in. */
export const makeTargets = (makefile: string | null): Scripts => {
  const text = makefile?.replaceAll(/[ \t]*\\\n\s*/g, ' ') ?? ''
  const assignments = Array.from(text.matchAll(/^(\w+)[ \t]*[:?]?=[ \t]*([^$#\n]*)$/gm), ([, name, value]) => [name, value] as const)
  const values = new Map([['MAKE', 'make'], ...assignments])
  const filled = text.replaceAll(/\$[({](\w+)[)}]/g, (whole, name: string) => values.get(name) ?? whole)
  const targets = new Map<string, string>()
  for (const [, name = '', needs = '', recipe = ''] of filled.matchAll(/^([\w-]+) *:(?!:?=)([^#\n]*).*((?:\n+\t.*)*)/gm)) {
    const first = needs.includes('=')
      ? `export ${needs.replaceAll(/\bexport | *[:?+]?(=) */g, '$1').trim()}`
      : needs.trim() && `make ${needs.trim()}`
    targets.set(name, [targets.get(name), first + recipe.replaceAll('\t@', '')].filter(Boolean).join('\n'))
  }
  return targets
}

const callers = /(?:\b(?:npm|pnpm|yarn|bun|composer|make|MAKE|run-[sp]|concurrently)\b|--run |@)[^&;|\n]*/g

const namesIn = (scripts: Scripts, command: string): string[] => {
  const words =
    command
      .match(callers)
      ?.join(' ')
      .match(/[\w:*.-]+/g) ?? []
  const named = [...scripts.keys()].filter((name) =>
    words.some((word) => word === name || (word.endsWith(':*') && name.startsWith(word.slice(0, -1)))),
  )
  return named.flatMap((name) => [name, `pre${name}`, `post${name}`])
}

/** The names of the scripts that a command runs, directly, through other scripts or as hooks. */
const calledBy = (scripts: Scripts, command: string): Set<string> => {
  const called = new Set(namesIn(scripts, command))
  for (const name of called) for (const other of namesIn(scripts, scripts.get(name) ?? '')) called.add(other)
  return called
}

/** The text of every script and make target that a command may reach. */
export const reachedScripts = (read: Files['read'], command: string): string[] => {
  const targets = makeTargets(read('Makefile'))
  const scripts = new Map<string, string>()
  for (const [name, script] of [...manifestScripts(read('package.json')), ...manifestScripts(read('composer.json')), ...targets])
    scripts.set(name, `${scripts.get(name) ?? ''}\n${script}`)
  const [defaultTarget = ''] = targets.keys()
  const called = calledBy(scripts, command.replace(/^make( -j\S*)?$/m, `make ${defaultTarget}`))
  return [...called].flatMap((name) => scripts.get(name) ?? [])
}

/** Whether a script would pass despite a failing test, never end, or run only a shard. */
export const isUnfit = (script: string): boolean =>
  script.split('\n').some((line) => /(\|\||;) *(true|exit 0)$/.test(line) && kindOf(line) === 'test') ||
  /--watch(All)?(\s|$)|--shard/.test(script)

/**
 * @param caller the command that runs a script of this file, such as `npm run`
 * @returns `name` with the scripts that it calls, or empty if it is no way to run the tests; and the other scripts with tests
 */
export const testScript = (
  scripts: Scripts,
  file: string,
  caller: string,
  name = 'test',
): { script: string; others: Suite[]; notes: Note[] } => {
  const called = calledBy(scripts, `npm ${name}`)
  const script = [...called].flatMap((one) => scripts.get(one) ?? []).join('\n')
  const isUsable = ['test', 'unknown'].includes(kindOf(script)) && !isUnfit(script)
  const others = [...scripts.keys()].filter(
    (one) =>
      /(^|[:_-])(test|e2e|integration)/.test(one) &&
      !/watch|cov|debug|update|lint|build|clean|^(start|prepare|serve|setup)|[:_-](ui|open|dev|headed|report|setup|install)$/.test(one) &&
      !/^db[:_-]\w+[:_-]|(^|[:_-])(reset|seed|migrate)([:_-]|$)/.test(one) &&
      one !== name &&
      !(isUsable && called.has(one)),
  )
  const unfit = `"${name}" in ${file}, which seems to watch, publish, ignore failures, or run a shard or no tests`
  return {
    script: isUsable ? script : '',
    others: others.map((one) => ({ command: `${caller} ${one}` })),
    notes: script !== '' && !isUsable ? [remark(unfit)] : [],
  }
}
