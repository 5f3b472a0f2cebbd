/** `--sync`: makes the box's working folder match the work tree. It needs only `tar`, `stat` and `xargs` in the box. */
import { existsSync, readFileSync } from 'node:fs'
import { counted } from '../../lib/counted.ts'
import { type BoxFile, parentsOf, planSync } from '../../model/sync.ts'
import { replaceFile } from '../../store/claims.ts'
import { type Box, inBox } from './in-box.ts'
import { byteSize, type WorkTree } from './work-tree.ts'

/** With `./`, no name can be read as an option. */
const nameList = (paths: Iterable<string>): string => [...paths].map((path) => `./${path}\0`).join('')

/** Missing files make xargs exit with 123. No path contains `//`, so that ends a record even if a name has line breaks. */
const statScript = `xargs -0 stat -c '%f %s %Y %n//' 2> /dev/null || { status=$?; [ "$status" = 123 ] || exit "$status"; }`

const kinds: Record<number, BoxFile['kind']> = { 0x4: 'directory', 0xa: 'link' }

const statOnBox = async (box: Box, paths: string[]): Promise<Map<string, BoxFile>> => {
  const listing = await inBox(box, statScript, [], { input: nameList(new Set(paths.flatMap((path) => [...parentsOf(path), path]))) })
  return new Map(
    [...listing.matchAll(/(\w+) (\d+) (-?\d+) \.\/(.*?)\/\/\n/gs)].map(([, mode = '', size, modified, path = '']) => [
      path,
      { kind: kinds[Number.parseInt(mode, 16) >> 12] ?? 'file', size: Number(size), modified: Number(modified) },
    ]),
  )
}

/**
 * @param record the file that remembers what was sent. It stays on this machine, so the box cannot add to what a sync deletes.
 * @param used whether a command may have run in the box before
 * @returns a summary
 */
export const syncTree = async (box: Box, { root, prefix, files }: WorkTree, record: string, used: boolean): Promise<string> => {
  const sent = new Map(existsSync(record) ? (JSON.parse(readFileSync(record, 'utf8')) as [string, string][]) : [])
  const plan = planSync(files, sent, used ? await statOnBox(box, [...files.keys(), ...sent.keys()]) : new Map())
  if (plan.kind === 'blocked') throw new Error(`${plan.by} is a folder here, but a link or a file on the box; delete it there`)
  const { send, remove, emptied } = plan
  if (remove.length > 0) await inBox(box, 'xargs -0 rm -f', [], { input: nameList(remove) })
  if (emptied.length > 0) await inBox(box, 'xargs -0 rmdir; exit 0', [], { input: nameList(emptied) })
  const remember = (unfinished: ReadonlySet<string>): void =>
    replaceFile(record, JSON.stringify([...files].map(([path, { version }]) => [path, unfinished.has(path) ? '' : version])))
  remember(new Set(send))
  if (send.length > 0) {
    const { create } = await import('tar')
    const options = { cwd: root, noDirRecurse: true, portable: true, strict: true }
    const input = create(
      options,
      send.map((path) => `./${path}`),
    )
    await inBox(box, 'tar -xof - && mkdir -p "./$1"', [prefix], { input })
    remember(new Set())
  } else if (prefix !== '') await inBox(box, 'mkdir -p "./$1"', [prefix])
  const bytes = send.reduce((sum, path) => sum + (files.get(path)?.size ?? 0), 0)
  return `synced ${counted(send.length, 'file')} (${byteSize(bytes)}), ${files.size - send.length} unchanged, ${remove.length} deleted`
}
