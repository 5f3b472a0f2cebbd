/** A removal's audit records: the intent before each delete call (I7), the call's outcome, and the proof of each absence. */
import { uuidv7Hex } from '../../lib/ids.ts'
import { redact } from '../../lib/redact.ts'
import { blockedBy } from '../../model/removal/blocks.ts'
import { resourceKey } from '../../model/removal/identity.ts'
import type { DeleteStep, Proof } from '../../model/removal/steps.ts'
import type { RemoveOutcome } from '../../providers/contract.ts'
import { appendAudit, type NewAudit } from '../../store/audit.ts'
import { stillLocked } from '../../store/due.ts'
import { readObstacles } from '../../store/obstacles.ts'
import { markRemoving } from '../../store/removal-writes.ts'
import type { RemovalRow } from '../../store/removals.ts'
import type { Tx } from '../../store/store.ts'
import { resolveKept } from '../keeping/findings.ts'
import { systemActor } from '../record.ts'
import type { Pass } from './pass.ts'

const auditId = (tx: Tx): string => `au_${uuidv7Hex(tx.now)}`

const recordOf = (
  removal: RemovalRow,
  id: string,
  kind: NewAudit['kind'],
  body: NewAudit['body'],
  intentId: string | null = null,
): NewAudit => ({
  id,
  kind,
  intent_id: intentId,
  removal_id: removal.id,
  project: removal.project,
  scope: removal.scope,
  ref: removal.ref,
  actor: systemActor,
  body,
})

/** Corrupt evidence throws, so that no intent is written without it. */
const evidenceIn = ({ evidence }: RemovalRow): unknown => JSON.parse(evidence ?? 'null')

const intentOf = ({ removal, attempt, lock, facts }: Pass, { member, read: { found } }: DeleteStep): NewAudit['body'] => {
  const { members, progress } = facts.removal
  return {
    call: 'remove',
    cause: removal.cause,
    identity: member,
    read: {
      resource: found.resource,
      tags: found.tags,
      state: found.providerState,
      ...(found.ended === undefined ? {} : { ended: redact(found.ended) }),
      ...(found.version === undefined ? {} : { version: found.version }),
    },
    fence: lock.fence,
    attempt: attempt.id,
    lease: removal.lease_id,
    ...(members.length < 2 ? {} : { group: members.map(({ kind, nativeId, immutableId }) => ({ kind, nativeId, immutableId })), progress }),
    evidence: evidenceIn(removal),
  }
}

/** Only `written` allows the call. */
export type Intent = { kind: 'written'; id: string } | { kind: 'lost' } | { kind: 'blocked'; by: string }

/** Checks the blocks once more: the fresh read may have taken long, and a hold that was acknowledged before the intent wins. */
export const writeIntents = async (tx: Tx, items: readonly { pass: Pass; step: DeleteStep }[]): Promise<Intent[]> => {
  const locked = await stillLocked(
    tx,
    'removals',
    items.map(({ pass }) => pass.lock),
  )
  const { holds, frozenScopes } = await readObstacles(tx, tx.now)
  const intents = items.map(({ pass: { lock, removal, target }, step: { member } }): Intent => {
    if (!locked.has(lock.id)) return { kind: 'lost' }
    // A machine that a lookup found is not among the recorded names.
    const resourceKeys = [...target.resourceKeys, resourceKey(removal.provider, member.location, member.nativeId)]
    const by = blockedBy({ ...target, resourceKeys }, holds, frozenScopes)
    return by === null ? { kind: 'written', id: auditId(tx) } : { kind: 'blocked', by }
  })
  const written = items.flatMap((item, i) => (intents[i]?.kind === 'written' ? [{ ...item, id: intents[i].id }] : []))
  await markRemoving(
    tx,
    written.map(({ pass, step }) => [pass.removal, step.member]),
  )
  const resumed = written.filter(({ pass }) => pass.removal.kept_since !== null)
  await resolveKept(
    tx,
    resumed.map(({ pass }) => pass.removal.instance_id),
  )
  await appendAudit(
    tx,
    written.map(({ pass, step, id }) => recordOf(pass.removal, id, 'intent', intentOf(pass, step))),
  )
  return intents
}

export interface Outcome {
  pass: Pass
  intentId: string
  answer: RemoveOutcome
}

/** Needs no row lock: a worker that has lost it still records its call's result (I3). */
export const recordOutcomes = (tx: Tx, outcomes: readonly Outcome[]): Promise<void> =>
  appendAudit(
    tx,
    outcomes.map(({ pass, intentId, answer }) => {
      // An operation handle may be a signed URL.
      const { rate: _rate, operation: _operation, ...fields } = { operation: null, ...answer }
      const body = Object.entries(fields).map(([key, value]): [string, unknown] => [key, typeof value === 'string' ? redact(value) : value])
      return recordOf(pass.removal, auditId(tx), 'outcome', Object.fromEntries(body), intentId)
    }),
  )

/** A removal that made no call has no intent, so its proofs carry the evidence. */
export const recordProofs = (tx: Tx, proofs: readonly (readonly [RemovalRow, Proof])[]): Promise<void> =>
  appendAudit(
    tx,
    proofs.map(([removal, { identity, proof, isHidden }]) =>
      recordOf(removal, auditId(tx), 'proof', {
        absent: identity,
        proof: redact(proof),
        ...(isHidden && { hidden: true }),
        evidence: removal.started_at === null ? evidenceIn(removal) : null,
      }),
    ),
  )
