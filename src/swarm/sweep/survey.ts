/**
 * Compares a snapshot of a Swarm with the declarations: what could be deleted, and what is spared and why. Every sweep derives this again,
 * without any call or write.
 */
import { sha256 } from '../../lib/sha256.ts'
import { adoptedVolume } from '../model/adoption.ts'
import { labelOf, type Listing, type LiveObject } from '../model/diff/observed.ts'
import { asObjects } from '../model/diff/plan.ts'
import type { ListedKind } from '../../model/swarm/stored.ts'
import type { JsonMap } from '../../lib/yaml/document.ts'
import { newestOf } from '../model/history.ts'
import { applicationOf } from '../../model/swarm/owner.ts'
import { placeKey } from '../model/places.ts'
import { namespaceLabel } from '../model/objects/stamp.ts'
import { mayExpandTo } from '../../model/swarm/templates.ts'
import { departed, stampForSweep, type Candidate, type OwnedRelease, type SparedRelease } from '../model/sweep/departed.ts'
import { known, listedKinds, type ByKind, type RunningObject } from '../model/sweep/facts.ts'
import type { Gate } from '../model/sweep/gate.ts'
import { networksLeft, removalOf } from '../model/sweep/removal-order.ts'
import { isOnlyCause, orderingOf, type Progress } from '../model/sweep/ordering.ts'
import { anonymousVolumesOf } from '../model/sweep/specs.ts'
import { beginWalk, byKind, endWalk, isDone, undeclaredIn, walk, walkFolded } from '../model/sweep/undeclared.ts'
import {
  keptNote,
  objectText,
  ruleTexts,
  volumeLeftNote,
  type PruneRemoval,
  type Unit,
  type UnitObject,
  type VolumeLeft,
} from '../../model/swarm/unit.ts'
import { reasonToSpare } from '../model/sweep/verdict.ts'
import { namesIn, specUses } from '../model/sweep/wanted.ts'
import type { Observation } from '../apply/observe.ts'
import { applicationBehind } from '../loop/ownership.ts'
import { claimsOf, type ReleaseRecords, type SwarmRecords } from '../records/read.ts'
import type { Sweep, SweepParts } from './context.ts'
import { isDisposable, sameName, type Declaration } from './declarations.ts'
import { externalsOf, factsOf, runningOf } from './object-facts.ts'
import { droppedAtOf, hostPortHint, outageIn, removalTerms, rolloutTerms, takenOverIn, wantedIn } from './signs.ts'
import { volumesLeftBy, volumesOf } from './volumes-left.ts'

export interface Survey {
  /** In deletion order. */
  units: Unit[]
  candidates: readonly Candidate[]
  spared: SparedRelease[]
  /** For each open removal of a declared release's objects, by id: the terms on which it continues. */
  terms: Map<string, Unit>
  /** How many releases this controller has on the Swarm, without those of which only data remains. */
  managedCount: number
  /** Kinds that could not be listed, and why. */
  unlisted: string[]
}

export interface SurveyInput {
  gate: Exclude<Gate, { kind: 'held' }>
  observation: Observation
  /** The observation's services. No survey is taken if they could not be listed. */
  services: readonly LiveObject[]
  records: SwarmRecords
  /** The cancelled removals of the Swarm's releases. */
  withdrawn: readonly PruneRemoval[]
  appSetChanged: boolean
}

/** The controller's own stack: from the setting, or from the task whose container this process runs in. */
export const ownStackOn = ({ pruning, hostname }: SweepParts, { tasks, objects: { services } }: Observation): string | null => {
  if (pruning.ownStack !== null || !/^[0-9a-f]{12,64}$/.test(hostname) || !tasks.ok || !services.ok) return pruning.ownStack
  const task = tasks.list.find((one) => one.containerId?.startsWith(hostname))
  const service = services.list.find((one) => one.ID === task?.serviceId)
  return service === undefined ? null : labelOf(service.Spec, namespaceLabel)
}

const ownedOf = ({ clusterId, controllerId }: Sweep, one: ReleaseRecords): OwnedRelease => ({
  clusterId,
  release: one.release,
  uid: one.uid,
  application: applicationBehind({ ...one, stamp: stampForSweep(one.stamp, one.head?.state ?? null) }, controllerId),
  state: one.head?.state.state ?? 'active',
  wave: newestOf(one.revisions)?.body.wave ?? null,
  createdAt: one.head?.body.createdAt ?? 0,
  doubts: one.doubts.map(({ why }) => why),
})

type Near = ByKind<Listing<RunningObject & { spec: JsonMap }>>

/** The objects with the release's uid or stack label, or with a name that it claims. */
const nearTo = (records: ReleaseRecords, observation: Observation): Near => {
  const claims = claimsOf(records)
  const claimed = (kind: ListedKind): string[] => claims.filter((one) => one.kind === kind).map((one) => one.name)
  const names = { services: claimed('service'), networks: claimed('network'), configs: claimed('config'), secrets: claimed('secret') }
  const observed = observation.releases.of({ release: records.release, uid: records.uid, names })
  return byKind((kind) => {
    const listed = kind === 'network' ? asObjects(observed.networks) : observed[`${kind}s`]
    return listed.ok ? { ok: true, list: listed.list.map((one) => ({ ...runningOf(kind, one), spec: one.Spec })) } : listed
  })
}

const allIn = (near: Near) => Object.values(near).flatMap((listed) => (listed.ok ? listed.list : []))

interface Found extends Pick<Unit, 'rule' | 'application' | 'mode' | 'volumes' | 'notes'> {
  records: ReleaseRecords
  volumesLeft: readonly VolumeLeft[]
  objects: ReturnType<typeof allIn>
  /** The objects that an open removal has already bound, if they are not among `objects`. */
  bound?: ReturnType<typeof allIn>
  emptiedOf?: readonly string[]
  /** The open removal whose terms this unit gives. */
  removal?: PruneRemoval | undefined
}

/** Swarm deletes an anonymous volume with its container, so no opt-in can protect it. */
const anonymousVolumeNotes = ({ name, spec }: Found['objects'][number]): string[] => {
  const paths = anonymousVolumesOf(spec).join(', ')
  return paths === ''
    ? []
    : [`service ${name} loses the data in its anonymous volumes (${paths}) when scaled to zero or deleted, even without volume pruning`]
}

/** A disposable release needs only the apply, whatever the health of the others. A removal that blocks the apply cannot wait for it. */
const progressFor = (
  { open }: Sweep,
  { progress, converged, refusalCauses }: Declaration,
  { removal }: Found,
  disposable: boolean,
): Progress => ((disposable && converged) || isOnlyCause(removal, open, refusalCauses) ? 'applied' : progress)

/** Each object needs its own proof of ownership, even when the whole release is deleted. */
const unitOf = (sweep: Sweep, { gate, observation, appSetChanged, withdrawn }: SurveyInput, found: Found): Unit => {
  const { records, rule, application, mode, volumes, volumesLeft } = found
  const { clusterId, release, uid, wave, createdAt } = ownedOf(sweep, records)
  const users = { services: observation.objects.services, tasks: observation.tasks }
  const notes = [...found.notes]
  // Services come first: what only they use is free once they are gone.
  const leaving = new Set<string>()
  // Volume pruning is the opt-in for all data that git cannot restore. The record must name the secret's id.
  const claims = volumes === 'delete' ? claimsOf(records) : []
  const isAdoptedSecret = ({ kind, id, created }: RunningObject): boolean =>
    kind === 'secret' && !created && claims.some(({ object }) => object === id)
  // A labelled service needs the rest of its release, so it stops a removal that would delete both.
  const labelled = (found.bound ?? []).filter((one) => one.kind === 'service' && one.kept !== null)
  const ownedObjects = found.objects.filter((one) => {
    const facts = { ...factsOf(sweep, found, one, users, leaving), evenIfAdopted: isAdoptedSecret(one) }
    const spared = reasonToSpare(facts, one)
    if (spared === null && one.kind === 'service') leaving.add(one.id)
    if (spared === null) return true
    if (spared.code === 'keep-label' && one.kind === 'service' && rule !== 'undeclared') {
      labelled.push(one)
      // The removal waits for this service, so the objects that it uses need no note of their own.
      leaving.add(one.id)
    } else notes.push(keptNote(one, spared.why))
    // An owned object that is only kept because others need it stays a member, and keeps the release's records until it can be deleted.
    return rule !== 'undeclared' && reasonToSpare({ ...facts, freshPlan: known([]), references: known([]) }, one) === null
  })
  notes.push(...ownedObjects.flatMap(anonymousVolumeNotes))
  const order = removalOf({ clusterId, release, uid, objects: ownedObjects, records: [], volumes: 'keep', ownStack: null })
  const objects = order.kind === 'members' ? (order.members as readonly UnitObject[]) : []
  const declaration = sweep.declared.applications.find((one) => one.application === application)
  const disposable = isDisposable(sweep.declared, { application, rule, release })
  const inSet = declaration && {
    name: application,
    automated: declaration.policy.automated,
    progress: progressFor(sweep, declaration, found, disposable),
  }
  const volumeNames = volumes === 'delete' ? volumesToDelete(records, volumesLeft) : []
  const adoptedVolumes = claims.flatMap(({ object, name }) => (object === adoptedVolume && volumeNames.includes(name) ? [name] : []))
  const adopted = [
    ...ownedObjects.filter(isAdoptedSecret).map(({ name }) => ({ kind: 'secret' as const, name })),
    ...adoptedVolumes.map((name) => ({ kind: 'volume' as const, name })),
  ]
  const outage = found.removal ? null : outageIn(sweep, withdrawn, found, objects)
  const ordering = orderingOf({
    outage,
    rule,
    application: inSet ?? null,
    emptySet: gate.kind === 'needs-approval',
    appSetChanged,
    volumeNames,
    adopted,
    renames: disposable ? [] : sweep.declared.applications.flatMap(({ history }) => history.renames ?? []).filter((one) => one.uid === uid),
    emptiedOf: disposable ? [] : (found.emptiedOf ?? []),
    takenOver: takenOverIn(withdrawn, uid).filter((name) => volumeNames.some((source) => mayExpandTo(source, name))),
  })
  const drop = {
    droppedAt: droppedAtOf(sweep, found, rule === 'undeclared' ? objects.map(({ id }) => id) : [uid]),
    hasAnonymousVolumes: ownedObjects.some(({ spec }) => anonymousVolumesOf(spec).length > 0),
  }
  const rollout = found.removal ? removalTerms(sweep, found.removal) : rolloutTerms(sweep, { application, rule, release, ...drop })
  const unworked = rollout.waitsFor && (outage ?? `${rollout.waitsFor}${hostPortHint(declaration, ownedObjects)}`)
  const effect = rule === 'undeclared' ? 'is kept' : 'protects the whole release'
  const stoppedBy = labelled.map((one) => `${objectText(one)} ${effect}: ${one.kept}`).join('; ') || (rollout.stoppedBy && unworked)
  const takenOver = volumes === 'delete' ? volumesLeft.flatMap((one) => (one.isTakenOver ? [one.name] : [])) : []
  const wanted = wantedIn(sweep, release, objects, takenOver)
  const newest = newestOf(records.revisions)
  const proof = [
    `${ruleTexts[rule]}${declaration?.commit ? ` (commit ${declaration.commit})` : ''}`,
    `its signed records (uid ${uid}, revision ${records.highest}, commit ${newest?.body.commit ?? 'unknown'}) name application ${application} as the owner`,
    ...objects.map((one) => `the records claim ${objectText(one)} (${one.id})`),
    ...volumeNames.map(
      (name) =>
        `the records claim volume ${name}, which is deleted only where it has the ${adoptedVolumes.includes(name) ? 'stack' : 'release'}'s label`,
    ),
    ...(disposable ? [`${application} declared the release while syncPolicy.disposable was set`] : []),
    ...rollout.proof,
    ...gate.ground.overridden.map((one) => `the prune block from ${one.application} was overridden (${one.id})`),
  ]
  const shape = ownedObjects.map(({ id, kind, spec }) => JSON.stringify([id, kind === 'service' ? spec : null])).toSorted()
  // The quarantine starts again when a sign appears or ends. Without any, the fingerprint is that of earlier versions.
  const signs = [...wanted.map(objectText), ...(labelled.length === 0 ? [] : ['stopped'])]
  const fingerprint = sha256(JSON.stringify([uid, application, rule, volumes, shape, ...signs]))
  const refusal = order.kind === 'refused' && { waitsFor: order.why }
  return {
    clusterId,
    release,
    uid,
    application,
    rule,
    objects,
    notes,
    proof,
    fingerprint,
    wave: wave ?? 0,
    createdAt,
    mode,
    volumes,
    volumeNames,
    volumesLeft,
    revision: records.highest,
    adopted,
    wanted,
    stoppedBy,
    ...drop,
    ...ordering,
    waitsFor: stoppedBy ?? unworked ?? ordering.waitsFor,
    settling: rollout.settling,
    ...(disposable && { isDisposable: true }),
    ...refusal,
  }
}

const volumesToDelete = (records: ReleaseRecords, left: readonly VolumeLeft[]): string[] =>
  volumesOf(records).filter((name) => !left.some((one) => one.name === name))

const wholeRelease = (
  sweep: Sweep,
  input: SurveyInput,
  candidate: Candidate,
  records: ReleaseRecords,
  emptiedOf: readonly string[],
): Unit => {
  const { networks } = input.observation.objects
  const externals = externalsOf(records, 'network')
  const left = networksLeft(externals.read ? externals.value : [], networks.ok ? networks.list.map((one) => one.Name) : null)
  const volumesLeft = volumesLeftBy(sweep, records, candidate.volumes, [...sweep.open, ...input.withdrawn])
  const notes = [
    ...left.map((name) => `network ${name} is kept: the release used it as an external network, so it may be shared`),
    ...volumesLeft.map(volumeLeftNote),
  ]
  return unitOf(sweep, input, {
    ...candidate,
    rule: candidate.reason,
    records,
    notes,
    volumesLeft,
    emptiedOf,
    removal: sweep.open.find(({ body }) => body.uid === records.uid && body.rule !== 'undeclared'),
    objects: allIn(nearTo(records, input.observation)),
  })
}

/** The objects that a declared release dropped. Null if this process has not rendered the release. */
const droppedObjects = (sweep: Sweep, input: SurveyInput, declaration: Declaration, records: ReleaseRecords): Found | null => {
  const { application, policy, progress } = declaration
  const wanted = declaration.releases.find((one) => one.release === records.release)
  if (wanted === undefined) return null
  const running = nearTo(records, input.observation)
  const { candidates } = undeclaredIn({
    release: records.release,
    action: records.revisions.length === 0 ? 'install' : 'unchanged',
    barred: null,
    running,
    declared: known(byKind((kind) => namesIn(wanted, kind))),
    history: known(true),
  })
  let state = beginWalk(application, candidates)
  for (const { body, objects } of records.revisions.toReversed()) {
    if (isDone(state)) break
    state = walk(state, { ...body, objects, read: true, application: applicationOf(body.owner, sweep.controllerId) })
  }
  const { proved, unexpected } = endWalk(isDone(state) ? state : walkFolded(state, records.folded?.claims ?? []))
  const bound = new Set(sweep.open.flatMap((one) => one.body.members.map(({ id }) => id)))
  // Only services are deleted before an apply.
  const servicesOnly = policy.pruneFirst && progress !== 'applied'
  const objects = allIn(running).filter(
    ({ id, kind }) => proved.some((one) => one.object.id === id) && !bound.has(id) && (kind === 'service' || !servicesOnly),
  )
  const volumes = volumesOf(records)
    .filter((name) => !wanted.volumes.some((one) => one.Name === name))
    .map((name) => ({ name, why: 'volumes are deleted only with their entire release' }))
  const notes = [...unexpected.map(({ object, why }) => `${objectText(object)} is kept: ${why}`), ...volumes.map(volumeLeftNote)]
  const mode = policy.pruneResources ? 'delete' : 'report'
  return {
    rule: 'undeclared',
    application,
    mode,
    volumes: 'keep',
    records,
    notes,
    volumesLeft: volumes.filter(({ name }) => objects.some(({ spec }) => specUses(spec, { kind: 'volume', name }))),
    objects,
    bound: allIn(running).filter(({ id }) => bound.has(id)),
  }
}

/** Objects that no dropped service uses get their own unit, so that they never wait for the approval of a service's removal. */
const droppedUnits = (sweep: Sweep, input: SurveyInput, found: Found): Unit[] => {
  const whole = unitOf(sweep, input, found)
  const { services } = input.observation.objects
  const isMember = (id: string): boolean => whole.objects.some((one) => one.id === id)
  const specs = (services.ok ? services.list : []).filter(({ ID }) => isMember(ID)).flatMap((one) => [one.Spec, one.PreviousSpec])
  const unused = found.objects.filter((one) => one.kind !== 'service' && isMember(one.id) && !specs.some((spec) => specUses(spec, one)))
  if (specs.length === 0 || unused.length === 0 || found.mode === 'report' || input.appSetChanged) return [whole]
  return [
    unitOf(sweep, input, { ...found, objects: found.objects.filter((one) => !unused.includes(one)) }),
    { ...unitOf(sweep, input, { ...found, objects: unused, notes: [], volumesLeft: [] }), isSplitOff: true },
  ]
}

export const surveyOf = (sweep: Sweep, input: SurveyInput): Survey => {
  const { observation, gate } = input
  const { applications } = sweep.declared
  const ownStack = ownStackOn(sweep, observation)
  const unlisted = listedKinds.flatMap((kind) => {
    const listed = observation.objects[`${kind}s`]
    return listed.ok ? [] : [`the ${kind}s could not be listed: ${listed.why}`]
  })
  const survey: Survey = { units: [], candidates: [], spared: [], terms: new Map(), managedCount: 0, unlisted }
  const declaring = Map.groupBy(gate.ground.declared, placeKey)
  const byName = new Map(applications.map((one) => [one.application, one]))
  const rest: OwnedRelease[] = []
  const retained = new Set(sweep.open.flatMap(({ body }) => (body.retention === undefined ? [] : [body.uid])))
  const successorOf = ({ uid, application }: OwnedRelease): string | undefined =>
    retained.has(uid) ? applications.find(({ history }) => history.renamedFrom?.includes(application ?? ''))?.application : undefined
  for (const records of input.records.releases) {
    const owned = ownedOf(sweep, records)
    if (owned.application !== null && !retained.has(owned.uid)) survey.managedCount++
    const [first, second] = declaring.get(placeKey(owned)) ?? []
    const declaration = second === undefined && first?.application === owned.application ? byName.get(first.application) : undefined
    const spare = (code: SparedRelease['code'], why: string): void => void survey.spared.push({ ...owned, code, why, warn: false })
    if (declaration === undefined) rest.push({ ...owned, successor: successorOf(owned) })
    else if (owned.doubts.length > 0) spare('doubtful', `its objects are not pruned: ${owned.doubts.join('; ')}`)
    else if (sameName(ownStack ?? '', owned.release))
      spare('own-stack', "this is the controller's own stack, so its objects are not pruned")
    else {
      const found = droppedObjects(sweep, input, declaration, records)
      if (found === null) continue
      for (const removal of sweep.open)
        if (removal.body.uid === owned.uid) survey.terms.set(removal.id, unitOf(sweep, input, { ...found, objects: [], removal }))
      for (const unit of droppedUnits(sweep, input, found)) {
        if (unit.objects.length > 0) survey.units.push(unit)
        else if (unit.notes.length > 0) spare('declared', unit.notes.join('; '))
      }
    }
  }
  const policies = applications.map(({ application, policy, converged }) => ({ ...policy, application, converged }))
  const { candidates, spared } = departed({ ground: gate.ground, owned: rest, policies, optIn: sweep.pruning, ownStack })
  const emptiedOf = ({ application, reason, volumes }: Candidate): string[] => {
    if (reason !== 'orphaned' || volumes === 'keep' || gate.ground.declared.some((one) => one.application === application)) return []
    const lost = new Set(
      candidates
        .filter((one) => one.application === application && !isDisposable(sweep.declared, { ...one, rule: one.reason }))
        .map(({ uid }) => uid),
    )
    return input.records.releases
      .filter(({ uid }) => lost.has(uid) && !retained.has(uid))
      .flatMap((records) => volumesToDelete(records, volumesLeftBy(sweep, records, volumes, [...sweep.open, ...input.withdrawn])))
  }
  for (const one of candidates) {
    const records = input.records.releases.find(({ uid }) => uid === one.uid)
    // The release's records are deleted with it, so every kind must have been listed (I5).
    if (records === undefined || unlisted.length > 0) survey.spared.push({ ...one, code: 'unknown', why: unlisted.join('; '), warn: true })
    else survey.units.push(wholeRelease(sweep, input, one, records, emptiedOf(one)))
  }
  return { ...survey, candidates, spared: [...survey.spared, ...spared] }
}
