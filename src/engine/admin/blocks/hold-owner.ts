/**
 * Finds the project that owns a resource, to authorize a hold on it. Attempts record machines; findings and removals record companions such
 * as disks. For a resource without any record, its tags are read from the provider.
 */
import { isRef } from '../../../model/ids.ts'
import type { ShownBackstop } from '../../../model/sweep/newer.ts'
import { isNewerThanBackup } from '../../../store/attempts.ts'
import { listBackends, projectsSharing } from '../../../store/backends.ts'
import { rowsIn } from '../../../store/bulk.ts'
import type { Session } from '../../../store/store.ts'
import type { Actor } from '../../actor.ts'
import type { EngineContext } from '../../context.ts'
import { readLive } from '../../explain/live-read.ts'
import { withMember } from '../../explain/resolve.ts'
import { boundAs } from '../../receipt/resolve.ts'
import type { ResourceName } from './hold-target.ts'

/** Uses the ledger, because a backend's findings can be about another project's resources in the same account. */
const ownersOfRefs = async (session: Session, refs: readonly string[]): Promise<string[]> =>
  (await rowsIn(session, 'ledger', 'ref', refs.filter(isRef))).map((row) => row.project)

/** @returns the projects that the database associates with the resource */
const recordedOwners = async (session: Session, target: string, { provider, location, nativeId }: ResourceName): Promise<Set<string>> => {
  const attempts = await session.db
    .selectFrom('attempts')
    .innerJoin('instances', 'instances.id', 'attempts.instance_id')
    .select('attempts.project')
    .distinct()
    .where('attempts.native_id', '=', nativeId)
    .where('attempts.location', '=', location)
    .where('instances.provider', '=', provider)
    .execute()
  const findingRefs = (await withMember(session, nativeId)).flatMap((one) =>
    one.key === target && one.row.ref !== null ? [one.row.ref] : [],
  )
  const bound = await boundAs(session, target)
  return new Set([...attempts.map((row) => row.project), ...(await ownersOfRefs(session, findingRefs)), ...bound.map((row) => row.project)])
}

/** The immutable attempt token identifies the creating attempt even without tags, which a machine's own disk may lack. */
const ownersOfToken = async (session: Session, token: string): Promise<string[]> =>
  (await rowsIn(session, 'attempts', 'token', [token])).map((row) => row.project)

/** Adding a hold is urgent, so a slow provider is not waited for. */
const readTimeoutMs = 15_000

export interface Ownership {
  /** All projects that are known to own the resource. */
  owners: string[]
  /** The provider reported the resource, whoever owns it. */
  exists: boolean
  /** The ref or attempt token of a resource without a record. */
  origin?: string | null
  /** Other projects that may own it, because it is newer than a backup and no tag names its project. */
  sharedWith?: string[]
  /** The backstop that its machine shows, if this installation created that and has no record of it. */
  unrecorded?: ShownBackstop | undefined
}

const sharersOf = async (session: Session, target: string, { nativeId }: ResourceName): Promise<string[]> => {
  const ids = (await withMember(session, nativeId)).flatMap(({ key, row }) => (key === target ? (row.attempt_id ?? []) : []))
  const newer = (await rowsIn(session, 'attempts', 'id', ids)).find((row) => isNewerThanBackup(row))
  return newer ? projectsSharing(await listBackends(session, null), newer) : []
}

/** Call this before taking any lock: it may scan tables and call the provider. */
export const ownersOf = async (context: EngineContext, actor: Actor, target: string, name: ResourceName): Promise<Ownership> => {
  const recorded = await context.store.read((session) => recordedOwners(session, target, name))
  if (recorded.size > 0)
    return { owners: [...recorded], exists: false, sharedWith: await context.store.read((session) => sharersOf(session, target, name)) }
  const lookup = await readLive(context, actor, target, AbortSignal.timeout(readTimeoutMs))
  if (lookup.kind === 'unknown') return { owners: [], exists: false }
  const { ref } = lookup
  const token = lookup.kind === 'judged' ? (lookup.token ?? null) : null
  const owners = await context.store.read(async (session) => {
    if (ref !== null) return ownersOfRefs(session, [ref])
    return token === null ? [] : ownersOfToken(session, token)
  })
  const isUnrecorded = lookup.kind === 'judged' && lookup.explained.reason === 'contradiction.unknown-ref-of-ours'
  return { owners, exists: true, origin: ref ?? token, unrecorded: isUnrecorded ? lookup.explained.outlook?.backstop : undefined }
}
