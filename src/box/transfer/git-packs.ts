/** The packs of the box's `.git`. They are kept between syncs, so that only new objects are packed and sent. */
import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Git } from './git.ts'

export const fields = (text: string, separator = '\0'): string[] => text.split(separator).filter(Boolean)

export const readIfExists = (file: string): string => (existsSync(file) ? readFileSync(file, 'utf8') : '')

const packsIn = (folder: string): string => join(folder, 'files/objects/pack')

/**
 * @param objects ids, each optionally followed by a path, which helps git to compress
 * @param others folders whose packs are sent whenever this one's are
 */
export const packNewObjects = async (git: Git, objects: string[], folder: string, others: string[] = []): Promise<void> => {
  mkdirSync(packsIn(folder), { recursive: true, mode: 0o700 })
  const idOf = (line: string): string => line.split(' ', 1).join()
  const packed = new Set([folder, ...others].flatMap((one) => fields(readIfExists(join(one, 'packed')), '\n')))
  const fresh = [...new Set(objects)].filter((line) => !packed.has(idOf(line)))
  if (fresh.length === 0) return
  await git(['pack-objects', '-q', '--delta-base-offset', join(packsIn(folder), 'pack')], `${fresh.join('\n')}\n`)
  writeFileSync(join(folder, 'packed'), `${fresh.map(idOf).join('\n')}\n`, { flag: 'a' })
}

/** A file of the box's `.git`, and where it is kept here. */
export interface GitFile {
  path: string
  source: string
}

/** A `.promisor` file tells git that the objects which a pack refers to may be absent. */
export const packFiles = (folder: string): GitFile[] =>
  readdirSync(packsIn(folder)).flatMap((file) => {
    const name = /^(pack-\w+)\.idx$/.exec(file)?.[1]
    if (name === undefined) return []
    const stem = join(packsIn(folder), name)
    if (!existsSync(`${stem}.promisor`)) writeFileSync(`${stem}.promisor`, '')
    return ['pack', 'promisor', 'idx'].map((type) => ({ path: `objects/pack/${name}.${type}`, source: `${stem}.${type}` }))
  })
