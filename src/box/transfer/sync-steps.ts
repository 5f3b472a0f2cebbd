/** The part of a sync that runs in the box, in one session. It keeps no state there. */
import { pipeline, Readable } from 'node:stream'
import { hex } from '../../lib/ids.ts'
import type { Sent, Signature, SyncSteps } from '../../model/repo/sync.ts'
import { type Shell, startDialogue } from '../script.ts'
import { turnFunctions } from '../turns.ts'
import { batched, endOfArchive, folderEntry, textEntry } from './archive.ts'
import { chooseCompression, type Compression, compressionFunctions, compressor, listCompressors } from './compression.ts'
import { mergeFunctions } from './merge.ts'

const nameList = (paths: readonly string[]): Buffer => Buffer.from(paths.length === 0 ? '' : `./${paths.join('\0./')}\0`)

/**
 * `signatures` prints one for each name on stdin that exists; missing ones make xargs exit with 123, or with 1 on macOS. No path contains
 * `//`, so that ends a record even if a name has line breaks.
 */
const functions = `${compressionFunctions}
export TZ=UTC0
if stat -c %s / > /dev/null 2>&1; then
  signatures() { xargs -0 stat -c '%f %s %y %n//' . 2> /dev/null; }
else
  signatures() { xargs -0 stat -t '%Y-%m-%d %H:%M:%S' -f '%Xp %z %Sm %Fm %N//' . 2> /dev/null; }
fi
newer_than() { find . -name node_modules -prune -o -name .git -prune -o -type f -newer "$1" "$2" 2> /dev/null; }
for tool in tar stat find xargs head; do command -v $tool > /dev/null || { echo "no $tool" >&2; exit 127; }; done`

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
exit 0' "$moved"`

/**
 * Takes its turn, answers any number of `list` requests, and then one `apply` or `end`. The turn's folder is also the stage, and nothing
 * outside it changes until the whole archive has arrived.
 *
 * Files get the box's time just before they move, so that they are newer than every earlier build. For the same reason, files from the
 * future are set to the present; the second mark spares files that are being written. A first search for them runs while the listing is
 * on its way, and usually finds none.
 */
const syncScript = `${functions}
${turnFunctions}
${mergeFunctions}
_lh_take_turn .leasehold-sync || exit
stage=$_lh_turn future=
unset newer
{ echo '*' > "$stage/.gitignore"; } 2> /dev/null
while read -r request format size second moved || exit; [ "$request" = list ]; do
  ${listCompressors}
  date '+%s %Y-%m-%d %H:%M:%S'
  if [ "$format" = none ] || command -v gzip > /dev/null; then head -c "$size" | unpack | signatures | pack; else head -c "$size" > /dev/null; fi
  printf %s "$1"
  : "\${newer=$(newer_than "$stage/.gitignore" -print)}"
done
if [ "$request" = apply ]; then
  receive "$stage" && true > "$stage/began" || {
    [ -d "$stage" ] || echo 'it made no progress, so a sync from another machine took its turn' >&2
    exit 1
  }
  [ -z "$newer" ] || future=$(newer_than "$stage/began" -print0 |
    xargs -0 sh -c '[ $# = 0 ] || { touch "$0.now"; find "$@" -newer "$0.now" -exec touch -c -r "$0" {} + -print; }' "$stage/began" 2> /dev/null)
  [ -z "$future" ] || second=$(date +%s)
  while [ "$second" != none ] && [ "$(date +%s)" = "$second" ]; do sleep 0.03 2> /dev/null || sleep 1; done
  [ -z "$future" ] && [ "$second" = none ] || sleep 0.02 2> /dev/null
  [ ! -s "$stage/steps" ] || ${removeScript} < "$stage/steps" || exit
  printf %s "$1"
  (cd "$stage/new" && find . -type f -exec touch -c {} + && signatures < ../names | pack) && merge "$stage/new" . || exit
fi
rm -rf "$stage"
printf %s "$1"`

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

export interface Applied {
  /** Of the files that were sent. */
  signatures: Map<string, Signature | null>
  /** The displaced folders that were not empty, and the folder to which they were moved. */
  moved: string[]
  to: string
}

export interface SyncSession {
  /** Adds to `onBox` those of `others` that exist, and the `sent` paths that are not as they were left. */
  list(others: readonly string[], sent: ReadonlyMap<string, Sent>, onBox: Map<string, Signature | null>): Promise<Listing>
  /** Ends the session. @param entries named by `staged` */
  apply(steps: SyncSteps, entries: Iterable<Buffer>, listing: Listing): Promise<Applied>
  /** Ends the session without a change. */
  end(): Promise<void>
  cancel(): void
}

export const startSync = (shell: Shell): SyncSession => {
  const dialogue = startDialogue(shell, syncScript)
  const { input } = dialogue
  const { gunzipSync, gzipSync, zstdDecompressSync } = process.getBuiltinModule('node:zlib')
  let plain = shell.isLocal
  const list: SyncSession['list'] = async (others, sent, onBox) => {
    const names = nameList([...others, ...sent.keys()])
    const request = plain ? names : gzipSync(names, { level: 1 })
    input.write(Buffer.concat([Buffer.from(`list ${plain ? 'none' : 'gzip'} ${request.length}\n`), request]))
    const output = await dialogue.reply()
    const [head = '', tools = '', second = '', time = ''] = /^(.*)\n(\d+) ([\d :-]+)\n/.exec(output.toString('latin1', 0, 100)) ?? []
    if (head === '') throw new Error('date printed nothing in the box')
    if (!plain && !tools.includes('gzip')) {
      plain = true
      return list(others, sent, onBox)
    }
    const body = output.subarray(head.length)
    parseSignatures((plain ? body : gunzipSync(body, { chunkSize: 1024 * 1024 })).toString(), others, sent, onBox)
    return { compression: chooseCompression(shell, tools), second, time }
  }
  return {
    list,
    cancel: () => dialogue.cancel(),
    async end() {
      input.end('end\n')
      await dialogue.reply()
    },
    async apply({ send, remove, emptied, displaced, waitsForNextSecond }, entries, { compression, second }) {
      const to = `.leasehold-moved-${hex(3)}`
      const steps = Object.entries({ f: remove, d: emptied, m: displaced }).flatMap(([step, paths]) =>
        paths.map((path) => `${step}./${path}\0`),
      )
      function* archive(): Generator<Buffer> {
        yield folderEntry('new')
        yield* entries
        yield* [textEntry('steps', Buffer.from(steps.join(''))), textEntry('names', nameList(send)), endOfArchive]
      }
      input.write(`apply ${compression} 0 ${waitsForNextSecond ? second : 'none'} ${to}\n`)
      pipeline(Readable.from(batched(archive()), { highWaterMark: 2 }), compressor(compression), input, () => {})
      const moved = (await dialogue.reply()).toString().split('\0')
      const unpack = { zstd: zstdDecompressSync, gzip: gunzipSync, none: (same: Buffer) => same }[compression]
      const signatures = new Map<string, Signature | null>()
      parseSignatures(unpack(await dialogue.reply()).toString(), send, new Map(), signatures)
      return { signatures, moved: moved.flatMap((path) => (path === '' ? [] : [path.slice(2)])), to }
    },
  }
}
