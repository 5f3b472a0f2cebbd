/** Reads the test scripts of `package.json`, `composer.json` and a Makefile. */
import { kindOf } from '../commands.ts'
import { mappingOf, textOf } from '../expressions.ts'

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

/** @returns `test` with the scripts that it calls, or empty if it is no way to run the tests; and the other scripts with tests */
export const testScript = (scripts: Scripts, file: string): { script: string; omitted: string[] } => {
  const called = new Set(scripts.has('test') ? ['test', 'pretest', 'posttest'] : [])
  for (const name of called) {
    const words =
      scripts
        .get(name)
        ?.match(callers)
        ?.join(' ')
        .match(/[\w:*.-]+/g) ?? []
    for (const other of scripts.keys())
      if (words.some((word) => word === other || (word.endsWith(':*') && other.startsWith(word.slice(0, -1))))) called.add(other)
  }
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
