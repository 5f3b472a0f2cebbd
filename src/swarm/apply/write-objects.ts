/** Writes a release's objects in dependency order: networks, configs, secrets, then the services that use them. */
import { adoptedVolume, adopts } from '../model/adoption.ts'
import { isWriting, type PlanEntry, type PlannedKind } from '../model/diff/plan.ts'
import type { ListedKind } from '../../model/swarm/stored.ts'
import { nameIn, type Listing, type LiveObject } from '../model/diff/observed.ts'
import type { JsonMap } from '../../lib/yaml/document.ts'
import { earlierImage } from '../model/image.ts'
import { asWritten, boundNode } from '../model/objects/binding.ts'
import type { DroppedServices } from '../model/objects/dropped.ts'
import type { ServiceSpec } from '../model/objects/types.ts'
import { orderByPorts, portHolders, servicesToWrite, yieldingTo } from '../model/objects/published-ports.ts'
import { stampObjects } from '../model/objects/stamp-objects.ts'
import { claimId } from '../model/objects/stamp.ts'
import { subnetsOf } from '../model/objects/subnets.ts'
import type { FileSpec, Labels, NamedSpec } from '../docker/index.ts'
import type { Applied } from '../records/deploy.ts'
import type { RecordsContext } from '../records/write.ts'
import { creationRank, type Placer } from './bind.ts'
import type { Images } from './images.ts'
import type { Situation } from './situation.ts'
import { fileSpec, networkSpec, serviceSpec, type Ids } from './specs.ts'
import { makeObject, relabelObject, takePorts, updateService, type ObjectOutcome, type Target } from './write-object.ts'

export interface Writing {
  context: RecordsContext
  uid: string
  situation: Situation
  images: Images
  placer: Placer
  /** Those that yield their ports to a successor. */
  dropped: DroppedServices
  /** If false, nothing is created or changed, and only the ids of existing objects are recorded. */
  writing: boolean
  /** Whether this exact plan was approved. If so, later changes are not overwritten. */
  exactly: boolean
  /** Filled in during the apply. */
  report: ReleaseNotes
}

/** How often a service update is retried after a concurrent change. */
const tries = 3

export const writeObjects = async (writing: Writing): Promise<Applied | { kind: 'lost' }> => {
  const { context, uid, situation, placer, report } = writing
  const objects = stampObjects(situation.objects, { uid }, context.signer.digest)
  const made = new Map<string, string>()
  const ids = idsOf(situation)
  const planned = new Map(situation.plan.entries.map((one) => [`${one.kind} ${one.name}`, one]))

  const write = async (
    kind: ListedKind,
    named: { Name: string; Labels: Labels },
    make: () => NamedSpec | FileSpec,
  ): Promise<ObjectOutcome> => {
    const { Name: name, Labels: labels } = named
    const entry = planned.get(`${kind} ${name}`)
    const target: Target = { context, uid, kind, name }
    if (entry === undefined) return { kind: 'failed', error: `the plan has no entry for ${kind} ${name}` }
    // An adopted network cannot be labelled, so only its id is recorded.
    if (
      entry.action === 'unchanged' ||
      entry.action === 'rolled-back' ||
      !writing.writing ||
      (entry.action === 'adopt' && kind === 'network')
    )
      return { kind: 'done', id: entry.id ?? '', did: null, notes: [] }
    for (const holder of kind === 'service' ? yieldingTo(named as ServiceSpec, situation.swarm, writing.dropped) : []) {
      const taken = await takePorts(context, holder, named as ServiceSpec)
      if (taken.kind !== 'done') return taken
      report.notes.push(...taken.notes)
    }
    if (entry.action === 'create')
      return kind === 'service' ? createService(writing, target, make() as JsonMap) : makeObject(target, make())
    if (!isWriting(entry)) return { kind: 'failed', error: `cannot apply ${kind} ${name}: ${entry.why ?? entry.action}` }
    if (kind === 'service') return changeService(writing, target, entry, make() as JsonMap)
    return relabelObject(target, entry, labels, kind === 'secret' && entry.action === 'adopt' ? (make() as FileSpec).Data : undefined)
  }
  const live = situation.swarm.services
  const { order } = orderByPorts(
    servicesToWrite(objects, situation.plan),
    portHolders((live.ok ? live.list : []).filter(({ Spec }) => !writing.dropped.has(nameIn(Spec)))),
  )
  // A new service releases no port, so it can be created later.
  const rank = (one: ServiceSpec): number =>
    planned.get(`service ${one.Name}`)?.action === 'create' ? creationRank(one as unknown as JsonMap) : 0
  const services = objects.services.toSorted((a, b) => rank(a) - rank(b) || order.indexOf(a.Name) - order.indexOf(b.Name))
  // Fixed subnets come first, or Swarm could choose one of them for another network.
  const networks = objects.networks.toSorted((a, b) => subnetsOf(b).length - subnetsOf(a).length)
  const steps: { kind: ListedKind; named: { Name: string; Labels: Labels }; make: () => NamedSpec | FileSpec }[] = [
    ...networks.map((one) => ({ kind: 'network' as const, named: one, make: () => networkSpec(one) })),
    ...objects.configs.map((one) => ({ kind: 'config' as const, named: one, make: () => fileSpec(one) })),
    ...objects.secrets.map((one) => ({ kind: 'secret' as const, named: one, make: () => fileSpec(one) })),
    ...services.map((one) => ({ kind: 'service' as const, named: one, make: () => serviceSpec(one, ids) })),
  ]
  for (const { kind, named, make } of steps) {
    const outcome = await write(kind, named, make)
    if (outcome.kind === 'lost') return outcome
    if (outcome.kind === 'failed') return outcome
    report.notes.push(...outcome.notes)
    if (outcome.kind === 'rolled-back') report.rolledBack.push(named.Name)
    else if (outcome.did !== null) report.wrote.push({ kind, name: named.Name, did: outcome.did })
    // An object that was not written may be missing. Its recorded id then stays.
    if (outcome.id === '') continue
    made.set(claimId(uid, kind, named.Name), outcome.id)
    if (kind !== 'service') ids[kind].set(named.Name, outcome.id)
  }
  await placer.bindStarted()
  // The revision stays unfinished, so that the skipped changes do not count as deployed.
  const skipped = [...situation.stalled].filter(([name]) => writing.writing && !situation.repairs.has(name))
  if (skipped.length > 0) return { kind: 'failed', error: skipped.map(([, why]) => why).join('; ') }
  if (adopts(situation.plan))
    for (const { Name: name } of objects.volumes)
      if (planned.get(`volume ${name}`)?.action !== 'unchanged') made.set(claimId(uid, 'volume', name), adoptedVolume)
  return { kind: 'applied', made }
}

const createService = async ({ images, placer }: Writing, target: Target, declared: JsonMap): Promise<ObjectOutcome> => {
  const placement = await placer.place(declared, undefined)
  // The plan could not know where this apply would start the other services.
  if (placement.refusal !== undefined) return { kind: 'failed', error: placement.refusal.text }
  const { spec, registryAuth } = await images.request(declared as NamedSpec, placement.node)
  const outcome = await makeObject(target, asWritten(spec as JsonMap, declared, placement.node) as NamedSpec, registryAuth)
  if (outcome.kind === 'done') await placer.written({ ID: outcome.id, Spec: declared }, placement)
  return outcome
}

const changeService = async (writing: Writing, target: Target, entry: PlanEntry, declared: JsonMap): Promise<ObjectOutcome> => {
  const { situation, images, placer, exactly } = writing
  const { services } = situation.swarm
  const live = (services.ok ? services.list : []).find(({ ID }) => ID === entry.id) as LiveObject
  const placement = await placer.place(declared, live)
  const prepared = await placer.prepare(live, placement, exactly ? entry.version : null)
  if (prepared.kind === 'lost' || prepared.kind === 'failed') return prepared
  const outcome = await updateService(target, prepared.kind === 'written' ? { ...entry, version: prepared.version } : entry, {
    spec: declared as NamedSpec,
    node: placement.node,
    earlierImage: earlierImage(declared, live, situation.tasks),
    images,
    repair: situation.repairs.get(entry.name),
    networkName: situation.networkName,
    wasPushed: (seen) => situation.wasPushed(entry.name, seen),
    // Swarm may change the version again while it carries out the first write.
    tries: exactly && prepared.kind !== 'written' ? 0 : tries,
  })
  // A binding right after an update would end Swarm's watch over it, so one without a node is left to a later check.
  if (outcome.kind === 'done')
    await placer.written({ ID: live.ID, Spec: declared }, { node: placement.node }, boundNode(live.Spec) ?? placement.bindFirst)
  return outcome
}

/** The ids of all observed objects with names that the release uses, including external ones. */
const idsOf = ({ observed }: Situation): Ids => {
  const ids = <T>(seen: Listing<T>, pair: (one: T) => [string, string]): Map<string, string> => new Map(seen.ok ? seen.list.map(pair) : [])
  const file = (one: LiveObject): [string, string] => [nameIn(one.Spec), one.ID]
  return {
    network: ids(observed.networks, (one) => [one.Name, one.Id]),
    config: ids(observed.configs, file),
    secret: ids(observed.secrets, file),
  }
}

/** Details of an apply that are reported but do not stop it. */
export interface ReleaseNotes {
  wrote: Written[]
  /** Services that the Swarm rolled back from what is declared: reported, and not written again until their declaration changes. */
  rolledBack: string[]
  /** For each paused update that a manual apply left alone, the cause and the next step. */
  stalled: string[]
  /** Warnings from the Engine or a registry, and concurrent changes. */
  notes: string[]
}

export interface Written {
  kind: PlannedKind
  name: string
  did: 'created' | 'updated'
}
