/**
 * One release onto a Swarm: a fresh look, a fresh plan, the records' intent, then networks, configs, secrets and services. Nothing is ever deleted here,
 * nothing that is not ours is changed, and every refusal comes before the first change (prune 2.3, 2.4).
 */
import type { ReleaseUid } from '../../model/prune/record-names.ts'
import type { ReleaseObjects } from '../../model/prune/swarm/types.ts'
import { deployRecorded } from '../records/deploy.ts'
import { confirmSwarm, type RecordsContext, type WriteFailure } from '../records/write.ts'
import { plannedClaims } from './claims.ts'
import { observe, presentIn, recordsIn } from './observe.ts'
import { goneClaims, isRecorded, situationOf } from './situation.ts'
import { whyRefused } from './why-refused.ts'
import { isWriting, writeObjects, type ReleaseNotes } from './write-objects.ts'

export interface ApplyInput {
  application: string
  /** Of git, that it was rendered from. */
  commit?: string
  /** The wave that it is deployed in: prune goes the other way (prune R43). */
  wave?: number | undefined
  /** Rendered without a stamp (`stamp: null`): it is put on here, once the release has its uid. */
  objects: ReleaseObjects
  /** Revisions kept; 0: all. */
  historyMax: number
  /** What to do where the declared is on record already and the Swarm has something else: put it right, or leave it. */
  drift: 'converge' | 'leave'
  /** Only exactly this plan, by its hash; null: whatever the fresh plan says. */
  approved: string | null
}

export type ReleaseOutcome =
  | ({ kind: 'deployed'; uid: ReleaseUid; revision: number; trimmed: readonly number[]; warning: string | null } & ReleaseNotes)
  | ({ kind: 'unchanged'; uid: ReleaseUid; revision: number } & ReleaseNotes)
  /** Nothing was written. Each a sentence. */
  | { kind: 'refused'; why: readonly string[] }
  /** The fresh plan is not the one that was approved: nothing was written. */
  | { kind: 'changed'; hash: string }
  /** The intent stands, and the next run goes on from it. */
  | ({ kind: 'failed'; uid: ReleaseUid; revision: number; error: string } & ReleaseNotes)
  /** `lost`: the lease or a race; `unknown`: no answer. What was begun, the next run goes on with. */
  | Exclude<WriteFailure, { kind: 'refused' }>

const leaseLost = { kind: 'lost', why: 'the controller lease on the Swarm was lost' } as const

/** One at a time per (Swarm, release). Asks `context.stands()` before every write. */
export const applyRelease = async (context: RecordsContext, input: ApplyInput): Promise<ReleaseOutcome> => {
  if (!context.stands()) return leaseLost
  const observation = await observe(context.swarm, context.signal)
  const read = recordsIn(observation, context.clusterId, context.own)
  if (read.kind === 'unknown') return read
  const confirmed = await confirmSwarm(context)
  if (confirmed.kind !== 'done') return confirmed
  const { clusterId, controllerId, signer } = context
  const asked = { clusterId, controllerId, signer, application: input.application, objects: input.objects, records: read.records }
  const situation = situationOf(observation, asked)
  if (input.approved !== null && input.approved !== situation.hash) return { kind: 'changed', hash: situation.hash }
  const why = whyRefused(situation, asked)
  if (why.length > 0) return { kind: 'refused', why }
  const { plan } = situation
  const told: ReleaseNotes = {
    wrote: [],
    rolledBack: plan.entries.filter((one) => one.action === 'rolled-back').map((one) => one.name),
    notes: [],
  }
  // What drifted is left unless it is asked for: then only the records are brought to their end.
  const recorded = isRecorded(situation)
  const writing = recorded === 'no' || input.drift === 'converge'
  const again = recorded === 'without-ids' || (writing && plan.entries.some(isWriting))
  let lost = false
  const deployed = await deployRecorded(context, {
    application: input.application,
    release: input.objects.release,
    manifest: situation.manifest,
    wave: input.wave,
    ...(input.commit === undefined ? {} : { commit: input.commit }),
    records: read.records,
    claims: (uid) => plannedClaims(input.objects, uid),
    present: presentIn(situation.observed),
    historyMax: input.historyMax,
    ...(writing && { gone: goneClaims(situation) }),
    ...(again && { again: true }),
    apply: async ({ uid }) => {
      const applied = await writeObjects({
        context,
        uid,
        situation,
        objects: input.objects,
        writing,
        exactly: input.approved !== null,
        told,
      })
      if (applied.kind !== 'lost') return applied
      lost = true
      return { kind: 'failed', error: leaseLost.why }
    },
  })
  if (lost) return leaseLost
  switch (deployed.kind) {
    case 'deployed':
    case 'unchanged':
    case 'failed':
      return { ...deployed, ...told }
    case 'refused':
      return { kind: 'refused', why: [deployed.why].flat() }
    case 'lost':
    case 'unknown':
      return deployed
  }
}
