import { readFileSync } from 'node:fs'
import { expect, it } from 'vitest'
import { current } from '../compat/build.ts'
import { commandsOf } from '../compat/surface.ts'

/** Each command of the reference, with the flags on its page. */
const documented = (): Map<string, string[]> => {
  const reference = readFileSync(new URL('../../docs/reference/commands.md', import.meta.url), 'utf8')
  const pages = reference.split(/^##+ /m).map((page, index): [string, string[]] => {
    const flags = page.match(/(?<=^ {2}(?:-\w, )?)--?\w[\w-]*/gm) ?? []
    return [index === 0 ? '' : page.slice(0, page.indexOf('\n')), flags]
  })
  return new Map(pages)
}

/** The reference names these once, for all commands. */
const shared = new Set(['--url', '--direct', '--data', '--config', '-o', '--output', '-h', '--help'])
const aliases = { ls: 'list', rm: 'stop', release: 'stop', 'machine cleanup': 'cleanup' }
const unlistedFlags = { cp: ['-r', '--recursive'], cleanup: ['--due', '--watch'], 'backend test': ['--child'], completion: ['--names'] }

const ownFlags = (flags: string[]): string[] => flags.filter((flag) => flag.startsWith('-') && !shared.has(flag)).toSorted()

it('accepts the commands and flags of the reference, and only the listed others', async () => {
  const expected = Object.fromEntries(
    [...documented()].map(([line, flags]) => [line, ownFlags([...flags, ...(unlistedFlags[line] ?? [])])]),
  )
  for (const [alias, line] of Object.entries(aliases)) expected[alias] = expected[line]
  expected['machine'] = []

  const accepted = Object.entries(await commandsOf(current)).map(([line, { accepts }]) => [
    line,
    ownFlags(accepts.map((flag) => flag.replace(/=$/, ''))),
  ])
  expect(Object.fromEntries(accepted)).toEqual(expected)
})
