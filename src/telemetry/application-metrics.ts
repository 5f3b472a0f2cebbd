/** Sync, health and prune metrics for each Swarm application, from the status that the active controller recorded. */
import { Counter, Gauge, Registry } from 'prom-client'

type Application = Record<'name' | 'sync' | 'health' | 'drift', string> & {
  clusterId: string | null
  failures: number
  syncedAt: number | null
}
interface Sweep {
  clusterId: string
  gate: string
  items: readonly { application: string | null; stage: string }[]
}

export interface ApplicationFacts {
  status: { applications: readonly Application[]; sweeps: readonly Sweep[] }
  pruned: readonly { application: string; count: number }[]
}

export const applicationMetrics = ({ status: { applications, sweeps }, pruned }: ApplicationFacts): Registry => {
  const registry = new Registry()
  const options = (name: string, help: string, more: string[]) => ({
    name: `leasehold_application_${name}`,
    help,
    labelNames: ['application', ...more],
    registers: [registry],
  })
  const gauge = (name: string, help: string, ...more: string[]): Gauge => new Gauge(options(name, help, more))
  for (const axis of ['sync', 'health', 'drift'] as const) {
    const current = gauge(`${axis}_status`, `1 for the current ${axis} status of an application.`, 'status')
    for (const one of applications) current.set({ application: one.name, status: one[axis] }, 1)
  }
  const failures = gauge('sync_failures', 'Consecutive failed reconciliations.')
  const syncedAt = gauge('last_sync_timestamp_seconds', 'When the application was last found or brought in sync.')
  const blocked = gauge('prune_blocked', 'Whether prune is blocked on the application’s Swarm.')
  for (const { name: application, clusterId, ...one } of applications) {
    failures.set({ application }, one.failures)
    if (one.syncedAt !== null) syncedAt.set({ application }, one.syncedAt / 1000)
    blocked.set({ application }, sweeps.find((sweep) => sweep.clusterId === clusterId)?.gate === 'open' ? 0 : 1)
  }
  const candidates = gauge('prune_candidates', 'Releases with something to prune, by stage.', 'stage')
  for (const { application, stage } of sweeps.flatMap(({ items }) => items))
    if (application !== null) candidates.inc({ application, stage })
  const total = new Counter(options('pruned_total', 'Prune removals whose deletion was verified.', []))
  for (const { application, count } of pruned) total.inc({ application }, count)
  return registry
}
