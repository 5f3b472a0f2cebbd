/**
 * The two directions of `cp`. As with `cp -R`, a source goes into a destination that is a folder, and otherwise takes its name. An existing
 * file or folder keeps its mode.
 */
import { chmodSync, constants, existsSync, lstatSync, readdirSync, realpathSync, renameSync, statSync } from 'node:fs'
import { basename, dirname, join, posix } from 'node:path'
import { pipeline, Readable } from 'node:stream'
import { counted, someOf } from '../../lib/counted.ts'
import { hex } from '../../lib/ids.ts'
import { makeFolder } from '../../lib/make-folder.ts'
import type { Stamp } from '../../model/repo/job-files.ts'
import { BoxError } from '../errors.ts'
import { runScript, type Shell } from '../script.ts'
import { protectDestination, type Protection } from '../tree/protect.ts'
import { batched, endOfArchive, fileEntry, folderEntry, textEntry } from './archive.ts'
import { chooseCompression, compressionFunctions, compressor, listCompressors } from './compression.ts'
import { download, isSame } from './download.ts'
import { mergeFunctions, staged } from './merge.ts'
import { type Transferred } from './report.ts'
import { fileMode, withStage } from './stage.ts'

/** `isWhole` is false if a file changed while it was read. `stamps`: of the files that left the box, by their absolute path there. */
export type Copied = Transferred & { files: number; isWhole?: boolean; stamps?: [string, Stamp][] }

export interface Copy {
  box: Shell
  /** A process box has this machine's files. */
  sharesFiles: boolean
  /** The destination must be a folder, and is created if it is missing. */
  intoFolder: boolean
  /** For a copy out of the box. */
  protection: Protection
  /** After a copy into the box. @param sizes by absolute path there */
  onCopiedIn?: (sizes: Map<string, number>) => Promise<void>
}

/**
 * `$1`: a path. With `$2`, the name of a source, it is a destination: the source goes into a folder, or into any path if `$3` is set, and a
 * link to a file stands for that file. Prints the compressors, what the result leads to, and the result.
 */
const resolveScript = `${listCompressors}
case $1 in '~' | '~/'*) path=$HOME\${1#'~'} ;; /*) path=$1 ;; *) path=$PWD/$1 ;; esac
if [ -n "$3" ] && [ -f "\${path%/}" ]; then echo "\${path%/} is not a folder" >&2; exit 1; fi
if [ -n "$2" ] && { [ -d "$path" ] || [ -n "$3" ]; }; then path=\${path%/}/$2; fi
while [ -n "$2" ] && [ -h "$path" ] && [ -f "$path" ]; do
  target=$(readlink "$path" && echo .) || exit
  case $target in /*) ;; *) target=\${path%/*}/$target ;; esac
  target=\${target%?.}
  path=$(cd -P -- "\${target%/*}/" && pwd -P)/\${target##*/}
done
if [ -d "$path" ]; then echo folder; elif [ -f "$path" ]; then echo file
elif [ -e "$path" ] || [ -h "$path" ]; then echo other; else echo missing; fi
printf %s "$path"`

const resolveOnBox = async (box: Shell, ...words: string[]) => {
  const [tools = '', kind, ...lines] = (await runScript(box, resolveScript, words)).split('\n')
  return { path: lines.join('\n'), kind: kind as 'folder' | 'file' | 'other' | 'missing', compression: chooseCompression(box, tools) }
}

const notReplaced = (path: string): Error => new Error(`${path} is a special file or a link without a target, so it was not replaced`)

/** `folder/.` stands for the folder's contents. */
const nameOf = (path: string): string => (['', '..', '~'].includes(basename(path)) ? '.' : basename(path))

const alreadyThere = (path: string): Copied => ({
  files: 0,
  summary: `${path} is already there, because a process box works in this machine's folders`,
  warnings: [],
})

/**
 * Prints the umask that tar would apply, then the mode of each name on stdin that exists. Missing ones make xargs exit with 123, or with 1
 * on macOS. No path contains `//`, so that ends a record even if a name has line breaks.
 */
const modesScript = `if [ "$(id -u)" = 0 ]; then echo 0; else umask; fi
if stat -c %s / > /dev/null 2>&1; then set -- -c '%f %n//'; else set -- -f '%Xp %N//'; fi
xargs -0 stat -L "$@" 2> /dev/null || { status=$?; [ $status = 1 ] || [ $status = 123 ] || exit $status; }`

/**
 * A file is replaced by a new one, so the archive carries the existing ones, and a private file is never readable in between.
 * @returns a function that gives the mode to send for a name
 */
const readModes = async (box: Shell, names: string[]) => {
  // The folder itself shows that stat works.
  const output = await runScript(box, modesScript, [], { input: ['.', ...names].map((name) => `./${name}\0`).join('') })
  if (!output.includes(' ././/\n')) throw new Error('stat printed nothing in the box')
  const umask = Number.parseInt(output, 8)
  const records = output.matchAll(/^([\da-f]+) \.\/(.*?)\/\/$/gims)
  const existing = new Map(Array.from(records, ([, mode = '', name]) => [name, Number.parseInt(mode, 16)]))
  return (name: string, type: number, own: number): number => {
    const mode = existing.get(name) ?? 0
    // The new file may have another owner, so it must not inherit setuid or setgid.
    return (mode & constants.S_IFMT) === type ? mode & (type === constants.S_IFDIR ? 0o7777 : 0o777) : own & ~umask
  }
}

/** `$1`: the compression. `$2`: the stage. The archive's modes are final. */
const unpackScript = `${compressionFunctions}
${mergeFunctions}
format=$1 stage=$2
trap 'rm -rf "$stage"' EXIT
trap 'exit 1' HUP INT PIPE TERM
umask 0
mkdir -m 700 "$stage" && receive "$stage" && merge "$stage/new" .`

/** A source that is a link is followed. Links below it are sent as links. @param source absolute, with any final `/.` */
export const copyIn = async (how: Copy, source: string, destination: string): Promise<Copied> => {
  const { box, sharesFiles, intoFolder } = how
  const { path, kind, compression } = await resolveOnBox(box, destination, nameOf(source), intoFolder ? 'into' : '')
  const isFolder = statSync(source).isDirectory()
  if (kind === 'other') throw notReplaced(path)
  if (kind === (isFolder ? 'file' : 'folder')) throw new Error(`${path.replace('/./', '/')} is ${isFolder ? 'not a folder' : 'a folder'}`)
  // An existing folder may be a file system of its own, so the files are staged inside it.
  const [folder, top] = kind === 'folder' || path.endsWith('/.') ? [path, '.'] : [posix.dirname(path), posix.basename(path)]
  if (sharesFiles && isSame(source, join(folder, top))) return alreadyThere(source)
  const found: { name: string; from: string; mode: number | null }[] = []
  const skipped: string[] = []
  const sizes = new Map<string, number>()
  const list = (name: string, from: string): void => {
    const stat = lstatSync(from)
    if (!stat.isDirectory()) sizes.set(posix.join(folder, name), stat.size)
    if (stat.isFile() || stat.isSymbolicLink()) found.push({ name, from, mode: null })
    else if (!stat.isDirectory()) skipped.push(from)
    else {
      if (name !== '.') found.push({ name, from, mode: (stat.mode & 0o777) | 0o700 })
      for (const child of readdirSync(from)) list(posix.join(name, child), join(from, child))
    }
  }
  list(top, realpathSync(source))
  if (found.length === 0 && skipped.length > 0) throw new Error('it contains only special files')
  const modeFor = await readModes(
    { ...box, folder },
    found.map(({ name }) => name),
  )
  let files = 0
  function* archive(): Generator<Buffer> {
    for (const { name, from, mode } of found)
      if (mode !== null) yield folderEntry(staged(name), modeFor(name, constants.S_IFDIR, mode))
      else if ((yield* fileEntry(staged(name), from, (own) => modeFor(name, constants.S_IFREG, own))) !== null) files += 1
    yield* [textEntry('names', Buffer.alloc(0)), endOfArchive]
  }
  const input = pipeline(Readable.from(batched(archive()), { highWaterMark: 2 }), compressor(compression), () => {})
  await runScript({ ...box, folder }, unpackScript, [compression, `.leasehold-copy.${hex(6)}`], { input })
  await how.onCopiedIn?.(sizes)
  const warnings = skipped.length === 0 ? [] : [`cp skipped special files: ${someOf(skipped)}`]
  return { files, summary: `copied ${counted(files, 'file')} to ${posix.join(folder, top)} in the box`, warnings }
}

/** Where the pattern in a path begins; -1 if it has none. A name that exists in the box is literal. */
const findPattern = async (box: Shell, path: string): Promise<number> => {
  for (const { index, 0: name } of path.matchAll(/[^/]*[*?[][^/]*/g))
    if ((await resolveOnBox(box, path.slice(0, index + name.length))).kind === 'missing') return index
  return -1
}

/** The file that a link stands for, or the path itself. */
const throughLink = (path: string): string => {
  if (!lstatSync(path, { throwIfNoEntry: false })) return path
  const found = existsSync(path) ? statSync(path) : null
  if (!found?.isFile() && !found?.isDirectory()) throw notReplaced(path)
  return found.isFile() && lstatSync(path).isSymbolicLink() ? realpathSync.native(path) : path
}

/** Follows the rules of `--download` for patterns and links. @param destination absolute */
export const copyOut = async ({ box, sharesFiles, intoFolder, protection }: Copy, source: string, destination: string): Promise<Copied> => {
  const patternAt = await findPattern(box, source)
  const isPattern = patternAt !== -1
  const name = isPattern ? source.slice(patternAt).replace(/\/+$/, '') : nameOf(source)
  const parent = await resolveOnBox(box, isPattern ? source.slice(0, patternAt) : name === '.' ? source : posix.dirname(source))
  if (parent.kind !== 'folder') throw new BoxError('file_not_found', `${parent.path} is not a folder in the box`)
  const goesInside = intoFolder || name === '.' || isPattern || statSync(destination, { throwIfNoEntry: false })?.isDirectory()
  const target = goesInside ? join(destination, isPattern ? '.' : name) : destination
  if (sharesFiles && isSame(join(parent.path, isPattern ? '.' : name), target)) return alreadyThere(source)
  const fetchInto = async (folder: string): Promise<Copied> => {
    const { files, missing, warnings, hasMatch, isWhole, stamps } = await download({ ...box, folder: parent.path }, [name], folder, {
      caller: 'cp',
      protection: folder === destination ? protection : undefined,
    })
    if (missing.length > 0) throw new BoxError(hasMatch ? 'transfer_failed' : 'file_not_found', [...missing, ...warnings].join('; '))
    const inBox = stamps.map(([path, stamp]): [string, Stamp] => [posix.join(parent.path, path), stamp])
    return { files, summary: `copied ${counted(files, 'file')} to ${target}`, warnings, isWhole, stamps: inBox }
  }
  const real = isPattern || name === '.' ? target : throughLink(target)
  if (goesInside && real === target) return fetchInto(destination)
  makeFolder(dirname(real))
  return withStage(dirname(real), async (stage) => {
    const copied = await fetchInto(stage)
    const path = basename(real)
    const [whole, mode] = [join(stage, path), fileMode(real)]
    renameSync(join(stage, name), whole)
    if (mode !== null && statSync(whole).isFile()) {
      const delivery = { stage, folder: dirname(real), files: new Set([path]), folders: new Set<string>(), links: new Set<string>() }
      copied.warnings.push(...(await protectDestination({ ...delivery, requested: [{ request: path, path }] }, protection)))
      if (delivery.files.size === 0) return { ...copied, files: 0, summary: `copied 0 files to ${target}`, isWhole: false, stamps: [] }
      chmodSync(whole, mode)
    }
    renameSync(whole, real)
    return copied
  })
}
