/** The steps of a sync in the box. They keep no state there. */
import { pipeline, Readable } from 'node:stream'
import { hex } from '../../lib/ids.ts'
import type { Sent, Signature, SyncSteps } from '../../model/sync.ts'
import { batched, lastEntry } from './archive.ts'
import { chooseCompression, type Compression, compressionFunctions, compressor, listCompressors } from './compression.ts'
import { type Box, inBox, startScript } from '../script.ts'

const nameList = (paths: readonly string[]): Buffer => Buffer.from(paths.length === 0 ? '' : `./${paths.join('\0./')}\0`)

/**
 * `signatures` prints one for each name on stdin that exists; missing ones make xargs exit with 123, or with 1 on macOS. No path contains
 * `//`, so that ends a record even if a name has line breaks.
 */
const functions = `${compressionFunctions}
export TZ=UTC0
signatures() {
  if stat -c %s / > /dev/null 2>&1; then set -- -c '%f %s %y %n//'; else set -- -t '%Y-%m-%d %H:%M:%S' -f '%Xp %z %Sm %Fm %N//'; fi
  xargs -0 stat "$@" . 2> /dev/null
}
for tool in tar stat find xargs; do command -v $tool > /dev/null || { echo "no $tool" >&2; exit 127; }; done`

const listScript = `${functions}
format=$1
${listCompressors}
date '+%s %Y-%m-%d %H:%M:%S'
[ "$format" = none ] || command -v gzip > /dev/null || exit 0
unpack | signatures | pack`

/**
 * Adds the paths whose signature is not that in `sent`, and null for the missing ones. The listing has the order of the request, which
 * spares a large tree a lookup for each file.
 * @throws unless the listing has the working folder itself, because a failed `stat` must not look like an empty box
 */
const parseSignatures = (
  text: string,
  others: readonly string[],
  sent: ReadonlyMap<string, Sent>,
  into: Map<string, Signature | null>,
): void => {
  if (!text.includes(' .//\n')) throw new Error('stat printed nothing in the box')
  let at = 0
  const take = (path: string, expected: Signature | null): void => {
    let name = text.indexOf(' ./', at)
    while (name !== -1 && text.startsWith('/\n', name + 3)) name = text.indexOf(' ./', (at = name + 5))
    const exists = name !== -1 && text.startsWith('//\n', name + 3 + path.length) && text.slice(name + 3, name + 3 + path.length) === path
    const signature = exists ? text.slice(at, name) : null
    if (signature !== expected) into.set(path, signature)
    if (exists) at = name + path.length + 6
  }
  for (const path of others) take(path, null)
  sent.forEach(({ signature }, path) => take(path, signature))
}

export interface Listing {
  compression: Compression
  /** The box's clock, in seconds since 1970 and as in a signature. */
  second: string
  time: string
}

/** Adds to `onBox` those of `others` that exist, and the `sent` paths that are not as they were left. */
export const listOnBox = async (
  box: Box,
  others: readonly string[],
  sent: ReadonlyMap<string, Sent>,
  onBox: Map<string, Signature | null>,
  plain = box.isLocal,
): Promise<Listing> => {
  const paths = [...others, ...sent.keys()]
  const { gunzipSync, gzipSync } = process.getBuiltinModule('node:zlib')
  const script = startScript(box, listScript, [plain ? 'none' : 'gzip'])
  const { output } = await script.finish({ input: plain ? nameList(paths) : gzipSync(nameList(paths), { level: 1 }) })
  const [head = '', tools = '', second = '', time = ''] = /^(.*)\n(\d+) ([\d :-]+)\n/.exec(output.toString('latin1', 0, 100)) ?? []
  if (head === '') throw new Error('date printed nothing in the box')
  if (!plain && !tools.includes('gzip')) return listOnBox(box, others, sent, onBox, true)
  const body = output.subarray(head.length)
  parseSignatures((plain ? body : gunzipSync(body, { chunkSize: 1024 * 1024 })).toString(), others, sent, onBox)
  return { compression: chooseCompression(box, tools), second, time }
}

/** Each name on stdin begins with a letter for its step. */
const removeScript = `xargs -0 sh -c '
files() { for entry; do case $entry in f*) printf "%s\\0" "\${entry#?}" ;; esac; done; }
files "$@" | xargs -0 rm -f || exit 255
for entry; do
  path=\${entry#?}
  case $entry in
    d*) rmdir "$path" 2> /dev/null ;;
    m*) [ ! -d "$path" ] || { mkdir -p "$0/\${path%/*}" && echo "*" > "$0/.gitignore" && mv "$path" "$0/$path" && printf "%s\\0" "$path"; } || exit 255 ;;
  esac
done
exit 0' "$1"`

/** @returns the displaced folders that were not empty, and the folder to which they were moved */
export const removeOnBox = async (box: Box, { remove, emptied, displaced }: SyncSteps): Promise<{ moved: string[]; to: string }> => {
  const to = `.leasehold-moved-${hex(3)}`
  const steps = Object.entries({ f: remove, d: emptied, m: displaced }).flatMap(([step, paths]) =>
    paths.map((path) => `${step}./${path}\0`),
  )
  const moved = steps.length === 0 ? '' : await inBox(box, removeScript, [to], { input: steps.join('') })
  return { moved: moved.split('\0').flatMap((path) => (path === '' ? [] : [path.slice(2)])), to }
}

/**
 * Files get the box's time, so that they are newer than every earlier build. For the same reason, files from the future are first set to
 * the present; the second mark spares files that are being written. The archive's last file lists the others, and shows that it is whole.
 */
const unpackScript = `${functions}
read -r format second || exit 0
list=$1
trap 'rm -f "$list" "$list.now"' EXIT
trap 'exit 1' HUP PIPE TERM
: > "$list" || exit
future=$(find . -name node_modules -prune -o -name .git -prune -o -type f -newer "$list" -print0 2> /dev/null |
  xargs -0 sh -c '[ $# = 0 ] || { touch "$0.now"; find "$@" -newer "$0.now" -exec touch -c -r "$0" {} + -print; }' "$list" 2> /dev/null)
[ -z "$future" ] || second=$(date +%s)
while [ "$second" != none ]; do
  [ "$(date +%s)" = "$second" ] || second=none
  sleep 0.03 2> /dev/null || sleep 1
done
rm -f "$list"
unpack | { tar -xmof - && cat > /dev/null; } || exit
[ -f "$list" ] || { echo 'the archive was cut short' >&2; exit 1; }
signatures < "$list" | pack`

export interface Upload {
  /** @returns the new signatures of `paths` */
  send(
    paths: readonly string[],
    entries: Iterable<Buffer>,
    listing: Listing,
    waitsForNextSecond: boolean,
  ): Promise<Map<string, Signature | null>>
  cancel(): void
}

/** Opens the session before it is known what to send, which saves a round trip. */
export const startUpload = (box: Box): Upload => {
  const list = `.leasehold-sync-${hex(6)}`
  const script = startScript(box, unpackScript, [list])
  return {
    cancel: () => script.cancel(),
    async send(paths, entries, { compression, second }, waitsForNextSecond) {
      function* archive(): Generator<Buffer> {
        yield* entries
        yield lastEntry(list, nameList(paths))
      }
      const input = compressor(compression)
      input.push(`${compression} ${waitsForNextSecond ? second : 'none'}\n`)
      pipeline(Readable.from(batched(archive()), { highWaterMark: 2 }), input, () => {})
      const { output } = await script.finish({ input })
      const { gunzipSync, zstdDecompressSync } = process.getBuiltinModule('node:zlib')
      const signatures = new Map<string, Signature | null>()
      parseSignatures(
        { zstd: zstdDecompressSync, gzip: gunzipSync, none: (same: Buffer) => same }[compression](output).toString(),
        paths,
        new Map(),
        signatures,
      )
      return signatures
    },
  }
}
