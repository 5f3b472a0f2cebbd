/** Decides what a sync does with the files that a running command may be producing. */
import { compareFile, type Hash } from './compare.ts'
import type { SyncSteps } from './sync.ts'

/** A running command of the syncing checkout whose files are fetched later. */
export interface Producer {
  kind: 'detached' | 'download'
  /** Its job or program. */
  name: string
  /** A change time in the box, which sorts as text. Empty if it is unknown, so that every change is later. */
  beganAt: string
}

/** The commands that may have changed a file. @param changedAt undefined for a deleted file, whose time is unknown */
export const producersOf = (producers: readonly Producer[], changedAt: string | undefined): Producer[] =>
  producers.filter(({ beganAt }) => changedAt === undefined || changedAt >= beganAt)

/**
 * - `accept`: both sides are equal. The file is recorded as sent, but not replaced, because the command may have it open.
 * - `sync`: the box still has the content that was sent, so the checkout's change destroys nothing.
 */
export type ProducedAction = 'accept' | 'sync' | 'leave' | 'conflict'

const actions = { equal: 'accept', local: 'sync', box: 'leave', both: 'conflict' } as const

/** @param place `ignored`: the checkout has the file, but no longer sends it */
export const decideProduced = (hashes: { sent: Hash; box: Hash; local: Hash }, place: 'tree' | 'ignored'): ProducedAction =>
  place === 'ignored' ? 'leave' : actions[compareFile(hashes)]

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
