/**
 * One release onto a Swarm: a fresh look, a fresh plan, the records' intent, then networks, configs, secrets and services. Nothing is ever deleted here,
 * nothing that is not ours is changed, and every refusal comes before the first change (prune 2.3, 2.4).
 */
import { adopts, needsApproval } from '../../model/prune/adoption.ts'
import type { ReleaseUid } from '../../model/prune/record-names.ts'
import { withRepairs, type Repairs } from '../../model/prune/repair.ts'
import type { ReleaseObjects } from '../../model/prune/swarm/types.ts'
import { deployRecorded } from '../records/deploy.ts'
import { confirmSwarm, type RecordsContext, type WriteFailure } from '../records/write.ts'
import { plannedClaims } from './claims.ts'
import { createImages, type Images } from './images.ts'
import type { Logins } from '../../lib/docker/logins.ts'
import { observe, presentIn, recordsIn } from './observe.ts'
import { goneClaims, isRecorded, situationOf, type Situation } from './situation.ts'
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
  /** What to do when the Swarm differs from a declaration that is already recorded. `repair` converges and also redeploys broken services. */
  drift: 'repair' | 'converge' | 'leave'
  /** Registry credentials. If absent, no registry is consulted and tags are not resolved. */
  logins?: Logins | undefined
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

/**
 * Only a manual apply overrides a rollback or retries a pull. A pull is retried only if the image now resolves, because every update
 * overwrites the spec that a rollback would restore.
 */
const chooseRepairs = async ({ repairs }: Situation, { drift, objects }: ApplyInput, images: Images): Promise<Repairs> => {
  const chosen = new Map([...repairs].filter(([, repair]) => drift === 'repair' || repair === 'reference'))
  for (const { Name: name, TaskTemplate: task } of objects.services)
    if (chosen.get(name) === 'pull' && (await images.pin(task.ContainerSpec.Image)) === null) chosen.delete(name)
  return chosen
}

/** Must not run concurrently for one release on one Swarm. Checks `context.stands()` before every write. */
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
  if (input.approved === null && adopts(situation.diff)) return { kind: 'refused', why: [needsApproval] }
  const notes: string[] = []
  const images = createImages(context, input.logins, notes)
  const repairs = await chooseRepairs(situation, input, images)
  const plan = withRepairs(situation.diff, repairs)
  const told: ReleaseNotes = {
    wrote: [],
    rolledBack: plan.entries.filter((one) => one.action === 'rolled-back').map((one) => one.name),
    notes,
  }
  // Drift is left alone unless requested; then only the records are completed.
  const recorded = isRecorded(situation)
  const writing = recorded === 'no' || input.drift !== 'leave'
  const written = new Set(plan.entries.filter((one) => writing && one.kind === 'service' && isWriting(one)).map((one) => one.name))
  const needLogin = input.objects.services.filter(
    ({ Name: name }) => written.has(name) || (input.drift === 'repair' && situation.repairs.has(name)),
  )
  const problems = await images.problems(needLogin.map((one) => one.TaskTemplate.ContainerSpec.Image))
  if (problems.length > 0) return { kind: 'refused', why: problems }
  const again = recorded === 'without-ids' || (writing && plan.entries.some(isWriting))
  let lost = false
  const deployed = await deployRecorded(context, {
    application: input.application,
    release: input.objects.release,
    manifest: situation.manifest,
    wave: input.wave,
    ...(input.commit === undefined ? {} : { commit: input.commit }),
    records: read.records,
    claims: (uid) => plannedClaims(situation.objects, uid),
    present: presentIn(situation.observed),
    historyMax: input.historyMax,
    ...(writing && { gone: goneClaims(situation) }),
    ...(again && { again: true }),
    apply: async ({ uid }) => {
      const applied = await writeObjects({
        context,
        uid,
        situation: { ...situation, plan, repairs },
        images,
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
