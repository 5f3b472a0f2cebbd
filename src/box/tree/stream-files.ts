/** Copies and hashes files of a box without holding one in memory. */
import { join } from 'node:path'
import type { EntryData } from 'tar'
import { messageOf } from '../../client/errors.ts'
import { makeFolder } from '../../lib/make-folder.ts'
import { type Stamp, stampOf } from '../../model/repo/job-files.ts'
import { isLink, isRegular, modeOf, type Signature } from '../../model/repo/sync.ts'
import { type Shell, startScript } from '../script.ts'
import { hashStream } from '../transfer/archive.ts'
import { chooseCompression } from '../transfer/compression.ts'
import { packOnBox } from '../transfer/download-steps.ts'
import { relativePath } from '../transfer/paths.ts'
import { moveIntoPlace, nameChecker, withStage } from '../transfer/stage.ts'
import { type Unpacked, unpackInto } from '../transfer/unpack.ts'
import { readLatest } from './read-box.ts'
import { writerInto } from './save-files.ts'
import type { Turn } from './turn.ts'

/** @returns undefined if the regular file cannot be read */
export const hashInBox = async (shell: Shell, path: string, signature: Signature): Promise<string | undefined> => {
  let hash: string | undefined
  const read = async (content: AsyncIterable<Buffer>): Promise<void> => {
    hash = await hashStream(modeOf(signature), content)
  }
  const reading = startScript(shell, 'cat "$1"', [`./${path}`]).finish({ read })
  return reading.then(
    () => hash,
    () => undefined,
  )
}

export interface Streamed {
  /** Of the files that have a copy. A link has none. */
  stamps: Map<string, Stamp>
  copied: string[]
  /** The others, each with the cause. */
  missing: Map<string, string>
}

const receive = async (
  { shell, session }: Turn,
  paths: ReadonlySet<string>,
  folder: string,
): Promise<{ stamps: Map<string, Stamp>; problem: string | null }> => {
  const stamps = new Map<string, Stamp>()
  const checkName = nameChecker(folder)
  const unpack = async (stage: string, input: AsyncIterable<Uint8Array>): Promise<void> => {
    const arrived = new Map<string, Stamp>()
    const choose = ({ path: name, type, linkpath = '', size, mtime }: EntryData): Unpacked | null => {
      const path = relativePath(name) ?? ''
      const target = relativePath(linkpath) ?? ''
      const stamp = type === 'File' ? stampOf(size, Number(mtime)) : arrived.get(target)
      if (!paths.has(path) || stamp === undefined || (type !== 'File' && type !== 'Link')) return null
      checkName(path)
      arrived.set(path, stamp)
      return type === 'File' ? { kind: 'file', path } : { kind: 'hard-link', path, target }
    }
    await unpackInto(stage, input, choose)
    moveIntoPlace(stage, folder, { files: new Set(arrived.keys()), folders: new Set() })
    for (const [path, stamp] of arrived) stamps.set(path, stamp)
  }
  const compression = chooseCompression(shell, (await session.facts).compressors)
  try {
    makeFolder(folder)
    await packOnBox(shell, [...paths], { compression, links: 'list' }, (input) => withStage(folder, (stage) => unpack(stage, input)))
    return { stamps, problem: null }
  } catch (error) {
    shell.signal.throwIfAborted()
    return { stamps, problem: messageOf(error) }
  }
}

const mostTries = 4

/**
 * Saves files and links in the layout of `writerInto`.
 * @param ifChanging `as-is` accepts a file that changes or vanishes meanwhile, as a server's log does
 */
export const streamFiles = async (
  turn: Turn,
  files: ReadonlyMap<string, Signature>,
  folder: string,
  ifChanging: 'retry' | 'as-is',
): Promise<Streamed> => {
  const stamps = new Map<string, Stamp>()
  const missing = new Map<string, string>()
  const pending = new Map([...files].filter(([, signature]) => isRegular(signature)))
  for (let tries = 0; tries < mostTries && pending.size > 0; tries += 1) {
    const received = await receive(turn, new Set(pending.keys()), join(folder, 'changed'))
    const latest = new Map<string, Signature | null>()
    await turn.session.list([...pending.keys()], new Map(), latest)
    for (const [path, before] of pending) {
      const stamp = received.stamps.get(path)
      const after = latest.get(path)
      const isCopied = stamp !== undefined && (ifChanging === 'as-is' || after === before)
      // A name that is not UTF-8 cannot be sent back to the box, and so only seems to have vanished.
      const hasVanished = ifChanging === 'as-is' && !after && !path.includes('\uFFFD')
      if (isCopied) stamps.set(path, stamp)
      if (isCopied || hasVanished) {
        pending.delete(path)
        missing.delete(path)
        continue
      }
      pending.set(path, after ?? before)
      missing.set(path, received.problem ?? (after ? 'it changed while it was read' : 'it was not found again under that name'))
    }
  }
  const links = new Map([...files].filter(([, signature]) => isLink(signature)))
  const { hashes, unread, problem } = await readLatest(turn.session, links, writerInto(folder))
  for (const path of unread) missing.set(path, problem ?? 'it could not be read')
  return { stamps, copied: [...stamps.keys(), ...hashes.keys()], missing }
}
