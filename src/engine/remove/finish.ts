/** Finishes removals whose members are all verified gone. An accepted request is never enough to make an instance `terminated`. */
import { redact } from '../../lib/redact.ts'
import { isSameMember, memberNames, type Member } from '../../model/removal/identity.ts'
import { goneOf } from '../../model/removal/record.ts'
import type { FinishStep, Proof } from '../../model/removal/steps.ts'
import { attemptsOf, type AttemptRow } from '../../store/attempts.ts'
import { lockIn, updateEach } from '../../store/bulk.ts'
import { appendEvents } from '../../store/events.ts'
import { instancesByIds, terminateInstances } from '../../store/instances.ts'
import { updateLease, type LeaseRow } from '../../store/leases.ts'
import { closeGivenUp, markGone, markHidden } from '../../store/removal-writes.ts'
import { markGaveUp } from '../../store/removals.ts'
import type { Tx } from '../../store/store.ts'
import { event, reportContradictions } from '../record.ts'
import { recordProofs } from './audit.ts'
import { resolveGone } from './findings.ts'
import { hasLateMachine, passOnLateMachine } from './late-machine.ts'
import { about, expireLive, lockAll, type Pass } from './pass.ts'

export interface Finished {
  pass: Pass
  step: FinishStep
  /** The call's outcome is written in the same transaction. */
  acceptedNow?: boolean
}

interface Verified extends Finished {
  /** The proofs that the stored progress does not have yet. */
  proofs: Proof[]
  gone: Member[]
  /** For a removal that was never bound, the members whose absence was verified. */
  members: readonly Member[]
  progress: string[]
}

const verifiedOf = (item: Finished): Verified => {
  const { removal } = item.pass.facts
  const members = removal.members.length > 0 ? removal.members : item.step.proofs.map(({ identity }) => identity)
  const nameOf = memberNames(members)
  const proofs = item.step.proofs.filter(({ identity }) => !removal.progress.includes(nameOf(identity)))
  const added = proofs.map(({ identity }) => identity)
  return { ...item, proofs, members, gone: [...goneOf(item.pass.removal), ...added], progress: [...removal.progress, ...added.map(nameOf)] }
}

/** Ends the attempts, and each instance that has no other attempt with a possible resource. @returns the ids of those instances */
const endAttempts = async (tx: Tx, passes: readonly Pass[], attempts: readonly AttemptRow[]): Promise<Set<string>> => {
  const ids = new Set(passes.map(({ attempt }) => attempt.id))
  await lockIn(tx, 'attempts', [...ids])
  await updateEach(
    tx,
    'attempts',
    [
      ['id', 'text'],
      ['outcome', 'text'],
      ['ended_at', 'bigint'],
      ['orphan', 'text'],
      ['watch_at', 'bigint'],
    ],
    [...ids].map((id) => [id, 'absent', tx.now, null, null]),
  )
  await closeGivenUp(tx, [...ids])
  const ended = new Set<string>(passes.map(({ removal }) => removal.instance_id))
  for (const row of attempts) if (!ids.has(row.id) && row.outcome !== 'absent' && row.outcome !== 'abandoned') ended.delete(row.instance_id)
  // Between two attempts none is open, but the create continues and ends its instance itself.
  const ofLeftovers = passes.filter(({ removal }) => removal.cause === 'leftover').map(({ removal }) => removal.instance_id)
  for (const { id, state } of await instancesByIds(tx, ofLeftovers)) if (state === 'pending') ended.delete(id)
  const owners = new Map(passes.map(({ removal: { instance_id: id, ref } }) => [id, { id, ref }]))
  const terminated = [...owners.values()].filter(({ id }) => ended.has(id))
  await terminateInstances(tx, terminated)
  return ended
}

/**
 * @param locks of `lockAll`, if the caller has taken them
 * @returns a function that updates the metrics, to be called after the commit
 */
export const writeFinished = async (tx: Tx, items: readonly Finished[], locks?: Map<Pass, LeaseRow | undefined>): Promise<() => void> => {
  const locked =
    locks ??
    (await lockAll(
      tx,
      items.map(({ pass }) => pass),
    ))
  const verified = items
    .filter(({ pass }) => locked.has(pass))
    .map(verifiedOf)
    .filter(({ members, gone }) => members.every((member) => gone.some((one) => isSameMember(one, member))))
  const attempts = await attemptsOf(
    tx,
    verified.map(({ pass }) => pass.removal.instance_id),
  )
  const attemptById = new Map(attempts.map((row) => [row.id, row]))
  const [finished, ending, late]: [Verified[], Pass[], [Verified, AttemptRow][]] = [[], [], []]
  for (const one of verified) {
    const { pass } = one
    const attempt = attemptById.get(pass.attempt.id)
    if (!attempt || !(await hasLateMachine(tx, attempt, one.gone))) ending.push(pass)
    // An orphan beside a box that is still in use is simply gone, and says nothing about that box.
    else if (pass.facts.removal.kind !== 'orphan' || (await instancesByIds(tx, [attempt.instance_id]))[0]?.state === 'terminating') {
      late.push([one, attempt])
      continue
    }
    finished.push(one)
  }
  await markGone(
    tx,
    finished.map((one) => ({ ...one, row: one.pass.removal })),
  )
  for (const { pass, proofs } of finished) {
    const hidden = proofs.find(({ isHidden }) => isHidden)
    if (hidden) await markHidden(tx, pass.removal, redact(hidden.proof))
  }
  await recordProofs(
    tx,
    verified.flatMap(({ pass, proofs }) => proofs.map((proof) => [pass.removal, proof] as const)),
  )
  for (const [one, attempt] of late)
    await passOnLateMachine(tx, one.pass, locked.get(one.pass), attempt, { members: [one.step.proofs[0].identity], progress: one.progress })
  const ended = await endAttempts(tx, ending, attempts)
  const rows = finished.map(({ pass }) => pass.removal)
  // If only exhausted removals of an instance remain, sweeps take over.
  await markGaveUp(
    tx,
    rows.map((row) => row.instance_id).filter((id) => !ended.has(id)),
  )
  const expired = await expireLive(
    tx,
    finished.map(({ pass }) => [pass, locked.get(pass)]),
  )
  const settled = ending.flatMap((pass) => locked.get(pass) ?? []).filter((lease) => lease.may_exist)
  await updateEach(
    tx,
    'leases',
    [
      ['id', 'text'],
      ['may_exist', 'bigint'],
    ],
    settled.map((lease) => [lease.id, 0]),
  )
  // The retention of a vanished machine ends with its last resource.
  const retained = ending
    .filter(({ isRetained }) => isRetained)
    .flatMap((pass) => locked.get(pass) ?? [])
    .filter((lease) => lease.release_deletes === 0)
  for (const { id } of retained) await updateLease(tx, id, { release_deletes: 1, retain_until: null, due_at: null })
  const events = finished.map(({ pass, step: { proofs } }) =>
    event(
      tx,
      'removal.gone',
      { cloudId: proofs[0].identity.nativeId, proof: (proofs.at(-1) ?? proofs[0]).proof },
      about(pass, locked.get(pass)),
    ),
  )
  await appendEvents(tx, [...expired, ...events])
  for (const { pass, step } of finished)
    if (step.contradictions.length > 0)
      await reportContradictions(tx, { ...pass.removal, id: pass.removal.instance_id }, step.contradictions)
  await resolveGone(
    tx,
    finished.map(({ pass, step }) => ({ removal: pass.removal, step })),
  )
  return () => {
    for (const {
      pass: { context, removal },
    } of finished)
      context.meter.reclaimed(removal.provider, removal.cause, (tx.now - removal.opened_at) / 1000)
  }
}
