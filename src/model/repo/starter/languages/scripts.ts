/** Reads the test scripts of `package.json`, `composer.json` and a Makefile. */
import { kindOf } from '../commands.ts'
import { mappingOf, textOf } from '../expressions.ts'
import type { Files } from './language.ts'

type Scripts = ReadonlyMap<string, string>

/** Invalid JSON has no scripts. The package manager reports the error during the install. */
export const manifestScripts = (manifest: string | null): Scripts => {
  try {
    const scripts = mappingOf(mappingOf(JSON.parse(manifest ?? '{}'))['scripts'])
    return new Map(Object.entries(scripts).map(([name, lines]) => [name, [lines].flat().map(textOf).join('\n')]))
  } catch {
    return new Map()
  }
}

export const makeTargets = (makefile: string | null): Scripts =>
  new Map(
    Array.from(
      makefile?.matchAll(/^([\w-]+) *:(?![^#\n]*=)([^#\n]*).*((?:\n+\t.*)*)/gm) ?? [],
      ([, name = '', needs = '', recipe = '']) => [name, (needs.trim() && `make ${needs}`) + recipe.replaceAll('\t@', '')],
    ),
  )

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

/** Whether a command reaches a script or a make target that may publish. */
export const callsPublishing = (read: Files['read'], command: string): boolean => {
  const targets = makeTargets(read('Makefile'))
  const scripts = new Map<string, string>()
  for (const [name, script] of [...manifestScripts(read('package.json')), ...manifestScripts(read('composer.json')), ...targets])
    scripts.set(name, `${scripts.get(name) ?? ''}\n${script}`)
  const [defaultTarget = ''] = targets.keys()
  const called = calledBy(scripts, command.replace(/^make( -j\S*)?$/m, `make ${defaultTarget}`))
  return [...called].some((name) => kindOf(scripts.get(name) ?? '') === 'publish')
}

/** @returns `test` with the scripts that it calls, or empty if it is no way to run the tests; and the other scripts with tests */
export const testScript = (scripts: Scripts, file: string): { script: string; omitted: string[] } => {
  const called = calledBy(scripts, 'npm test')
  const script = [...called].flatMap((name) => scripts.get(name) ?? []).join('\n')
  const ignoresFailure = script.split('\n').some((line) => /(\|\||;) *(true|exit 0)$/.test(line) && kindOf(line) === 'test')
  const isUsable = !ignoresFailure && ['test', 'unknown'].includes(kindOf(script)) && !/--watch(All)?(\s|$)|--shard/.test(script)
  const others = [...scripts.keys()].filter(
    (name) =>
      /(^|[:_-])(test|e2e|integration)/.test(name) &&
      !/watch|cov|debug|update|lint|build|clean/.test(name) &&
      name !== 'test' &&
      !(isUsable && called.has(name)),
  )
  const omitted = others.length > 0 ? [`other tests in ${file}: ${others.join(', ')}`] : []
  if (script !== '' && !isUsable)
    omitted.push(`"test" in ${file}, which seems to watch, publish, ignore failures, or run a shard or no tests`)
  return { script: isUsable ? script : '', omitted }
}
