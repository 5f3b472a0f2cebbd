/** Writes a release's objects in dependency order: networks, configs, secrets, then the services that use them. */
import { adoptedVolume, adopts } from '../../model/prune/adoption.ts'
import { isWriting, type ListedKind, type PlannedKind } from '../../model/prune/diff/plan.ts'
import { nameIn, type Listing, type LiveObject } from '../../model/prune/diff/observed.ts'
import { orderByPorts, portHolders, servicesToWrite } from '../../model/prune/swarm/published-ports.ts'
import { stampObjects } from '../../model/prune/swarm/stamp-objects.ts'
import { claimId } from '../../model/prune/swarm/stamp.ts'
import { subnetsOf } from '../../model/prune/swarm/subnets.ts'
import type { FileSpec, Labels, NamedSpec } from '../../providers/swarm/index.ts'
import type { Applied } from '../records/deploy.ts'
import type { RecordsContext } from '../records/write.ts'
import type { Images } from './images.ts'
import type { Situation } from './situation.ts'
import { fileSpec, networkSpec, serviceSpec, type Ids } from './specs.ts'
import { makeObject, relabelObject, updateService, type ObjectOutcome, type Target } from './write-object.ts'

export interface Writing {
  context: RecordsContext
  uid: string
  situation: Situation
  images: Images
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
  const { context, uid, situation, report } = writing
  const objects = stampObjects(situation.objects, { uid }, context.signer.digest)
  const made = new Map<string, string>()
  const ids = idsOf(situation)
  const planned = new Map(situation.plan.entries.map((one) => [`${one.kind} ${one.name}`, one]))

  const write = async (
    kind: ListedKind,
    { Name: name, Labels: labels }: { Name: string; Labels: Labels },
    make: () => NamedSpec | FileSpec,
  ): Promise<ObjectOutcome> => {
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
    if (entry.action === 'create') {
      if (kind !== 'service') return makeObject(target, make())
      const { spec, registryAuth } = await writing.images.request(make() as NamedSpec)
      return makeObject(target, spec, registryAuth)
    }
    if (!isWriting(entry)) return { kind: 'failed', error: `cannot apply ${kind} ${name}: ${entry.why ?? entry.action}` }
    return kind === 'service'
      ? updateService(target, entry, updateOf(writing, name, make() as NamedSpec))
      : relabelObject(target, entry, labels)
  }
  const live = situation.swarm.services
  const { order } = orderByPorts(servicesToWrite(objects, situation.plan), portHolders(live.ok ? live.list : []))
  const services = objects.services.toSorted((a, b) => order.indexOf(a.Name) - order.indexOf(b.Name))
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
  if (adopts(situation.plan))
    for (const { Name: name } of objects.volumes)
      if (planned.get(`volume ${name}`)?.action !== 'unchanged') made.set(claimId(uid, 'volume', name), adoptedVolume)
  return { kind: 'applied', made }
}

const updateOf = ({ situation, images, exactly }: Writing, name: string, spec: NamedSpec): Parameters<typeof updateService>[2] => ({
  spec,
  images,
  repair: situation.repairs.get(name),
  networkName: situation.networkName,
  wasPushed: (seen) => situation.wasPushed(name, seen),
  tries: exactly ? 0 : tries,
})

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
