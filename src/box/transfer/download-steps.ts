/** The steps of a download in the box. */
import { pipeline, type Readable } from 'node:stream'
import { finished } from 'node:stream/promises'
import { chooseCompression, type Compression, compressionFunctions, decompressor, listCompressors } from './compression.ts'
import { type Shell, firstLines, runScript, startScript } from '../script.ts'

/** What a path leads to. `real` is the absolute path of a folder, without links. */
export interface Found {
  /** The requested path or pattern. */
  request: string
  path: string
  kind: 'file' | 'folder' | 'dangling' | 'special'
  real: string
}

/** An argument list has a size limit, which is lowest where it travels in a URL. */
const batches = (paths: readonly string[]): string[][] => {
  const all: string[][] = []
  let bytes = Infinity
  for (const path of paths) {
    bytes += Buffer.byteLength(path) + 20
    if (bytes > 30_000) bytes = (all.push([]), Buffer.byteLength(path))
    all.at(-1)?.push(`./${path}`)
  }
  return all
}

/** A path that exists is taken literally. Any other is a pattern, in which `**` stands for any number of folders that are not hidden. */
const findScript = `${listCompressors}
pwd -P
printf '\\0'
tell='tell() {
  real=
  if [ -d "$1" ]; then kind=folder real=$(cd -P -- "$1" && pwd -P)
  elif [ -f "$1" ]; then kind=file
  elif [ -e "$1" ]; then kind=special
  elif [ -h "$1" ]; then kind=dangling
  else return 0; fi
  printf "%s\\0" "$request" "$1" "$kind" "$real"
}
IFS='
eval "$tell"
for request; do
  if [ -e "$request" ] || [ -h "$request" ]; then tell "$request"; continue; fi
  pattern=\${request%'/**'}
  case $pattern in
    *'/**/'*)
      for base in \${pattern%%'/**/'*}; do
        [ ! -d "$base" ] || request=$request rest=\${pattern#*'/**/'} find "$base/." -name '.?*' -prune -o -type d -exec sh -c "$tell"'
          for folder; do for match in "$folder"/$rest; do tell "$match"; done; done' sh {} + || exit
      done
      ;;
    *) for match in $pattern; do tell "$match"; done ;;
  esac
done`

export const findOnBox = async (
  box: Shell,
  requests: readonly string[],
): Promise<{ found: Found[]; home: string; compression: Compression }> => {
  const result = { found: [] as Found[], home: '', compression: 'none' as Compression }
  for (const batch of batches(requests)) {
    const [head = '', ...fields] = (await runScript(box, findScript, batch)).split('\0')
    result.compression = chooseCompression(box, head.slice(0, head.indexOf('\n')))
    result.home = head.slice(head.indexOf('\n') + 1, -1)
    for (let at = 0; at + 4 < fields.length; at += 4) {
      const [request = '', path = '', kind, real = ''] = fields.slice(at, at + 4)
      result.found.push({ request: request.slice(2), path, kind: kind as Found['kind'], real })
    }
  }
  return result
}

/**
 * GNU tar would otherwise interpret backslashes in names, and Apple's would add `._NAME` files. Its status goes to stderr, because a pipe
 * loses it, and after a line break, because a warning may lack one.
 */
const packScript = `${compressionFunctions}
format=$1 options=$2
shift 2
{ COPYFILE_DISABLE=1 TAR_OPTIONS=--no-unquote tar "$options" - "$@"; printf '\\n_lh_status %s\\n' $? >&2; } | (pack)`

/** What tar says of a folder in which a process is still at work. */
const notices: [RegExp, string][] = [
  [/^tar: (.*): (?:file changed as we read it|File shrank by .*)$/, 'changed while it was read'],
  [/^tar: (.*): (?:File removed before we read it|(?:Cannot \w+: )?No such file or directory)$/, 'deleted while it was read'],
  [/^tar: (.*): (?:socket ignored|\w+ format cannot archive sockets.*)$/, 'a socket'],
]
const lastWords = /^tar: (Exiting with failure|error exit delayed)/i

/**
 * @param links whether to send the target of a link in its place
 * @returns the paths that were not sent whole, each with the reason
 * @throws if tar failed for any other reason
 */
export const packOnBox = async (
  box: Shell,
  paths: readonly string[],
  { compression, links }: { compression: Compression; links: 'follow' | 'list' },
  extract: (archive: AsyncIterable<Uint8Array>) => Promise<unknown>,
): Promise<[string, string][]> => {
  const noticed: [string, string][] = []
  const read = async (stdout: Readable): Promise<void> => {
    const archive = pipeline(stdout, decompressor(compression), () => {})
    await extract(archive.iterator({ destroyOnReturn: false }) as AsyncIterable<Uint8Array>)
    await finished(archive.resume())
  }
  for (const batch of batches(paths)) {
    const { errors } = await startScript(box, packScript, [compression, links === 'follow' ? '-chf' : '-cf', ...batch]).finish({ read })
    const status = Number(/^_lh_status (\d+)$/m.exec(errors)?.[1])
    const before = noticed.length
    const others = errors
      .replaceAll(/^\S*tar: /gm, 'tar: ')
      .split('\n')
      .filter((line) => {
        const [pattern, why = ''] = notices.find(([one]) => one.test(line)) ?? []
        if (pattern) noticed.push([pattern.exec(line)?.[1] ?? '', why])
        return !pattern && line.startsWith('tar: ') && !lastWords.test(line)
      })
    if (status !== 0 && (others.length > 0 || noticed.length === before || !(status <= 2)))
      throw new Error(firstLines(others.join('\n') || errors.replace('_lh_status', 'tar exited with status')))
  }
  return noticed
}
