/** The backstops of many orphans at once, for the lists that call them reported, waiting or blocked. Calls no provider. */
import { backstopNote } from '../../model/explain/backstop-text.ts'
import { type Cause, forecastOf, type Outlook } from '../../model/explain/forecast.ts'
import { resourcesOf } from '../../model/findings/evidence.ts'
import { resourceKey } from '../../model/removal/identity.ts'
import { isOpenRemoval } from '../../model/removal/state.ts'
import type { Config } from '../../providers/contract.ts'
import { listBackends } from '../../store/backends.ts'
import { rowsIn } from '../../store/bulk.ts'
import type { FindingRow } from '../../store/findings.ts'
import { activeHolds, listFreezes } from '../../store/holds.ts'
import { unfinishedRemovalsOf } from '../../store/removals.ts'
import type { Session } from '../../store/store.ts'
import { withTiming } from '../backends/timing.ts'
import type { EngineContext } from '../context.ts'
import { blocksAmong, orphanPostponed, withBackstopOf } from './scene.ts'
import { providerOfTarget, storedVerdictOf } from './verdicts.ts'

const byId = <Row extends { id: string }>(rows: readonly Row[]): Map<string | null | undefined, Row> =>
  new Map(rows.map((row) => [row.id, row]))

const isOrphanMachine = ({ state, code, has_machine: hasMachine }: FindingRow): boolean =>
  state === 'open' && hasMachine === 1 && (code === 'orphan' || code === 'protected')

/**
 * @param approved the targets whose deletion is approved, but may not have begun
 * @returns by finding id, when and how its machine's backstop ends it; nothing for a finding without one
 */
export const orphanBackstops = async (
  session: Session,
  context: EngineContext,
  findings: readonly FindingRow[],
  now: number,
  approved: ReadonlySet<string> = new Set(),
): Promise<Map<string, string>> => {
  const orphans = findings.filter(isOrphanMachine)
  const notes = new Map<string, string>()
  if (orphans.length === 0) return notes
  const attemptIds = orphans.flatMap((row) => row.attempt_id ?? [])
  const attempts = byId(await rowsIn(session, 'attempts', 'id', attemptIds))
  const instanceIds = [...attempts.values()].map((row) => row.instance_id)
  const instances = byId(await rowsIn(session, 'instances', 'id', instanceIds))
  const leaseIds = [...instances.values()].flatMap((row) => row.lease_id ?? [])
  const leases = byId(await rowsIn(session, 'leases', 'id', leaseIds))
  const removals = await unfinishedRemovalsOf(session, attemptIds)
  const ordered = new Set<string | null>(removals.filter(({ state }) => isOpenRemoval(state)).map((row) => row.attempt_id))
  const backends = await listBackends(session, null)
  const configs = new Map(backends.map(({ project, name, config }) => [`${project}/${name}`, JSON.parse(config) as Config]))
  const blocksOn = blocksAmong(await activeHolds(session, now), await listFreezes(session))
  for (const row of orphans) {
    const attempt = attempts.get(row.attempt_id)
    if (!attempt) continue
    const name = providerOfTarget(row.target_id)
    const instance = instances.get(attempt.instance_id) ?? null
    const lease = leases.get(instance?.lease_id) ?? null
    const resourceKeys = resourcesOf(row).map(({ location, nativeId }) => resourceKey(name, location, nativeId))
    const target = {
      resourceKeys,
      instanceId: attempt.instance_id,
      leaseId: lease?.id ?? null,
      project: attempt.project,
      scope: attempt.scope,
    }
    const causes: Cause[] = ordered.has(attempt.id) || approved.has(row.target_id) ? [{ condition: 'ordered', dueAt: now }] : []
    const bare: Outlook = { causes, blocks: blocksOn(target), next: [] }
    const loaded = context.providers.get(name)
    const config = configs.get(`${attempt.project}/${attempt.backend}`) ?? null
    const scene = { provider: loaded && withTiming(loaded, config), owner: { instance, lease, findings: [] }, now }
    const isPostponed = orphanPostponed(attempt, storedVerdictOf(row)?.verdict)
    const { outlook } = withBackstopOf(scene, { outlook: bare }, { attempt, isPostponed, seenAt: row.last_seen_at })
    const note = backstopNote(forecastOf(outlook), now)
    if (note !== null) notes.set(row.id, note)
  }
  return notes
}
