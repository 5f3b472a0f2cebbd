/**
 * A hold or freeze reaches a direct cloud machine or pod as a floor under its label `expires_at`, which its guard and every cleanup obey.
 * It never sets `keep`, because a heartbeat would copy that into the ledger.
 */
import { labelTime } from '../labels/index.ts'

/** The last second of 9999, in ms. Its label has the 12 digits that the guard allows. */
export const endlessMs = 253_402_300_799_000
const afterHoldMs = 3_600_000

/** Kept among the labels of a claim, because a lifted freeze leaves no row. */
export interface FloorNotes {
  /** In ms. It is stored before the label is written, so that a crash cannot leave a raised label without a record. */
  floorAt?: string
  floorState?: 'pending' | 'written'
  /** The ids of holds on members that only the provider links to the machine, separated by commas. */
  floorHolds?: string
}

/** In ms; 0 if the machine was never held. */
export const floorOf = ({ floorAt }: FloorNotes): number => Number(floorAt ?? 0)

export interface FloorFacts {
  /** The end of the last active hold, in ms: `Infinity` for an endless hold or a freeze, and null without any. */
  heldUntil: number | null
  floorAt: number
  /** `stop` has asked for its deletion. */
  isStopped: boolean
  nowMs: number
}

export const decideFloor = ({ heldUntil, floorAt, isStopped, nowMs }: FloorFacts): number => {
  if (heldUntil !== null) return Math.min(heldUntil + afterHoldMs, endlessMs)
  if (floorAt <= nowMs) return floorAt
  return isStopped ? 0 : Math.min(floorAt, nowMs + afterHoldMs)
}

export const withFloor = <Labels extends { expires_at: string }>(labels: Labels, floorAt: number): Labels =>
  floorAt > Number(labels.expires_at) * 1000 ? { ...labels, expires_at: labelTime(floorAt) } : labels

export const isHeldEndlessly = (labels: Readonly<Record<string, string>> | null | undefined): boolean =>
  labels?.['expires_at'] === labelTime(endlessMs)

/** A lifted hold of this data folder leaves the same label until its new floor is written. */
export const isHeldElsewhere = (labels: Readonly<Record<string, string>> | null | undefined, notes: FloorNotes): boolean =>
  isHeldEndlessly(labels) && floorOf(notes) < endlessMs && notes.floorState !== 'pending'

/** Why a machine does not have the deadline that its holds ask for. */
export type FloorProblem = { leaseID: string; why: string } & (
  | { kind: 'ended' }
  /** `unwritten`: the label keeps the old deadline `at`. `limited`: the provider destroys the machine at `at` anyway. */
  | { kind: 'unwritten' | 'limited'; at: number }
)

export const unwrittenText = ({ leaseID, why }: FloorProblem): string =>
  `the deadline of ${leaseID} could not be moved: ${why}. Each later command from this data folder retries`

export const endlessHoldText = (leaseID: string): string =>
  `${leaseID} is under a hold or freeze without an end, so its machine is billed without limit. Only this data folder can lift that: see "leasehold hold list" and "leasehold freeze --list"`
