/** Finds the boxes under a new direct hold that another data folder can still delete. */
import { iso } from '../../lib/iso-time.ts'
import { type ForeignBox, foreignHoldText } from '../../model/direct/foreign-hold.ts'
import { isDirect } from '../../model/direct/labels.ts'
import { isLeaseId } from '../../model/ids.ts'
import { keepsFiles } from '../../model/lease/stopped.ts'
import { holdAmong } from '../../model/removal/blocks.ts'
import type { HoldView } from '../../model/wire/index.ts'
import type { Config } from '../../providers/contract.ts'
import { adoptedFrom } from '../../store/attempts.ts'
import { parseResourceName } from '../admin/blocks/hold-target.ts'
import { listAll } from '../backends/list-all.ts'
import { providerOf } from '../context.ts'
import { holdTargetOf } from '../keeping/deadline.ts'
import { placesOf } from './backends.ts'
import { findRecord, leaseOfRef, type LeaseRecord, loadRecord, unfinishedLeases } from './record.ts'
import type { DirectRuntime } from './runtime.ts'

/** Adding a hold is urgent, so a slow provider is not waited for. */
const listingMs = 15_000

const ofRecord = ({ context, claims }: DirectRuntime, { lease, attempt }: LeaseRecord): ForeignBox[] => {
  const hasDeadline = !keepsFiles(lease)
  const creator = adoptedFrom(attempt)
  const isAdopted = creator !== null && creator !== context.installation.installation_id
  // Only a claim lets the hold raise the deadline.
  if (hasDeadline && attempt.native_id !== null && claims.read(lease.id).kind === 'none')
    return [{ kind: 'unclaimed', leaseID: lease.id, provider: lease.provider }]
  if (!isAdopted) return []
  const { backstop, backstopReadsLabels = false } = providerOf(context, lease.provider)
  return [{ kind: 'adopted', leaseID: lease.id, hasDeadline, obeysLabel: backstopReadsLabels || backstop === 'none' }]
}

/** For a resource that is no recorded machine: another folder's machine, or a part of any box. */
const ofListing = async (runtime: DirectRuntime, name: string): Promise<ForeignBox[]> => {
  const { provider: providerName, location, nativeId } = parseResourceName(name)
  const provider = runtime.context.providers.get(providerName)
  if (provider === undefined) return []
  const unchecked: ForeignBox[] = []
  for (const place of await placesOf(runtime, providerName)) {
    const target = { backend: place.name, provider, config: JSON.parse(place.config) as Config, locations: [location] }
    const { seen, incomplete } = await listAll(target, listingMs)
    const held = seen.find(({ resource }) => resource.nativeId === nativeId)
    if (held === undefined && incomplete !== null) unchecked.push({ kind: 'unchecked', name, why: incomplete })
    if (held === undefined) continue
    const owner = seen.find(({ resource }) => resource.kind === provider.ownerKind && held.attachedTo.includes(resource.nativeId))
    const { tags, labels } = held.tags.ref === null ? (owner ?? held) : held
    if (tags.ref === null) return []
    const record = await findRecord(runtime, (await leaseOfRef(runtime, tags.ref)) ?? '')
    if (record !== null) return ofRecord(runtime, record)
    if (!labels) return [{ kind: 'unchecked', name, why: 'its labels cannot be read' }]
    const leaseID = labels['lease'] ?? ''
    return [isDirect(labels) && isLeaseId(leaseID) ? { kind: 'unclaimed', leaseID, provider: providerName } : { kind: 'brokered', name }]
  }
  return unchecked.slice(0, 1)
}

const foreignBoxes = async (runtime: DirectRuntime, { id, targetType, targetID }: HoldView): Promise<ForeignBox[]> => {
  const holds = [{ id, targetType, targetId: targetID }]
  const records = await Promise.all((await unfinishedLeases(runtime)).map((lease) => loadRecord(runtime, lease.id)))
  const held = records.filter(({ lease, attempt }) => holdAmong(holds, holdTargetOf(lease, attempt)))
  if (held.length === 0 && targetType === 'resource') return ofListing(runtime, targetID)
  return held.flatMap((record) => ofRecord(runtime, record))
}

/** Such a box can be deleted at any time. */
export const withForeignBoxes = async (runtime: DirectRuntime, hold: HoldView): Promise<HoldView> => {
  const warnings = (await foreignBoxes(runtime, hold)).map(foreignHoldText)
  if (warnings.length === 0) return hold
  const warning = [hold.warning ?? [], warnings].flat().join('; ')
  return { ...hold, warning, destroyedAt: iso(await runtime.context.store.now()) }
}
