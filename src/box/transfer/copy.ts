/**
 * The two directions of `cp`. As with `cp -R`, a source goes into a destination that is a folder, and otherwise takes its name. An existing
 * file or folder keeps its mode.
 */
import { chmodSync, constants, lstatSync, mkdirSync, mkdtempSync, readdirSync, realpathSync, renameSync, rmSync, statSync } from 'node:fs'
import { basename, dirname, join, posix } from 'node:path'
import { pipeline, Readable } from 'node:stream'
import { counted } from '../../lib/counted.ts'
import { batched, endOfArchive, fileEntry, folderEntry } from './archive.ts'
import { chooseCompression, compressionFunctions, compressor, listCompressors } from './compression.ts'
import { download, fileMode, isSame } from './download.ts'
import { type Box, inBox } from '../script.ts'
import { someOf, type Transferred } from './report.ts'

export type Copied = Transferred & { files: number }

export interface Copy {
  box: Box
  /** A process box has this machine's files. */
  sharesFiles: boolean
  /** The destination must be a folder, and is created if it is missing. */
  intoFolder: boolean
}

const resolveScript = `${listCompressors}
case $1 in '~' | '~/'*) path=$HOME\${1#'~'} ;; /*) path=$1 ;; *) path=$PWD/$1 ;; esac
if [ -d "$path" ]; then echo folder; else echo other; fi
printf %s "$path"`

const resolveOnBox = async (box: Box, path: string) => {
  const [tools = '', kind, ...lines] = (await inBox(box, resolveScript, [path])).split('\n')
  return { path: lines.join('\n'), isFolder: kind === 'folder', compression: chooseCompression(box, tools) }
}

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
 * tar replaces modes, so the archive carries the existing ones, and a private file is never readable in between.
 * @returns a function that gives the mode to send for a name
 */
const readModes = async (box: Box, names: string[]) => {
  // The folder itself shows that stat works.
  const output = await inBox(box, modesScript, [], { input: ['.', ...names].map((name) => `./${name}\0`).join('') })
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

/** tar would replace a file with a folder. The arguments after the first are the folders that arrive. The archive's modes are final. */
const unpackScript = `${compressionFunctions}
format=$1
shift
for name; do [ -d "./$name" ] || [ ! -e "./$name" ] || { echo "$PWD/$name is not a folder" >&2; exit 1; }; done
umask 0
unpack | { tar -xmof - && cat > /dev/null; }`

/** A source that is a link is followed. Links below it are sent as links. @param source absolute, with any final `/.` */
export const copyIn = async ({ box, sharesFiles, intoFolder }: Copy, source: string, destination: string): Promise<Copied> => {
  const { path, isFolder, compression } = await resolveOnBox(box, destination)
  const [folder, top] = isFolder || intoFolder ? [path, nameOf(source)] : [posix.dirname(path), posix.basename(path)]
  if (sharesFiles && isSame(source, join(folder, top))) return alreadyThere(source)
  const found: { name: string; from: string; mode: number | null }[] = []
  const skipped: string[] = []
  const list = (name: string, from: string): void => {
    const stat = lstatSync(from)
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
      if (mode !== null) yield folderEntry(name, modeFor(name, constants.S_IFDIR, mode))
      else if ((yield* fileEntry(name, from, (own) => modeFor(name, constants.S_IFREG, own))) !== null) files += 1
    yield endOfArchive
  }
  const input = pipeline(Readable.from(batched(archive()), { highWaterMark: 2 }), compressor(compression), () => {})
  await inBox({ ...box, folder }, unpackScript, [compression, ...(statSync(source).isDirectory() ? [top] : [])], { input })
  const warnings = skipped.length === 0 ? [] : [`cp skipped special files: ${someOf(skipped)}`]
  return { files, summary: `copied ${counted(files, 'file')} to ${posix.join(folder, top)} in the box`, warnings }
}

/** Follows the rules of `--download` for patterns and links. @param destination absolute */
export const copyOut = async ({ box, sharesFiles, intoFolder }: Copy, source: string, destination: string): Promise<Copied> => {
  const patternAt = source.search(/[^/]*[*?[]/)
  const name = patternAt === -1 ? nameOf(source) : source.slice(patternAt).replace(/\/+$/, '')
  const above = patternAt !== -1 ? source.slice(0, patternAt) : name === '.' ? source : posix.dirname(source)
  const parent = await resolveOnBox(box, above)
  if (!parent.isFolder) throw new Error(`${parent.path} is not a folder in the box`)
  const goesInside = intoFolder || name === '.' || patternAt !== -1 || statSync(destination, { throwIfNoEntry: false })?.isDirectory()
  const target = goesInside ? join(destination, patternAt === -1 ? name : '.') : destination
  if (sharesFiles && isSame(join(parent.path, patternAt === -1 ? name : '.'), target)) return alreadyThere(source)
  mkdirSync(dirname(destination), { recursive: true })
  const staging = goesInside ? null : mkdtempSync(join(dirname(destination), '.leasehold-cp-'))
  try {
    const { files, missing, warnings } = await download({ ...box, folder: parent.path }, [name], staging ?? destination, { caller: 'cp' })
    if (missing.length > 0) throw new Error([...missing, ...warnings].join('; '))
    if (staging !== null) {
      const [staged, mode] = [join(staging, name), fileMode(destination)]
      if (mode !== null && statSync(staged).isFile()) chmodSync(staged, mode)
      renameSync(staged, destination)
    }
    return { files, summary: `copied ${counted(files, 'file')} to ${target}`, warnings }
  } finally {
    if (staging !== null) rmSync(staging, { recursive: true, force: true })
  }
}
