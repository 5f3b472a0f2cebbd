/** Records what a sweep sees of orphans for the keep rule and the backstop's loop: their machine, whether it runs, and saved labels. */
import { eachBounded } from '../../lib/bounded.ts'
import type { AttemptId, ScopeId } from '../../model/ids.ts'
import { keptLookMs, nextLookAt, keepsMachine, reviewMs } from '../../model/keeping/backstop.ts'
import { hasSavedLabel } from '../../model/keeping/explicit-label.ts'
import { nextPowerHistory, type Power, type PowerHistory } from '../../model/keeping/record.ts'
import { isSameMember } from '../../model/removal/identity.ts'
import type { AttemptEvidence } from '../../model/sweep/evidence.ts'
import type { ObservedResource } from '../../model/sweep/observed-resource.ts'
import { isVerifiedManaged } from '../../model/sweep/verdict-case.ts'
import { signsOfGroup, type SignBasis } from '../../model/sweep/verdict-protection.ts'
import type { ResourceIdentity } from '../../providers/contract.ts'
import { recordMembers, updateAttempt } from '../../store/attempts.ts'
import type { Tx } from '../../store/store.ts'
import { startReview, watchWithin, watchUnlessKept } from '../../store/watch.ts'
import { callProvider, noOutcome } from '../backends/call.ts'
import type { Classified } from './classify.ts'
import type { SweepWork } from './load.ts'

const atOnce = 8

const attemptOf = ({ group, evidence }: Classified): AttemptEvidence | undefined =>
  evidence?.attempts.find((one) => one.token === group.token)

const isOrphanedMachine = ({ group, verdict }: Classified): boolean =>
  group.owner !== null && (verdict.kind === 'orphan' || verdict.kind === 'protected' || verdict.reason === 'inFlight.removal-open')

const readPower = async ({ provider, config }: SweepWork, { group }: Classified, signal: AbortSignal): Promise<Power | undefined> => {
  if (group.owner === null) return undefined
  const identity = listedIdentity(group.owner)
  const read = await callProvider(provider, `reading ${identity.nativeId}`, { signal, ifThrottled: 'defer', failed: noOutcome }, (call) =>
    provider.read(identity, config, call),
  )
  return read?.kind === 'present' ? read.found.power : undefined
}

/** Adds the power state where a listing does not show it. If that read fails, the removal's own read still sees a restart. */
export const withPower = async (work: SweepWork, classified: Classified[], signal: AbortSignal): Promise<Classified[]> => {
  if (!work.provider.powerNeedsRead) return classified
  return eachBounded(classified, atOnce, async (one) => {
    const power = isOrphanedMachine(one) ? await readPower(work, one, signal) : undefined
    return power === undefined ? one : { ...one, power }
  })
}

export const powerHistoryOf = (one: Classified): PowerHistory =>
  nextPowerHistory(attemptOf(one)?.keeping?.power ?? null, one.power ?? one.group.owner?.power)

export const listedIdentity = ({ resource }: ObservedResource): ResourceIdentity => ({
  facts: {},
  ...resource,
  scope: resource.scope as ScopeId,
})

const isKept = ({ group, evidence, verdict }: Classified, basis: SignBasis): boolean =>
  verdict.facts.some(({ source }) => source === 'hold') || keepsMachine(signsOfGroup(group, evidence, basis))

/** A create whose response was lost recorded no members. Without a record, a disk that survives its machine would pass for a leftover. */
const recordCascades = (tx: Tx, { group }: Classified, { id, keeping }: AttemptEvidence, { topology }: SignBasis): Promise<void> => {
  const kinds = keeping?.requested?.cascadeKinds ?? topology?.cascadeKinds ?? []
  const recorded = keeping?.companions.filter(({ cascade }) => cascade) ?? []
  const added = group.members.filter(
    ({ resource }) => kinds.includes(resource.kind) && !recorded.some((one) => isSameMember(one.resource, resource)),
  )
  return recordMembers(tx, id as AttemptId, added.map(listedIdentity), { cascade: true })
}

const recordMachine = async (tx: Tx, one: Classified, attempt: AttemptEvidence, basis: SignBasis): Promise<void> => {
  const { owner } = one.group
  const id = attempt.id as AttemptId
  const power = powerHistoryOf(one)
  if (owner !== null && !attempt.isOrphaned && isVerifiedManaged(one.verdict)) {
    // A hold may have moved the backstop far ahead, and its end must be noticed.
    const watchAt = owner.backstopAt === undefined ? {} : { watch_at: Math.min(nextLookAt(owner.backstopAt, tx.now), tx.now + keptLookMs) }
    await updateAttempt(tx, id, { orphan: JSON.stringify(listedIdentity(owner)), ...watchAt })
    await recordCascades(tx, one, attempt, basis)
  }
  if (power !== (attempt.keeping?.power ?? null)) await updateAttempt(tx, id, { power })
  // The loop reads a machine only near its deadline, unless it is told that something keeps it.
  const hasSign = power === 'restarted' || (one.verdict.kind === 'protected' && isKept(one, basis))
  if (hasSign) await watchUnlessKept(tx, id)
  if (hasSign || power !== null) await watchWithin(tx, id, keptLookMs)
}

/** Once the label has been seen, removing it lifts the sign. */
const recordLabels = async (tx: Tx, { group, verdict }: Classified, attempt: AttemptEvidence): Promise<void> => {
  if (verdict.reason !== 'protected.saved') return
  const recorded = attempt.keeping?.companions.filter(({ labelledAt }) => labelledAt !== undefined) ?? []
  const labelled = group.members.filter(
    ({ labels, resource }) => hasSavedLabel(labels) && !recorded.some((one) => isSameMember(one.resource, resource)),
  )
  await recordMembers(tx, attempt.id as AttemptId, labelled.map(listedIdentity), { cascade: true, isSaved: true, labelledAt: tx.now })
}

export const recordSightings = async (
  tx: Tx,
  { provider, config, settings }: SweepWork,
  classified: readonly Classified[],
): Promise<void> => {
  const givesTime = settings.mode.value === 'approve' && provider.backstop === 'destroys' && provider.rearm !== undefined
  const basis = { ownerKind: provider.ownerKind, topology: provider.topology?.(config), now: tx.now }
  for (const one of classified) {
    const attempt = attemptOf(one)
    if (attempt && isOrphanedMachine(one)) await recordMachine(tx, one, attempt, basis)
    else if (attempt) await recordLabels(tx, one, attempt)
    if (attempt && givesTime && one.verdict.kind === 'orphan' && one.group.owner !== null) await startReview(tx, attempt.id, reviewMs)
  }
}
