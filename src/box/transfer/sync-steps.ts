/** The part of a sync that runs in the box, in one session. It keeps no state there. */
import { pipeline, Readable } from 'node:stream'
import { hex } from '../../lib/ids.ts'
import { shellScript } from '../../lib/shell-script.ts'
import type { Sent, Signature, SyncSteps } from '../../model/repo/sync.ts'
import { type Shell, startDialogue } from '../script.ts'
import { turnFunctions } from '../turns.ts'
import { batched, endOfArchive, folderEntry, textEntry } from './archive.ts'
import { chooseCompression, type Compression, compressionFunctions, compressor, listCompressors } from './compression.ts'
import { mergeFunctions } from './merge.ts'

/** Never empty, because Apple's xargs then runs nothing. */
const nameList = (paths: readonly string[]): Buffer => Buffer.from(paths.length === 0 ? '.\0' : `./${paths.join('\0./')}\0`)

const syncScript = `${compressionFunctions}\n${turnFunctions}\n${mergeFunctions}\nlist_compressors() { ${listCompressors}\n}\n${shellScript('./sync.sh', import.meta.url)}`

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
  /** Of the files that were sent or touched. */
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
    async apply({ send, remove, emptied, displaced, touch, timeGroups, waitsForNextSecond }, entries, { compression, second }) {
      const to = `.leasehold-moved-${hex(3)}`
      const steps = Object.entries({ f: remove, d: emptied, m: displaced }).flatMap(([step, paths]) =>
        paths.map((path) => `${step}./${path}\0`),
      )
      // Names are relative to the staged tree, two levels below the working folder.
      const unsent = new Set(touch)
      const fromStage = (path: string): string => (unsent.has(path) ? `../../${path}` : path)
      const changed = [...send, ...touch]
      function* archive(): Generator<Buffer> {
        yield folderEntry('new')
        yield* entries
        yield* timeGroups.map((paths, at) => textEntry(`times.${at}`, nameList(paths.map(fromStage))))
        yield* [textEntry('steps', Buffer.from(steps.join(''))), textEntry('names', nameList(changed.map(fromStage))), endOfArchive]
      }
      input.write(`apply ${compression} 0 ${waitsForNextSecond ? second : 'none'} ${to}\n`)
      pipeline(Readable.from(batched(archive()), { highWaterMark: 2 }), compressor(compression), input, () => {})
      const moved = (await dialogue.reply()).toString().split('\0')
      const unpack = { zstd: zstdDecompressSync, gzip: gunzipSync, none: (same: Buffer) => same }[compression]
      const signatures = new Map<string, Signature | null>()
      parseSignatures(
        unpack(await dialogue.reply())
          .toString()
          .replaceAll(' ./../../', ' ./'),
        changed,
        new Map(),
        signatures,
      )
      return { signatures, moved: moved.flatMap((path) => (path === '' ? [] : [path.slice(2)])), to }
    },
  }
}
