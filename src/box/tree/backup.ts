/** Copies local content that git cannot restore, before a file from a box replaces it. */
import { createHash } from 'node:crypto'
import { cpSync, lstatSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, readlinkSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import type { Environment } from '../context.ts'
import { gitIn } from '../transfer/git.ts'
import { someOf } from '../transfer/report.ts'

/** Where work is saved on this machine. */
export interface Keeping {
  /** For replaced local files. */
  backups: string
  /** Creates a download folder that git ignores, for what the box has. */
  newFolder: () => string
}

const weekMs = 7 * 24 * 3600_000

const isBlob = (file: string, id: string): boolean => {
  const content = lstatSync(file).isSymbolicLink() ? readlinkSync(file, 'buffer') : readFileSync(file)
  const hash = createHash(id.length === 40 ? 'sha1' : 'sha256')
  return hash.update(`blob ${content.length}\0`).update(content).digest('hex') === id
}

/**
 * The copies are outside the checkout, where no test runner finds them. Each new backup deletes those older than a week.
 * @param paths existing files and links. @returns a message that says where the copies are, unless git's index has all the content
 */
export const backUp = async (
  { root, environment }: { root: string; environment: Environment },
  paths: readonly string[],
  backups: string,
): Promise<string[]> => {
  if (paths.length === 0) return []
  // Without a readable index, every file is copied.
  const index = await gitIn(root, environment)(['ls-files', '-z', '--stage']).catch(() => '')
  const ids = new Map(Array.from(index.matchAll(/\d+ (\w+) \d\t([^\0]+)\0/g), ([, id = '', path]) => [path, id]))
  const unique = paths.filter((path) => !ids.has(path) || !isBlob(join(root, path), ids.get(path) ?? ''))
  if (unique.length === 0) return []
  mkdirSync(backups, { recursive: true, mode: 0o700 })
  const day = (ms: number): string => new Date(ms).toISOString().slice(0, 10)
  for (const name of readdirSync(backups))
    if (/^\d{4}-\d\d-\d\d-\w{6}$/.test(name) && name < day(Date.now() - weekMs))
      rmSync(join(backups, name), { recursive: true, force: true })
  const folder = mkdtempSync(join(backups, `${day(Date.now())}-`))
  for (const path of unique) cpSync(join(root, path), join(folder, path), { verbatimSymlinks: true })
  return [`your previous content of ${someOf(unique)} is saved for a week in ${folder}`]
}
