/**
 * Rechecks the resources of open findings that this listing does not show as managed: they lost their ref, have another one, or are hidden
 * from the listing. If a record or an immutable attribute proves ownership, only an exact not-found resolves the finding. A resource that
 * still exists stays reported, but is never deleted on the evidence of an old listing (I5).
 */
import { sql } from 'kysely'
import { eachBounded } from '../../lib/bounded.ts'
import { redact } from '../../lib/redact.ts'
import type { ScopeId } from '../../model/ids.ts'
import type { Inventory } from '../../model/sweep/inventory.ts'
import { reasonOf } from '../../model/sweep/verdict-reasons.ts'
import { membersOf, type FindingMember } from '../../model/findings/evidence.ts'
import { resourceKey } from '../../model/removal/identity.ts'
import type { Contradiction, OwnershipTags } from '../../providers/contract.ts'
import { among } from '../../store/bulk.ts'
import type { FindingRow } from '../../store/findings.ts'
import type { Session } from '../../store/store.ts'
import type { EngineContext } from '../context.ts'
import { callProvider, unknownOutcome } from '../backends/call.ts'
import { couldShow, openFindingsOf } from './findings.ts'
import type { Classified } from './classify.ts'
import type { SweepWork } from './load.ts'
import type { Recheck, Rechecks } from '../reports/member-snapshot.ts'

export const atOnce = 8
/** Later sweeps check the rest. */
export const mostReads = 500

export type Member = FindingMember & { immutableId: string }

/** The resource's current tags, which may have been changed, place it outside this project, and that verdict opens no finding. */
const isUnmanaged = ({ verdict }: Classified): boolean =>
  (verdict.kind === 'foreign' || verdict.reason === 'held.other-project') && !reasonOf(verdict.reason).finding

export const keyOf = (one: { location?: string; kind?: string; immutableId?: string }): string =>
  `${one.location ?? ''}\n${one.kind ?? ''}\n${one.immutableId ?? ''}`

/** The codes of findings whose ownership a sweep has already verified. */
const provedCodes: ReadonlySet<string> = new Set(['orphan', 'left-behind'])

type Records = Record<'keys' | 'tokens' | 'bound' | 'boundTokens', Set<string>>

/**
 * The keys (see `keyOf`) and tokens that this project's attempts recorded for these members, and the keys and tokens bound to active instances.
 * An id alone is not an identity.
 */
export const recordsOf = async (session: Session, project: string, scope: string, members: readonly Member[]): Promise<Records> => {
  const ids = [...new Set(members.map((one) => one.immutableId))]
  if (ids.length === 0)
    return { keys: new Set<string>(), tokens: new Set<string>(), bound: new Set<string>(), boundTokens: new Set<string>() }
  const tokens = [...new Set(members.flatMap((one) => (one.fixedAttemptToken == null ? [] : [one.fixedAttemptToken])))]
  const rows = await session.db
    .selectFrom('attempts')
    .leftJoin('instances', 'instances.attempt_id', 'attempts.id')
    .select(['attempts.location', 'attempts.kind', 'attempts.immutable_id', 'attempts.token', 'instances.state'])
    .where('attempts.project', '=', project)
    .where('attempts.scope', '=', scope as ScopeId)
    .where(sql<boolean>`(attempts.immutable_id in ${among(session, ids)} or attempts.token in ${among(session, tokens)})`)
    .execute()
  const active = rows.filter((row) => row.state === 'provisioning' || row.state === 'idle' || row.state === 'busy')
  const keysOf = (some: typeof rows): Set<string> =>
    new Set(some.map(({ location, kind, immutable_id: id }) => keyOf({ location, kind: kind ?? '', immutableId: id ?? '' })))
  return {
    keys: keysOf(rows),
    tokens: new Set(rows.map((row) => row.token)),
    bound: keysOf(active),
    boundTokens: new Set(active.map((row) => row.token)),
  }
}

/** A listing skips the machine of an active instance and the companions of its attempt, so they are not missing from it. */
export const isInUse = (member: Member, records: Records, ownerKind: string): boolean =>
  records.bound.has(keyOf(member)) || (member.kind !== ownerKind && records.boundTokens.has(member.fixedAttemptToken ?? ''))

const isManaged = (row: FindingRow, member: Member, records: Records): boolean =>
  provedCodes.has(row.code) ||
  records.keys.has(keyOf(member)) ||
  (member.fixedAttemptToken != null && records.tokens.has(member.fixedAttemptToken))

const nameOf = ({ kind = 'resource', nativeId }: Member): string => `${kind} ${nativeId}`

type Tags = Pick<OwnershipTags, 'ref' | 'installation'>

/** The changed tag that keeps a resource from being listed as managed. Null: the listing should have shown it. */
const tagChange = ({ ref, installation }: Tags, own: Tags): string | null => {
  if (ref !== own.ref) return ref === null ? 'without its ref tag' : `with the ref ${ref}, which is not its own`
  return installation === null || installation === own.installation ? null : `with the tag of installation ${redact(installation)}`
}

/** Null: the resource is gone, or another one has its name. */
export const readOne = async (work: SweepWork, scope: string, own: Tags, member: Member, signal: AbortSignal): Promise<Recheck | null> => {
  const { location, kind = '', nativeId, immutableId, facts = {} } = member
  const identity = { scope: scope as ScopeId, location, kind, nativeId, immutableId, facts }
  const unknown = (error: string): Recheck => ({
    why: `${nameOf(member)} is no longer listed as managed, and a lookup by id failed: ${error}`,
    hidden: true,
    members: [member],
  })
  const read = await callProvider(work.provider, 'a lookup by id', { signal, ifThrottled: 'defer', failed: unknownOutcome }, (call) =>
    work.provider.read(identity, work.config, call),
  )
  if (read.kind === 'unknown') return unknown(read.error)
  if (read.kind !== 'present' || read.found.existence === 'gone') return null
  const change = tagChange(read.found.tags, own)
  const why = `${nameOf(member)} is no longer listed as managed, but a lookup by id finds it ${change ?? 'with its own ref'}`
  return { why, hidden: change === null, members: [member] }
}

/** One hidden member makes the listing unreliable for the whole group. */
const together = (all: readonly Recheck[]): Recheck | null => {
  const first = all.find((one) => one.hidden) ?? all[0]
  return first === undefined ? null : { ...first, members: all.flatMap((one) => one.members) }
}

/**
 * Reads the unlisted members of open findings from the provider. Writes nothing.
 * @returns with the ids of the findings whose leader is gone
 */
export const recheckFindings = async (
  context: EngineContext,
  work: SweepWork,
  scope: string,
  inventory: Inventory,
  classified: readonly Classified[],
  unreported: readonly Contradiction[],
  signal: AbortSignal,
): Promise<{ rechecks: Rechecks; gone: string[] }> => {
  const gone: string[] = []
  const rechecks: Map<string, Recheck | null> = new Map()
  const managed = classified.filter((one) => !isUnmanaged(one))
  const targets = new Set(managed.map((one) => one.target))
  const stillShown = new Set(unreported.map((one) => resourceKey(work.backend.provider, one.location, one.nativeId)))
  const open = (await context.store.read((session) => openFindingsOf(session, work, scope))).filter(
    (row) => couldShow({ work, inventory }, row) && !stillShown.has(row.target_id),
  )
  // A member that is listed in another group is reported or tracked there.
  const seen = new Set(managed.flatMap((one) => one.group.members.map(({ resource }) => keyOf(resource))))
  const membersIn = (row: FindingRow): Member[] =>
    membersOf(row).filter((one): one is Member => typeof one.immutableId === 'string' && !seen.has(keyOf(one)))
  // This includes groups whose leader is listed: a member missing from one listing is not thereby gone.
  const unseen = open.map((row) => ({ row, members: membersIn(row) }))
  for (const { row, members } of unseen) if (members.length === 0) rechecks.set(row.id, null)
  const missing = unseen.filter(({ members }) => members.length > 0)
  if (missing.length === 0) return { rechecks, gone }
  const records = await context.store.read((session) =>
    recordsOf(
      session,
      work.backend.project,
      scope,
      missing.flatMap((one) => one.members),
    ),
  )
  const asked = missing.map(({ row, members }) => ({
    row,
    members: members.filter((one) => !isInUse(one, records, work.provider.ownerKind) && isManaged(row, one, records)),
  }))
  let reads = 0
  await eachBounded(asked, atOnce, async ({ row, members }) => {
    if (signal.aborted) return
    const listed = targets.has(row.target_id)
    if (reads + members.length > mostReads) {
      // Members that were not read count as hidden.
      if (listed) rechecks.set(row.id, { why: `${members.map(nameOf).join(', ')} has not been looked up yet`, hidden: true, members })
      return
    }
    reads += members.length
    const still: Recheck[] = []
    for (const member of members) {
      // If the whole group is unlisted, one remaining member is enough.
      if (!listed && still.length > 0) break
      const one = await readOne(work, scope, { ref: row.ref, installation: context.installation.installation_id }, member, signal)
      if (one !== null) still.push(one)
      else if (resourceKey(work.backend.provider, member.location, member.nativeId) === row.target_id) gone.push(row.id)
    }
    rechecks.set(row.id, together(still))
  })
  return { rechecks, gone }
}
