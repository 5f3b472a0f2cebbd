/** Operator requests to prune: explain and override. Any replica answers them from the database. */
import type { Actor } from '../../engine/actor.ts'
import { auditOperator, requireReason } from '../../engine/operator-audit.ts'
import { uuidv7Hex } from '../../lib/ids.ts'
import { LeaseholdError } from '../../model/errors.ts'
import type { HoldOverride } from '../../model/swarm/stored.ts'
import { needsRollout } from '../model/sweep/ordering.ts'
import { servicesToOverride } from '../model/sweep/rollout-wait.ts'
import { approvalMs } from '../../model/sweep/plans.ts'
import type { ApplicationRow } from '../../store/swarm/applications.ts'
import { saveOverride } from '../../store/swarm/overrides.ts'
import { pruneRemovalsNamed, recentPruneRemovals } from '../../store/swarm/removals.ts'
import type { Store } from '../../store/store.ts'
import { rolloutHistoryIn } from '../loop/entry.ts'
import type { StatusView } from '../loop/service.ts'
import { applicationView } from '../loop/views.ts'
import { removalItem, sparedItem } from './views.ts'
import type { PruneItemView } from './view-types.ts'

/** Releases that sweeps do not report: declared and unmanaged ones. */
const unsweptReleases = ({ applications, leftovers }: StatusView): PruneItemView[] => [
  ...applications.flatMap(({ name, clusterId, declared }) =>
    clusterId === null
      ? []
      : (declared ?? []).map((release) => sparedItem({ clusterId, release, application: name, why: `${name} declares the release` })),
  ),
  ...leftovers.flatMap(({ clusterId, unmanaged }) =>
    unmanaged.map(({ release }) =>
      sparedItem({
        clusterId,
        release,
        application: null,
        why: 'objects with this stack name exist, but no signed record shows that this controller owns them',
      }),
    ),
  ),
]

/**
 * The current state, then removals, newest first. The leftovers of a pruned release follow its removal.
 * @param key an application, a release, `swarm/CLUSTER/RELEASE`, an object by name or id, a finding or a removal
 * @throws LeaseholdError not_found
 */
export const explainPrune = async (store: Store, status: StatusView, key: string): Promise<PruneItemView[]> => {
  const isNamed = (one: PruneItemView): boolean =>
    [
      one.target,
      one.release,
      one.application,
      one.finding,
      one.removal,
      ...one.volumes,
      ...one.objects.flatMap(({ name, id }) => [name, id]),
    ].includes(key)
  const now = await store.now()
  const removals = await store.read(async (session) => {
    const found = await pruneRemovalsNamed(session, key)
    for (const { clusterId } of status.sweeps)
      found.push(...(await recentPruneRemovals(session, { controllerId: status.controllerId, clusterId })))
    return [...new Map(found.map((one) => [one.id, removalItem(one, now)])).values()]
  })
  const swept = status.sweeps.flatMap((one) => one.items).filter((one) => one.removal === null)
  const others = unsweptReleases(status).filter((one) => !swept.some(({ target }) => target === one.target))
  const leftovers = others.filter((one) => one.application === null && removals.some(({ target }) => target === one.target))
  const all = [...swept, ...others.filter((one) => !leftovers.includes(one)), ...removals, ...leftovers]
  const exact = all.filter(isNamed)
  // An object that is not being pruned is explained by the release in its name.
  const items = exact.length > 0 ? exact : all.filter((one) => key.startsWith(`${one.release}_`))
  if (items.length > 0) return items
  const blind = status.sweeps.find(({ gate }) => gate === 'held' || gate === 'unknown')
  const hint =
    blind === undefined
      ? 'specify an application, a release, an object, a finding or a removal'
      : `resources cannot be evaluated right now (${blind.why})`
  throw new LeaseholdError('not_found', `prune has no record of "${key}": ${hint}`)
}

/** The override that would end prune's wait for the application's deployed commit; undefined if prune does not wait for it. */
const rolloutBlock = async (store: Store, status: StatusView, row: ApplicationRow): Promise<Omit<HoldOverride, 'id'> | undefined> => {
  const { name, sync, rollout, policy } = applicationView(row)
  const dependent = { application: name, policy, formerNames: rolloutHistoryIn(row).formerNames ?? [] }
  const names = status.applications.map((one) => one.name)
  const items = status.sweeps.flatMap((one) => one.items).filter(({ rule }) => rule !== null)
  const isAwaited = items.some(
    ({ application, rule }) => application !== null && rule !== null && needsRollout({ application, rule }, dependent, names),
  )
  const removals = await store.read((session) => Promise.all(items.map((one) => pruneRemovalsNamed(session, one.target))))
  // Only a release's last outage counts, and only while its services wait for another attempt.
  const waiting = new Set(items.flatMap((one) => (one.removal === null ? one.objects.map(({ id }) => id) : [])))
  const broken = removals
    .flatMap((all) => all.find(({ body }) => body.outage !== undefined && body.members.some(({ id }) => waiting.has(id))) ?? [])
    .flatMap(({ application, body }) => ([application, body.outage?.application].includes(name) ? (body.outage?.services ?? []) : []))
  const services = servicesToOverride(
    isAwaited && sync === 'synced' ? rollout.services : [],
    broken.map((one) => one.name),
  )
  if (services.failing.length + services.awaited.length === 0) return undefined
  return { application: name, code: 'not-worked', specHash: row.spec_hash, commit: row.commit_id, services }
}

/**
 * Lets prune continue although an application cannot be planned, or its commit has not worked. The override lasts a day, and only while
 * the application's spec and commit stay as they were shown.
 * @throws LeaseholdError bad_request
 */
export const overrideBlock = async (
  store: Store,
  status: StatusView,
  actor: Actor,
  row: ApplicationRow,
  reason: string,
): Promise<{ application: string; endsAt: number; services?: string[] }> => {
  requireReason(reason)
  const { application } = row
  const [hold = await rolloutBlock(store, status, row)] = status.sweeps
    .flatMap((one) => one.heldBy)
    .flatMap((one) => (one.application === application ? (one.overridable ?? []) : []))
  if (hold === undefined)
    throw new LeaseholdError(
      'bad_request',
      `"${application}" is not blocking prune with a missing plan, or with a deployed commit that has not worked; run "leasehold swarm status" to see what is`,
    )
  return store.write(async (tx) => {
    const override: HoldOverride = { ...hold, id: `ov_${uuidv7Hex(tx.now)}` }
    const endsAt = tx.now + approvalMs
    await saveOverride(tx, status.controllerId, override, endsAt)
    await auditOperator(tx, actor, { project: null, scope: null }, { action: 'prune-let-pass', ...override, reason })
    const { services } = override
    return { application, endsAt, ...(services && { services: [...services.failing, ...services.awaited] }) }
  })
}
