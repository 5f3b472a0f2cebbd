/** Finds the resource that a name from Docker or a cloud means, for `explain` and `hold`. A part of a Docker box means its box. */
import { withDeadline } from '../../lib/deadline.ts'
import { errorText } from '../../lib/redact.ts'
import { LeaseholdError } from '../../model/errors.ts'
import { boxOfPartName, isEngineIdPrefix, isNameOf } from '../../model/explain/resource-name.ts'
import { resourceKey } from '../../model/removal/identity.ts'
import type { ListedResource } from '../../providers/contract.ts'
import { attemptsOf, identityOf, isNewerThanBackup } from '../../store/attempts.ts'
import { listBackends } from '../../store/backends.ts'
import { ledgerByRef } from '../../store/ledger.ts'
import type { Session } from '../../store/store.ts'
import { type Actor, isOperator, seesProject } from '../actor.ts'
import type { EngineContext } from '../context.ts'
import { type SweepWork, unenrolledWork } from '../sweep/load.ts'
import { locationsOf } from '../sweep/run.ts'
import { exactRead } from './live-read.ts'
import { keysOfNativeId, onlyKey } from './resolve.ts'

/** Adding a hold is urgent, so a slow provider is not waited for. */
const deadlineMs = 15_000
const dockerPrefix = 'docker/engine/'

/** The recorded Docker boxes that have a part of this name. */
const keysOfPart = async ({ db }: Session, actor: Actor, name: string): Promise<string[]> => {
  const nativeId = boxOfPartName(name)
  if (nativeId === null && !isEngineIdPrefix(name)) return []
  const attempts = await db
    .selectFrom('attempts')
    .selectAll()
    .where('location', '=', 'engine')
    .where((is) => (nativeId ? is('native_id', '=', nativeId) : is('immutable_id', 'like', `${name}%`).or('facts', 'like', `%${name}%`)))
    .execute()
  const boxes = attempts.filter(({ project }) => seesProject(actor, project)).flatMap((attempt) => identityOf(attempt) ?? [])
  return boxes.filter((box) => isNameOf(box, name)).map((box) => dockerPrefix + box.nativeId)
}

/** The bare name, and what its key must start with. Null for a Leasehold id, a scope, and a key that has no other spelling. */
const searchFor = (given: string): { name: string; prefix: string } | null => {
  const prefix = given.startsWith(dockerPrefix) ? dockerPrefix : ''
  const name = given.slice(prefix.length)
  return /^\w[\w.-]*$/.test(name) && !/^[a-z]{2}_[\da-f]{10,}$/.test(name) ? { name, prefix } : null
}

/** `findResource` without a call to a provider. */
export const findRecorded = async (session: Session, actor: Actor, given: string): Promise<string | null> => {
  const search = searchFor(given)
  if (search === null) return null
  const keys = [...(await keysOfNativeId(session, actor, search.name)), ...(await keysOfPart(session, actor, search.name))]
  return onlyKey(
    given,
    keys.filter((key) => key.startsWith(search.prefix)),
  )
}

interface Match extends Pick<ListedResource, 'resource' | 'tags'> {
  /** It has a ref, but is no part of a box, so no removal checks a hold on it. */
  isStray?: true
}

/** A part of a Docker box can have any name after `docker rename`, but keeps its id. */
const boxOfPart = async ({ store }: EngineContext, actor: Actor, part: Match, listed: readonly Match[]): Promise<Match> => {
  const { immutableId } = part.resource
  const box = listed.find(({ resource }) => isNameOf(resource, immutableId))
  if (box) return box
  const [key] = await store.read((session) => keysOfPart(session, actor, immutableId))
  if (key === undefined) return { ...part, isStray: true }
  return { ...part, resource: { ...part.resource, nativeId: key.slice(dockerPrefix.length) } }
}

/** @throws if nothing matches and a part of the account could not be read */
const searchBackend = async (
  context: EngineContext,
  actor: Actor,
  work: SweepWork,
  name: string,
  signal: AbortSignal,
): Promise<Match[]> => {
  const { provider, config } = work
  const account = await provider.scope(config, { signal })
  if (account.kind === 'unknown') throw new Error(account.error)
  const locations = await locationsOf(context, work)
  const matches: Match[] = []
  const boxes: Match[] = []
  let gap: string | undefined
  // A machine's disks often have its display name too.
  const isMatch = (one: ListedResource): boolean =>
    isNameOf(one.resource, name) || (one.name === name && one.resource.kind === provider.ownerKind)
  for await (const item of provider.list(locations, config, { signal, skipsDependents: true })) {
    if (item.type === 'page') matches.push(...item.resources.filter(isMatch))
    if (item.type === 'page' && provider.isEngine) boxes.push(...item.resources)
    if (item.type !== 'coverage') continue
    const { state, location } = item.coverage
    if (state.kind === 'partial') gap = `${location}: ${state.why}`
    if (state.kind === 'denied') gap = `${location}: permission ${state.permission} is missing`
  }
  if (matches.length > 0) return matches
  const unlisted = await Promise.all(locations.map((location) => exactRead(work, { location, nativeId: name }, account.scope, signal)))
  for (const one of unlisted.filter((found) => found !== null))
    matches.push(provider.isEngine && one.tags.ref !== null ? await boxOfPart(context, actor, one, boxes) : one)
  if (matches.length === 0 && gap !== undefined) throw new Error(gap)
  return matches
}

/** Null unless this database issued the ref. One that is newer than a backup may be that of any project in its account. */
const projectOf = async ({ store }: EngineContext, { tags: { ref } }: Match): Promise<string | null> => {
  const owner = ref === null ? undefined : await store.read((session) => ledgerByRef(session, ref))
  const attempts = owner ? await store.read((session) => attemptsOf(session, [owner.owner_id])) : []
  const isNewer = attempts.length > 0 && attempts.every((one) => isNewerThanBackup(one))
  return isNewer ? null : (owner?.project ?? null)
}

const strayError = (given: string, ref: string | null): LeaseholdError =>
  new LeaseholdError(
    'bad_request',
    `no hold was added: "${given}" has the ref ${ref}, but is not a part of that box, so the hold would not protect the box. "leasehold explain ${ref}" shows the box's lease, which you can hold`,
  )

/**
 * Looks in the records, and then asks the backends that the caller may see. Only operators cause provider calls.
 * @returns the key `provider/location/native-id`; null if nothing has the name, or it needs no lookup
 * @throws LeaseholdError not_found for an ambiguous name; backend_unavailable if a backend that may have it could not be read;
 * bad_request for a hold on an object that has one of this database's refs, but belongs to no box
 */
export const findResource = async (
  context: EngineContext,
  actor: Actor,
  given: string,
  signal: AbortSignal,
  purpose: 'read' | 'hold' = 'read',
): Promise<string | null> => {
  const recorded = await context.store.read((session) => findRecorded(session, actor, given))
  const search = searchFor(given)
  if (recorded !== null || search === null || !isOperator(actor)) return recorded
  const backends = await context.store.read((session) => listBackends(session, actor.project))
  const keys: string[] = []
  const failures: string[] = []
  const strays: Match[] = []
  const ask = async (work: SweepWork): Promise<void> => {
    try {
      const matches = await withDeadline('the lookup', deadlineMs, signal, (inner) =>
        searchBackend(context, actor, work, search.name, inner),
      )
      for (const match of matches) {
        const project = await projectOf(context, match)
        if (project !== null && !seesProject(actor, project)) continue
        if (project !== null && match.isStray) strays.push(match)
        keys.push(resourceKey(work.provider.name, match.resource.location, match.resource.nativeId))
      }
    } catch (error) {
      failures.push(`backend "${work.backend.name}" could not be read (${errorText(error)})`)
    }
  }
  const candidates = backends.filter(({ provider }) => search.prefix === '' || provider === 'docker')
  const works = await Promise.all(candidates.map((backend) => unenrolledWork(context, backend)))
  await Promise.all(works.filter((work) => work !== undefined).map(ask))
  if (purpose === 'hold' && strays[0]) throw strayError(given, strays[0].tags.ref)
  if (keys.length > 0 || failures.length === 0) return onlyKey(given, keys)
  throw new LeaseholdError(
    'backend_unavailable',
    `"${given}" is not in the records, and ${failures.toSorted().join(', and ')}. Run "leasehold doctor", or use the lease's id`,
  )
}
