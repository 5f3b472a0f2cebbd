/** Decides from exact reads whether the machine of an active lease is gone. A stopped machine is present. */

export const defaultLeaseCheckSeconds = 120

/** `not-found` and `terminated` must come from a verified account. `ended`: it exists, but can neither run nor give up its files. */
export type MachineRead = 'present' | 'ended' | 'terminated' | 'not-found' | 'unknown'

export interface CheckFacts {
  /** When the read was sent, in ms. */
  askedAt: number
  /** A not-found before this time proves nothing: the machine may be too new to be visible. */
  countsFrom: number
  /** When the first of the current run of not-founds was recorded. */
  notFoundSince: number | null
  visibilitySeconds: number
}

/** The time between the two not-founds that fail a lease. */
export const confirmAfterMs = (visibilitySeconds: number): number => Math.max(1_000, visibilitySeconds * 1000)

/** `suspect`: not found, and not confirmed yet. `unchanged`: the read proves nothing either way. */
export const decideCheck = (read: MachineRead, facts: CheckFacts): 'present' | 'suspect' | 'lost' | 'ended' | 'unchanged' => {
  if (read === 'present' || read === 'ended') return read
  if (read === 'terminated') return 'lost'
  if (read === 'unknown' || facts.askedAt < facts.countsFrom) return 'unchanged'
  const { notFoundSince, askedAt, visibilitySeconds } = facts
  return notFoundSince !== null && askedAt - notFoundSince >= confirmAfterMs(visibilitySeconds) ? 'lost' : 'suspect'
}
