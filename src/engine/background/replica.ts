/** Identifies this replica, and detects others that are verifiably dead. */
import { hostname, uptime } from 'node:os'
import { bootId, findMachineId, pidNamespaceInode, processAlive, processStart } from '../../lib/host.ts'
import type { ReplicaSettings } from '../../model/settings/replica.ts'
import { voidControllerLocks } from '../../store/swarm/applications.ts'
import { queueTables, voidLocks } from '../../store/due.ts'
import { insertReplica, markStopped, runningReplicas, type ReplicaRow } from '../../store/replicas.ts'
import type { Tx } from '../../store/store.ts'
import type { EngineContext } from '../context.ts'
import type { RetainPolicy } from './retention.ts'

export type Self = Omit<ReplicaRow, 'started_at' | 'alive_at' | 'stopped_at' | 'skew_ms' | 'jumped_at'>

/** The identity of this process. If the host does not provide it, other replicas can only wait for its locks to expire. */
export const describeSelf = (id: string, version: string, settings: ReplicaSettings): Self => ({
  id,
  host: hostname(),
  // Without a machine id, replicas of the same boot still recognize each other.
  machine_id: findMachineId() ?? `unknown-${bootId() ?? id}`,
  boot_id: bootId() ?? `unknown-${id}`,
  pid_namespace: pidNamespaceInode('self') ?? `unknown-${id}`,
  pid: process.pid,
  pid_start: processStart(process.pid) ?? '',
  version,
  settings: JSON.stringify(settings),
})

const dayMs = 86_400_000

/** The settings that all replicas of a database should share. */
export const sharedSettings = (context: EngineContext, eventsTtlMs: number, retain: RetainPolicy): ReplicaSettings => ({
  fourEyes: context.fourEyes,
  limitPerSweep: context.limits.perSweep,
  limitSharePercent: context.limits.sharePercent,
  limitPerDay: context.limits.perDay,
  maxLeasesPerProject: context.caps.leasesPerProject,
  maxLeasesPerOwner: context.caps.leasesPerOwner,
  maxCreatesPerProject: context.caps.createsPerProject,
  maxCreatesPerOwner: context.caps.createsPerOwner,
  eventsTtlSeconds: eventsTtlMs / 1000,
  retainLeasesDays: retain.leasesMs / dayMs,
  retainFindingsDays: retain.findingsMs / dayMs,
  retainSweepsDays: retain.sweepsMs / dayMs,
  ...Object.fromEntries(
    [...context.providers.keys()].flatMap((provider): [string, ReplicaSettings[string]][] => {
      const { mode, intervalMs, graceMs } = context.sweepSettings(provider)
      return [
        [`sweep.${provider}.mode`, mode.value],
        [`sweep.${provider}.intervalSeconds`, intervalMs.value / 1000],
        [`sweep.${provider}.graceSeconds`, graceMs.value / 1000],
        [`rate.${provider}.callsPerSecond`, context.callsPerSecond(provider)],
      ]
    }),
  ),
})

/** The replica ran on this machine, and either in an earlier boot or as a process that no longer exists. */
const isDead = (self: Self, other: ReplicaRow, now: number): boolean => {
  if (other.id === self.id || other.machine_id !== self.machine_id) return false
  // Machines from one image may share an id. A heartbeat after this machine's boot must come from another machine.
  if (other.boot_id !== self.boot_id) return other.alive_at < now - uptime() * 1000
  return other.pid_namespace === self.pid_namespace && !processAlive(other.pid, other.pid_start)
}

/** Releases the locks of verifiably dead replicas at once. Other locks must expire. */
export const releaseDeadReplicas = async (tx: Tx, self: Self): Promise<string[]> => {
  const dead = (await runningReplicas(tx)).filter((row) => isDead(self, row, tx.now)).map((row) => row.id)
  await markStopped(tx, dead)
  for (const table of queueTables) await voidLocks(tx, table, dead)
  await voidControllerLocks(tx, dead)
  return dead
}

/** @param skewMs this process's wall clock minus the database's clock */
export const register = (tx: Tx, self: Self, skewMs: number): Promise<void> => insertReplica(tx, { ...self, skew_ms: Math.round(skewMs) })
