/** Reads by id the resources that the ledger expects but a listing did not show. Only such a read turns "not listed" into "absent". */
import { eachBounded } from '../../lib/bounded.ts'
import { readsNeeded } from '../../model/sweep/inventory.ts'
import type { ExactRead } from '../../model/sweep/missing.ts'
import type { ScopeId } from '../../model/ids.ts'
import type { ResourceIdentity } from '../../providers/contract.ts'
import { callProvider, unknownOutcome } from '../backends/call.ts'
import type { Expected, Unseen } from './expected.ts'
import type { SweepWork } from './load.ts'

const atOnce = 8
const mostReads = 2000
/** The time limit for all reads. Those finished by then count. */
const budgetMs = 120_000

export type ExactReads = ReadonlyMap<string, Exclude<ExactRead, null>>

export const identityOf = (unseen: Unseen): ResourceIdentity => ({
  scope: unseen.scope as ScopeId,
  location: unseen.location,
  kind: unseen.kind,
  nativeId: unseen.nativeId,
  immutableId: unseen.immutableId,
  facts: unseen.facts,
})

export const readExactly = async (work: SweepWork, unseen: Unseen, signal: AbortSignal): Promise<Exclude<ExactRead, null>> => {
  const identity = identityOf(unseen)
  const read = await callProvider(work.provider, 'a lookup by id', { signal, ifThrottled: 'fail', failed: unknownOutcome }, (call) =>
    work.provider.read(identity, work.config, call),
  )
  return read.kind
}

/**
 * When so much is missing that the inventory sanity check would fail, reads the resources one by one. Each verified absence explains one of
 * them. Stops as soon as the check can pass, or can no longer pass.
 * @returns the results by instance id; empty if the counts are already plausible
 */
export const explainUnseen = async (work: SweepWork, expected: Expected, signal: AbortSignal): Promise<ExactReads> => {
  const reads = new Map<string, Exclude<ExactRead, null>>()
  const needed = readsNeeded(expected)
  const asked = expected.unseen.slice(0, mostReads)
  const end = performance.now() + budgetMs
  let absent = 0
  let unexplained = 0
  await eachBounded(asked, atOnce, async (unseen) => {
    const isDecided = absent >= needed || asked.length - unexplained < needed
    if (isDecided || performance.now() >= end || signal.aborted) return
    const read = await readExactly(work, unseen, signal)
    reads.set(unseen.instance.id, read)
    if (read === 'absent') absent++
    else unexplained++
  })
  return reads
}
