/**
 * Applies one release to a Swarm: a fresh read, a fresh plan, the intent record, then networks, configs, secrets and services. It never
 * deletes and never changes an unmanaged object, and every refusal comes before the first change.
 */
import { adopts, needsApproval } from '../model/adoption.ts'
import { isWriting } from '../model/diff/plan.ts'
import type { OldVolumes } from '../model/diff/volumes.ts'
import type { JsonMap } from '../../lib/yaml/document.ts'
import type { ReleaseUid } from '../../model/swarm/record-names.ts'
import { retriesPull, withRepairs, type Repairs } from '../model/repair.ts'
import type { DroppedServices } from '../model/objects/dropped.ts'
import { portRefusals, servicesToWrite } from '../model/objects/published-ports.ts'
import type { ReleaseObjects } from '../model/objects/types.ts'
import { checkWriters, type WriterScope } from '../loop/writers.ts'
import { deployRecorded } from '../records/deploy.ts'
import { confirmSwarm, type RecordsContext, type WriteFailure } from '../records/write.ts'
import { createPlacer, type Binder } from './bind.ts'
import { plannedClaims } from './claims.ts'
import { createImages, type Images, type PinnedImage } from './images.ts'
import type { Logins } from '../../lib/docker/logins.ts'
import { observe, presentIn, recordsIn, unlistedTasksText } from './observe.ts'
import { goneClaims, isRecorded, situationOf, type Situation } from './situation.ts'
import { whyRefused } from './why-refused.ts'
import { writeObjects, type ReleaseNotes } from './write-objects.ts'

export interface ApplyInput {
  application: string
  /** The git commit that it was rendered from. */
  commit?: string
  /** The wave that it is deployed in. Prune uses the reverse order. */
  wave?: number | undefined
  /** Rendered without ownership labels (`stamp: null`). They are added here, once the release has its uid. */
  objects: ReleaseObjects
  oldVolumes?: OldVolumes | undefined
  /** Missing: services keep their bindings, and get no new ones. */
  binder?: Binder | undefined
  /** What the application and its neighbours declare. Missing: only this release. */
  writerScope?: WriterScope
  /** How many revisions to keep; 0 keeps all. */
  historyMax: number
  /** What to do when the Swarm differs from a declaration that is already recorded. `repair` converges and also redeploys broken services. */
  drift: 'repair' | 'converge' | 'leave'
  /** Registry credentials. If absent, no registry is consulted and tags are not resolved. */
  logins?: Logins | undefined
  /** The images that this sync has already resolved, each with its digest. */
  pinned?: Map<string, PinnedImage> | undefined
  /** The services to update because their tag resolves to another digest. */
  pull?: readonly string[]
  /** Those that yield their ports to a successor. */
  dropped?: DroppedServices
  /** Applies only the plan with this hash. Null applies whatever the fresh plan is. */
  approved: string | null
}

export type ReleaseOutcome =
  | ({ kind: 'deployed'; uid: ReleaseUid; revision: number; trimmed: readonly number[]; warning: string | null } & ReleaseNotes)
  | ({ kind: 'unchanged'; uid: ReleaseUid; revision: number } & ReleaseNotes)
  /** Nothing was written. Each reason is one sentence. */
  | { kind: 'refused'; why: readonly string[] }
  /** The fresh plan is not the one that was approved: nothing was written. */
  | { kind: 'changed'; hash: string }
  /** The intent is recorded, and the next run resumes from it. */
  | ({ kind: 'failed'; uid: ReleaseUid; revision: number; error: string } & ReleaseNotes)
  /** `lost`: the controller lease or a race was lost. `unknown`: there was no response. The next run resumes whatever was started. */
  | Exclude<WriteFailure, { kind: 'refused' }>

const leaseLost = { kind: 'lost', why: 'the controller lease on the Swarm was lost' } as const

/** Only a manual apply overrides a rollback or retries a pull. */
const chooseRepairs = async (
  situation: Situation,
  { drift, objects, pull = [] }: ApplyInput,
  images: Images,
): Promise<{ repairs: Repairs; stalled: string[] }> => {
  const repairs = new Map([...situation.repairs].filter(([, { cause }]) => drift === 'repair' || cause === 'reference'))
  const stalled: string[] = []
  for (const { Name: name, TaskTemplate: task } of objects.services) {
    if (pull.includes(name)) {
      repairs.set(name, { cause: 'pull' })
      continue
    }
    const repair = repairs.get(name)
    if (repair?.cause !== 'pull') continue
    const keeps = repair.keeps !== undefined && (await images.exists(repair.keeps)) ? repair.keeps : undefined
    if (retriesPull(repair, keeps ?? (await images.pin(task.ContainerSpec.Image)))) {
      repairs.set(name, { ...repair, keeps })
      continue
    }
    repairs.delete(name)
    if (repair.stalled && !situation.stalled.has(name)) stalled.push(`service ${name}: ${repair.stalled.why}`)
  }
  return { repairs, stalled }
}

/** Must not run concurrently for one release on one Swarm. Checks `context.stands()` before every write. */
export const applyRelease = async (context: RecordsContext, input: ApplyInput): Promise<ReleaseOutcome> => {
  if (!context.ownsLease()) return leaseLost
  const observation = await observe(context.swarm, context.signal)
  const read = recordsIn(observation, context.clusterId, context.trustedKeys)
  if (read.kind === 'unknown') return read
  if (!observation.tasks.ok) return { kind: 'unknown', error: unlistedTasksText(observation.tasks) }
  const confirmed = await confirmSwarm(context)
  if (confirmed.kind !== 'done') return confirmed
  const { clusterId, controllerId, signer } = context
  const { application, objects, oldVolumes, dropped = new Map() } = input
  const asked = { clusterId, controllerId, signer, application, objects, oldVolumes, records: read.records }
  const situation = situationOf(observation, asked)
  if (input.approved !== null && input.approved !== situation.hash) return { kind: 'changed', hash: situation.hash }
  const writes = [servicesToWrite(situation.objects, situation.plan)]
  const scope = input.writerScope ?? { controllerId, own: [objects], others: [] }
  const writers = checkWriters(situation.objects, situation.plan, { ...scope, observation, records: read.records.releases })
  const conflicts = [...portRefusals({ writes, swarm: observation.objects, dropped }).flat(), ...writers.refusals]
  const why = [...whyRefused(situation, asked), ...conflicts.map(({ text }) => text), ...writers.waits]
  if (why.length > 0) return { kind: 'refused', why }
  if (input.approved === null && adopts(situation.diff)) return { kind: 'refused', why: [needsApproval] }
  const notes: string[] = []
  const images = createImages(context, input.logins, notes, input.pinned)
  const { repairs, stalled } = await chooseRepairs(situation, input, images)
  const plan = withRepairs(situation.diff, repairs)
  const report: ReleaseNotes = {
    wrote: [],
    rolledBack: plan.entries.filter((one) => one.action === 'rolled-back').map((one) => one.name),
    stalled,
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
        dropped,
        placer: createPlacer(context, observation, objects.services as unknown as JsonMap[], input.binder),
        writing,
        exactly: input.approved !== null,
        report,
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
      return { ...deployed, ...report }
    case 'refused':
      return { kind: 'refused', why: [deployed.why].flat() }
    case 'lost':
    case 'unknown':
      return deployed
  }
}
