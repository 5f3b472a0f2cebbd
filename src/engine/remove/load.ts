/** Loads what the state machine needs to know, for many removals at once. */
import { hasLeftAccount } from '../../model/account.ts'
import { scratchLabelOf } from '../../model/keeping/scratch.ts'
import type { RemovalTarget } from '../../model/removal/blocks.ts'
import { blockOf } from '../../model/removal/decide.ts'
import { resourceKey } from '../../model/removal/identity.ts'
import { parseRemoval } from '../../model/removal/parse.ts'
import { identitiesOf, plannedOf } from '../../model/removal/record.ts'
import type { Facts } from '../../model/removal/steps.ts'
import { companionsOf, identityOf, isNewerThanBackup, keepingRecordOf, type AttemptRow } from '../../store/attempts.ts'
import { projectsSharing } from '../../store/backends.ts'
import { rowsIn } from '../../store/bulk.ts'
import { instancesByIds } from '../../store/instances.ts'
import { leasesByIds } from '../../store/leases.ts'
import { readObstacles, type Obstacles } from '../../store/obstacles.ts'
import { removalsByIds, type RemovalRow } from '../../store/removals.ts'
import type { Session, Store } from '../../store/store.ts'
import type { EngineContext } from '../context.ts'
import { hostPolicy } from '../backends/host-policy.ts'
import { creatorOf } from '../keeping/ownership.ts'
import { labelsOfOlderAttempts, requestedFrom } from '../keeping/requested.ts'

export interface RemovalWork extends Obstacles {
  removal: RemovalRow
  attempt: AttemptRow
  config: Record<string, unknown>
  /** The backend was deleted, so the settings that reach its account are unknown. */
  backendMissing: boolean
  /** The backend was removed, or has moved to another account. */
  isAccountLeft: boolean
  target: RemovalTarget
  /** The labels of its lease or fleet, if the attempt has no record of its request. */
  requestedLabels: Record<string, string>
  isRetained: boolean
  loadedAt: number
}

/** A hold on any of these resources blocks the whole removal. */
export const resourceKeysOf = (removal: RemovalRow, attempt: AttemptRow): string[] => [
  resourceKey(removal.provider, attempt.location, attempt.native_id ?? `${attempt.ref}-${attempt.number}`),
  ...[...identitiesOf(removal), ...plannedOf(removal), ...companionsOf(attempt)].map((member) =>
    resourceKey(removal.provider, member.location, member.nativeId),
  ),
]

/** Returns them in the order of the ids; undefined where the removal or its attempt does not exist. */
export const readRemovals = async (session: Session, ids: readonly string[], now: number): Promise<(RemovalWork | undefined)[]> => {
  const rows = await removalsByIds(session, ids)
  if (rows.length === 0) return ids.map(() => undefined)
  const attemptIds = rows.map((row) => row.attempt_id)
  const attempts = new Map((await rowsIn(session, 'attempts', 'id', attemptIds)).map((row) => [row.id, row]))
  const backends = await session.db.selectFrom('backends').select(['project', 'name', 'provider', 'scope', 'config']).execute()
  const backendsByKey = new Map(backends.map((row) => [`${row.provider} ${row.project}/${row.name}`, row]))
  const { holds, frozenScopes } = await readObstacles(session, now)
  // The instance gives the lease of a sweep's removal, whose hold also applies, and the age of the ref during a stop.
  const instanceIds = rows.filter((row) => row.lease_id === null || frozenScopes.length > 0).map((row) => row.instance_id)
  const instances = new Map((await instancesByIds(session, instanceIds)).map((row) => [row.id, row]))
  const olderLabels = await labelsOfOlderAttempts(session, [...attempts.values()])
  // Only a vanished machine's removal can begin while its lease retains the box.
  const leaseIds = rows.flatMap((row) => (row.cause === 'vanished' ? (row.lease_id ?? []) : []))
  const leases = leaseIds.length === 0 ? [] : await leasesByIds(session, leaseIds)
  const removals = new Map(rows.map((row) => [row.id as string, row]))
  return ids.map((id) => {
    const removal = removals.get(id)
    const attempt = removal && attempts.get(removal.attempt_id)
    if (!removal || !attempt) return undefined
    const backend = backendsByKey.get(`${removal.provider} ${removal.project}/${removal.backend}`)
    const instance = instances.get(removal.instance_id)
    return {
      removal,
      attempt,
      backendMissing: backend === undefined,
      isAccountLeft: hasLeftAccount(backend, removal.scope),
      config: JSON.parse(backend?.config ?? '{}') as Record<string, unknown>,
      holds,
      frozenScopes,
      loadedAt: now,
      requestedLabels: olderLabels.get(attempt.id) ?? {},
      isRetained: leases.some((lease) => lease.id === removal.lease_id && lease.release_deletes === 0),
      target: {
        resourceKeys: resourceKeysOf(removal, attempt),
        instanceId: removal.instance_id,
        leaseId: removal.lease_id ?? instance?.lease_id ?? null,
        project: removal.project,
        ...(isNewerThanBackup(attempt) && { otherProjects: projectsSharing(backends, attempt) }),
        scope: removal.scope,
        madeAt: attempt.opened_at,
        issuedAt: instance?.created_at,
      },
    }
  })
}

export const loadRemovals = async (store: Store, ids: readonly string[]): Promise<(RemovalWork | undefined)[]> => {
  const now = await store.now()
  return store.read((session) => readRemovals(session, ids, now))
}

export const settingsOf = (context: EngineContext, provider: string): Pick<Facts, 'mode' | 'hostPolicy'> => ({
  mode: context.sweepSettings(provider).mode.value,
  hostPolicy: hostPolicy(context, provider),
})

/** The input of `nextStep` before any read. */
export const factsOf = (context: EngineContext, work: RemovalWork): Facts => {
  const { attempt, config } = work
  const provider = context.providers.get(work.removal.provider)
  const removal = parseRemoval(work.removal, config, {
    ...creatorOf(context, attempt),
    scope: attempt.scope,
    attemptId: attempt.id,
    instanceId: attempt.instance_id,
    deadlineAt: attempt.deadline_at,
    machine: identityOf(attempt),
    scratchLabel: scratchLabelOf(config),
    policyLabels: context.sweepSettings(work.removal.provider).policyLabels,
    // A provider may reject the empty settings of a deleted backend.
    ...keepingRecordOf(attempt, () => requestedFrom(work.backendMissing ? undefined : provider, config, work.requestedLabels)),
  })
  const settings = settingsOf(context, removal.provider)
  return {
    removal,
    block: blockOf(removal, work, settings.mode),
    provider: provider
      ? {
          ownerKind: provider.ownerKind,
          hostKind: provider.hosts?.kind,
          inspects: provider.inspect !== undefined,
          addsLabels: provider.addLabels !== undefined,
          // Lazy, because a provider may reject the empty settings of a deleted backend.
          get topology() {
            return provider.topology?.(config)
          },
        }
      : null,
    backendMissing: work.backendMissing,
    isDirect: context.direct === true,
    isRetained: work.isRetained,
    reads: {},
    now: work.loadedAt,
    ...settings,
  }
}
