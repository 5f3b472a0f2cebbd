/** One session of `session.sh`, which reads and changes the tree in a box. */
import { hex } from '../../lib/ids.ts'
import { shellScript } from '../../lib/shell-script.ts'
import type { LastJob, Purpose } from '../../model/repo/producing.ts'
import type { RunningCommand, SyncEvent, TreeUser } from '../../model/repo/sharing.ts'
import type { ChangeTimes, Sent, Signature } from '../../model/repo/sync.ts'
import { type Dialogue, firstLines, type Shell, startDialogue } from '../script.ts'
import { batched } from '../transfer/archive.ts'
import { chooseCompression, compressBatches, compressionFunctions, listCompressors } from '../transfer/compression.ts'
import { mergeFunctions } from '../transfer/merge.ts'
import { turnFunctions } from '../turns.ts'
import { parseHistory, parseStat } from './box-list.ts'

/** Never empty, because Apple's xargs then runs nothing. */
export const nameList = (paths: readonly string[]): Buffer =>
  Buffer.from(paths.length === 0 ? '.\0' : `${paths.map((path) => (path === '' ? '.' : `./${path}`)).join('\0')}\0`)

const script = `${compressionFunctions}\n${turnFunctions}\n${mergeFunctions}\nlist_compressors() { ${listCompressors}\n}\n${shellScript('./session.sh', import.meta.url)}`

/**
 * Adds the paths whose signature is not that in `sent`, and null for the missing ones. The listing has the order of the request, which
 * spares a large tree a lookup for each file.
 * @returns the new change times of the other paths in `sent`
 * @throws unless the listing has the working folder itself, because a failed `stat` must not look like an empty box
 */
const parseSignatures = (
  text: string,
  others: readonly string[],
  sent: ReadonlyMap<string, Sent>,
  into: Map<string, Signature | null>,
): ChangeTimes => {
  if (!text.includes(' .//')) throw new Error('stat printed nothing in the box')
  const changeTimes: ChangeTimes = new Map()
  let at = 0
  const lineEnd = (from: number): number => Math.max(text.indexOf('\n', from), from)
  const take = (path: string, expected: Signature | null, knownTime?: string): void => {
    let name = text.indexOf(' ./', at)
    while (name !== -1 && text[name + 3] === '/') {
      at = lineEnd(name) + 1
      name = text.indexOf(' ./', at)
    }
    const nameEnd = name + 3 + path.length
    const exists = name !== -1 && text.startsWith('//', nameEnd) && text.slice(name + 3, nameEnd) === path
    const signature = exists ? text.slice(at, name) : null
    if (signature !== expected) into.set(path, signature)
    if (!exists) return
    at = lineEnd(nameEnd) + 1
    const changedAt = text.slice(nameEnd + 2, at - 1)
    if (signature === expected && changedAt !== knownTime) changeTimes.set(path, changedAt)
  }
  for (const path of others) take(path, null)
  sent.forEach(({ signature, changedAt }, path) => take(path, signature, changedAt))
  return changeTimes
}

export interface TreeUse {
  /** Empty if the box has no list of sent files. */
  history: SyncEvent[]
  /** The runs of other checkouts. */
  others: TreeUser[]
  /** The commands of this checkout that are running, with or without a client. */
  own: TreeUser['kind'][]
  commands: RunningCommand[]
  /** This checkout's running detached command, and the file that was written when it began. */
  detached: { name: string; marker: string } | undefined
  /** The box's last detached command, whichever checkout started it. */
  job: LastJob | undefined
  /** The job whose files no sync may replace: the last detached command, or the job before a server that started without a sync. */
  uncollected: { name: string; isRunning: boolean } | undefined
}

export interface BoxFacts extends TreeUse {
  compressors: string
  /** The box's clock, in seconds since 1970 and as in a signature. */
  second: string
  time: string
  isInstalled: boolean
  /** The lines of the install's record, among which are the names of its files. */
  installRecord: string[]
  folder: string
  /** The working folder began with the image's files. */
  isOverImage: boolean
  /** The image's own working folder, or empty. */
  imageFolder: string
  /** Where the run's command notes its process. */
  processFile: string
  /** A run with `--watch` is using the tree. */
  isWatched: boolean
}

const parseCommand = (line: string): RunningCommand[] => {
  const [, whose, kind, target, session, remains, client] = /^command (\w+) (\w+) (-?\d+) (\w+) (\w+) ([\da-f]+$)?/.exec(line) ?? []
  if (target === undefined) return []
  return [{ isOwn: whose === 'own', kind, target, session, remains, client } as RunningCommand]
}

const parseJob = (text: string): LastJob | undefined => {
  const [, id, state, name = '', purpose] = /^job (\w+) (running|ended) (\S*) ([^\n]*)/m.exec(text) ?? []
  if (id === undefined) return undefined
  return { id, name, state: state as LastJob['state'], purpose: purpose ? (JSON.parse(purpose) as Purpose) : undefined }
}

const parseUse = (text: string): TreeUse => {
  const [history = '', ...lines] = text.split('\n')
  const others = lines.flatMap((line) => {
    const [, kind, label = ''] = /^(attached|returning|detached) ?(.*)/.exec(line) ?? []
    return kind === undefined ? [] : [{ kind: kind as TreeUser['kind'], label }]
  })
  const commands = lines.flatMap(parseCommand)
  const own = commands.filter(({ isOwn, remains }) => isOwn && remains === 'leader').map(({ kind }) => kind)
  const [, name = '', marker] = /^own detached (\S*) (.+)/m.exec(text) ?? []
  const detached = marker === undefined ? undefined : { name, marker }
  if (detached) own.push('detached')
  const job = parseJob(text)
  const jobName = /^uncollected (.*)/m.exec(text)?.[1]
  const isRunning = job?.state === 'running' && job.purpose?.role !== 'server'
  const uncollected = jobName === undefined ? undefined : { name: jobName, isRunning }
  return { history: parseHistory(history), others, own, commands, detached, job, uncollected }
}

const parseFacts = (reply: Buffer): BoxFacts => {
  const fields = reply.toString().split('\0')
  const [compressors = '', date = '', installed, folder = '', workdir, imageFolder = '', processFile = '', watched] = fields
  const [install = '', use = ''] = fields.slice(-2)
  const [, second, time] = /^(\d+) ([\d :-]+)$/.exec(date) ?? []
  if (second === undefined || time === undefined) throw new Error('date printed nothing in the box')
  return {
    compressors,
    second,
    time,
    isInstalled: installed === 'yes',
    installRecord: install.split('\n').filter(Boolean),
    folder,
    isOverImage: Boolean(workdir),
    imageFolder,
    processFile,
    isWatched: watched === 'yes',
    ...parseUse(use),
  }
}

export interface Run extends TreeUser {
  /** Waiting syncs name it. */
  program?: string
  /** What the command does when its client has gone. Default: `continue`. */
  withoutClient?: 'end' | 'continue'
  /** Names the lock that the client has while its command runs. A detached run has none. */
  client?: string | undefined
  watches?: boolean
  /** The run stops the detached command, so its sync leaves no file for that. */
  replacesDetached?: boolean
}

export interface Caller {
  checkout: string
  /** Registers a run when the turn ends, until `release`. */
  run?: Run | undefined
  /** `partial`: one step of a watch. */
  scope?: 'whole' | 'partial'
  /** Of the lease's detached command, from `placesOf`. */
  places: readonly string[]
}

export interface Applied {
  /** Of the files that were sent or touched. */
  signatures: Map<string, Signature>
  changeTimes: ChangeTimes
  /** The displaced folders that were not empty, and the folder to which they were moved. */
  moved: string[]
  to: string
}

export interface SyncSession {
  /** Call this first. */
  introduce(caller: Caller): void
  /** Resolves when the session has its turn. */
  facts: Promise<BoxFacts>
  /**
   * Adds to `onBox` those of `others` that exist, and the `sent` paths whose signature has changed.
   * @returns the `sent` paths of which only the change time differs
   */
  list(others: readonly string[], sent: ReadonlyMap<string, Sent>, onBox: Map<string, Signature | null>): Promise<ChangeTimes>
  /**
   * Lists folders with or without signatures, inode change times or the paths of all files, or reads files or links. A run can also ask
   * after its turn. `problem` is set if the output is incomplete.
   * - `starts`: the change times of the files that mark a command's start.
   * - `open`: the working folder, whether the job's session is `readable`, and the files that are open for writing.
   * - `collected`: marks the job as collected.
   */
  query(
    request: 'children' | 'names' | 'ctimes' | 'starts' | 'open' | 'collected' | 'paths' | 'read' | 'readlink',
    paths: readonly string[],
  ): Promise<{ output: Buffer; problem: string | null }>
  /** Ends the turn. @returns null if a file changed after it was listed; nothing was then applied */
  apply(archive: Iterable<Buffer>, options: { waitsForNextSecond: boolean; saveAs: string }): Promise<Applied | null>
  /** Ends the turn without a change. `leave` registers no run, and allows `poll`. */
  endTurn(how: 'end' | 'leave'): Promise<void>
  /** Who uses the tree now: `users` during the turn, and `poll` after it. */
  users(): Promise<TreeUse>
  poll(): Promise<TreeUse>
  renew(): void
  /** Ends the run and the session. */
  release(): Promise<TreeUse>
  cancel(): void
}

/** Each part costs a round trip, so they grow. A small first one lets the box start unpacking early. */
const partBytes = { first: 1024 ** 2, mostLocal: 2 * 1024 ** 2, most: 16 * 1024 ** 2 }

/** Sends a stream without closing the script's input, which a run still needs. */
const sendInParts = async (dialogue: Dialogue, source: Iterable<Buffer> | AsyncIterable<Buffer>, mostBytes: number): Promise<void> => {
  let chunks: Buffer[] = []
  let bytes = 0
  let limit = partBytes.first
  const send = async (which: 'more' | 'last'): Promise<void> => {
    if (limit > partBytes.first) await dialogue.reply()
    for (const chunk of [`${bytes} ${which}\n`, ...chunks]) dialogue.input.write(chunk)
    chunks = []
    bytes = 0
    limit = Math.min(2 * limit, mostBytes)
  }
  for await (const chunk of source) {
    if (bytes >= limit) await send('more')
    chunks.push(chunk)
    bytes += chunk.length
  }
  await send('last')
}

export const startSession = (shell: Shell): SyncSession => {
  const dialogue = startDialogue(shell, script)
  const { input } = dialogue
  const { gunzipSync, gzipSync, zstdDecompressSync } = process.getBuiltinModule('node:zlib')
  const facts = dialogue.reply().then(parseFacts)
  facts.catch(() => {})
  let hasRun = false
  let plain = shell.isLocal
  /** The first request does not wait for the facts, so it is repeated if the box has no gzip. */
  const ask = async (request: string, paths: readonly string[]): Promise<Buffer> => {
    const names = plain ? nameList(paths) : gzipSync(nameList(paths), { level: 1 })
    input.write(Buffer.concat([Buffer.from(`${request} ${plain ? 'none' : 'gzip'} ${names.length}\n`), names]))
    const { compressors } = await facts
    const output = await dialogue.reply()
    if (plain) return output
    if (compressors.includes('gzip')) return gunzipSync(output, { chunkSize: 1024 * 1024 })
    plain = true
    return ask(request, paths)
  }
  const say = async (request: string): Promise<string> => {
    input.write(`${request}\n`)
    await facts
    return (await dialogue.reply()).toString()
  }
  return {
    facts,
    introduce({ checkout, run, scope = 'whole', places }) {
      hasRun = run !== undefined
      const role = run?.watches ? 'watcher' : scope
      const words = [checkout, run?.kind ?? 'none', run?.withoutClient ?? 'continue', run?.client ?? 'none', role, run?.label ?? '']
      input.write(`${words.join(' ')}\n${places.join('\n')}\n`)
    },
    list: async (others, sent, onBox) => parseSignatures((await ask('list', [...others, ...sent.keys()])).toString(), others, sent, onBox),
    async query(request, paths) {
      const reply = await ask(request, paths)
      const end = reply.lastIndexOf(0)
      const [, status, errors = ''] = /^\0(\d+) (.*)/s.exec(reply.subarray(end).toString()) ?? []
      return { output: reply.subarray(0, end), problem: status === '0' ? null : firstLines(errors) || 'the answer was cut short' }
    },
    async apply(archive, { waitsForNextSecond, saveAs }) {
      const { compressors, second } = await facts
      const compression = chooseCompression(shell, compressors)
      const to = `.leasehold-moved-${hex(3)}`
      input.write(`apply ${compression} 0 ${waitsForNextSecond ? second : 'none'} ${to} ${saveAs}\n`)
      await sendInParts(dialogue, compressBatches(compression, batched(archive)), shell.isLocal ? partBytes.mostLocal : partBytes.most)
      const moved = (await dialogue.reply()).toString()
      if (moved === 'outdated') return null
      const unpack = { zstd: zstdDecompressSync, gzip: gunzipSync, none: (same: Buffer) => same }[compression]
      const [signatures = '', , changeTimes = ''] = unpack(await dialogue.reply())
        .toString()
        .split('\0')
      if (!hasRun) dialogue.cancel()
      return {
        signatures: parseStat(signatures),
        changeTimes: parseStat(changeTimes),
        moved: moved.split('\0').flatMap((path) => (path === '' ? [] : [path.slice(2)])),
        to,
      }
    },
    async endTurn(how) {
      await say(how)
      if (how === 'end' && !hasRun) dialogue.cancel()
    },
    users: async () => parseUse((await ask('users', [])).toString()),
    poll: async () => parseUse(await say('poll')),
    renew: () => void input.write('renew\n'),
    async release() {
      const answer = say(`release ${dialogue.confirmInScript() ?? ''}`)
      input.end()
      const text = await answer.catch((error: unknown) => {
        dialogue.cancel()
        throw error
      })
      dialogue.cancel('confirmed')
      return parseUse(text)
    },
    cancel: () => dialogue.cancel(),
  }
}
