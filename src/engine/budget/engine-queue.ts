/**
 * Queues whole creates and removals for each Docker Engine. An Engine that gets all of them at once answers none in time. The two have
 * separate queues, and other calls, such as heartbeats, never wait here.
 */
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { makeFolder } from '../../lib/make-folder.ts'
import { sha256 } from '../../lib/sha256.ts'
import { createSlots, type Slots } from '../../lib/slots.ts'
import { tryFileLock } from '../../store/claim-lock.ts'

export const engineSlots = 8
/** The commands that have the slots may be suspended, so a caller finally continues without one. */
const longestWaitMs = 300_000

export interface Turn {
  /** Anything that the caller read before may be outdated. */
  hasWaited: boolean
  end(): void
}

/** Null if the signal aborts first. */
export type EngineQueue = (work: 'create' | 'remove', scope: string, signal: AbortSignal) => Promise<Turn | null>

/** The slots of all commands with this data folder are kernel locks, which a killed command frees. */
const takeSharedSlot = async (folder: string, name: string, signal: AbortSignal): Promise<Turn> => {
  makeFolder(folder, 0o700)
  const deadline = performance.now() + longestWaitMs
  for (let hasWaited = false; performance.now() < deadline; hasWaited = true) {
    for (let slot = 0; slot < engineSlots; slot += 1) {
      const end = await tryFileLock(join(folder, `${name}-${slot}.lock`))
      if (end !== null) return { hasWaited, end }
    }
    await sleep(200 + Math.random() * 600, undefined, { signal })
  }
  return { hasWaited: true, end() {} }
}

/** @param folder shares the queues with other processes */
export const createEngineQueue = (folder?: string): EngineQueue => {
  const queues = new Map<string, Slots>()
  return async (work, scope, signal) => {
    const name = `${work}-${sha256(scope).slice(0, 12)}`
    const slots = queues.get(name) ?? createSlots(engineSlots)
    queues.set(name, slots)
    const hasWaited = slots.isFull()
    const free = await slots.take(signal).catch(() => null)
    if (free === null) return null
    if (folder === undefined) return { hasWaited, end: free }
    try {
      const shared = await takeSharedSlot(folder, name, signal)
      const end = (): void => {
        shared.end()
        free()
      }
      return { hasWaited: hasWaited || shared.hasWaited, end }
    } catch (error) {
      free()
      if (signal.aborted) return null
      throw error
    }
  }
}
