/** Decides what a sync does with the files that a running command may be producing. */
import { compareFile, type Hash } from './compare.ts'
import type { SyncSteps } from './sync.ts'

/** What a detached command is for. Only `watch`, or `server` in the library, makes it a server. */
export interface Purpose {
  role: 'job' | 'server'
  /** Paths and patterns below the working folder. */
  downloads: readonly string[]
  /** Where the command started, for advice. */
  subfolder?: string
}

/** A box's last detached command. It is `running` while its supervisor or a process of its session is. */
export interface LastJob {
  id: string
  /** Its job or program. */
  name: string
  state: 'running' | 'ended'
  /** Versions up to 0.6 did not record it. */
  purpose: Purpose | undefined
}

/** A running command of the syncing checkout whose files are fetched later. */
export interface Producer {
  /**
   * `download`, `watch`: an attached run with a download, without or with a watch. `follower`: a waiting `logs --download`.
   */
  kind: Purpose['role'] | 'download' | 'watch' | 'follower'
  /** Its job or program. */
  name: string
  /** A change time in the box, which sorts as text. Empty if it is unknown, so that every change is later. */
  beganAt: string
  /** Whether the file is among its downloads or, for a detached command, open for writing. */
  claims: (path: string) => boolean
}

/** Why a sync leaves a file. A `worker` is any process that has it open for writing. */
export interface Writer {
  kind: Producer['kind'] | 'worker'
  name: string
}

export const isDetached = ({ kind }: Writer): boolean => kind === 'job' || kind === 'server'

export interface ChangedFile {
  path: string
  /** Undefined for a deleted file, whose time is unknown. */
  changedAt: string | undefined
}

const mayHaveWritten = ({ kind, claims }: Producer, { path }: ChangedFile): boolean => kind === 'job' || kind === 'download' || claims(path)

/** The running commands that may have written a file that has changed in the box. */
export const producersOf = (producers: readonly Producer[], file: ChangedFile): Producer[] =>
  producers.filter((one) => (file.changedAt === undefined || file.changedAt >= one.beganAt) && mayHaveWritten(one, file))

/** Whether a sync skips a file for its producers. A job's other files stop the sync instead. */
export const isSkippedFor = (producers: readonly Producer[], path: string): boolean =>
  producers.some(({ kind, claims }) => kind !== 'job' || claims(path))

/**
 * - `accept`: both sides are equal. The file is recorded as sent, but not replaced, because the command may have it open.
 * - `sync`: the box still has the content that was sent, and nothing is writing it, so the checkout's change destroys nothing.
 */
export type ProducedAction = 'accept' | 'sync' | 'leave' | 'conflict'

const actions = { equal: 'accept', local: 'sync', box: 'leave', both: 'conflict' } as const

interface ProducedFile {
  sent: Hash
  box: Hash
  local: Hash
  /** A process has it open for writing, and would go on writing to a replaced file. */
  isOpen?: boolean
}

/** @param place `ignored`: the checkout has the file, but no longer sends it */
export const decideProduced = (file: ProducedFile, place: 'tree' | 'ignored'): ProducedAction => {
  if (place === 'ignored') return 'leave'
  const action = actions[compareFile(file)]
  return action === 'sync' && file.isOpen ? 'conflict' : action
}

export const stepsWithout = <Steps extends SyncSteps>(steps: Steps, paths: ReadonlySet<string>): Steps => {
  const others = (list: readonly string[]): string[] => list.filter((path) => !paths.has(path))
  return {
    ...steps,
    send: others(steps.send),
    remove: others(steps.remove),
    left: others(steps.left),
    timeGroups: steps.timeGroups.map(others).filter((group) => group.length > 0),
    replaced: new Map([...steps.replaced].filter(([path]) => !paths.has(path))),
  }
}
