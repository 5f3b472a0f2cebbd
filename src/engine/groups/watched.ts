/** Loads what the database knows about the machines that the backstop's loop considers. */
import { hasLeftAccount } from '../../model/account.ts'
import { isLive } from '../../model/lease/index.ts'
import { remainingMachine } from '../../model/removal/backstop.ts'
import type { RemovalTarget } from '../../model/removal/blocks.ts'
import { resourceKey } from '../../model/removal/identity.ts'
import type { Facts } from '../../model/removal/steps.ts'
import type { Config, ResourceIdentity } from '../../providers/contract.ts'
import { companionsOf, identityOf, isNewerThanBackup, knownMachine, type AttemptRow } from '../../store/attempts.ts'
import { instancesByIds, type InstanceRow } from '../../store/instances.ts'
import { leasesByIds, type LeaseRow } from '../../store/leases.ts'
import { unfinishedRemovalsOf, type RemovalRow } from '../../store/removals.ts'
import type { EngineContext } from '../context.ts'
import { factsOf, readRemovals } from '../remove/load.ts'
import type { KeepingSubject } from '../keeping/read.ts'
import { withTiming } from '../backends/timing.ts'

export interface Watched extends KeepingSubject {
  instance: InstanceRow | undefined
  /** The lease that the instance serves or last served. */
  lease: LeaseRow | undefined
  removal: { row: RemovalRow; facts: Facts } | undefined
  /** Null: it is gone, or its identity is not known yet. */
  machine: ResourceIdentity | null
  /** By its recorded members. */
  target: RemovalTarget
}

export const isInUse = ({ lease, instance, attempt }: Watched): boolean =>
  lease !== undefined && instance?.attempt_id === attempt.id && (isLive(lease.state) || lease.release_deletes === 0)

const machineOf = (attempt: AttemptRow, facts: Facts | undefined): ResourceIdentity | null => {
  if (facts) return attempt.machine_ended_at === null || facts.removal.kind === 'orphan' ? remainingMachine(facts) : null
  if (attempt.orphan !== null) return knownMachine(attempt)
  return attempt.outcome === 'absent' || attempt.machine_ended_at !== null ? null : identityOf(attempt)
}

/** Leaves out the attempts whose backend was deleted or has left their account, or whose provider this coordinator lacks. */
export const loadWatched = (context: EngineContext, attempts: readonly AttemptRow[], now: number): Promise<Watched[]> =>
  context.store.read(async (session) => {
    const instanceIds = attempts.map((attempt) => attempt.instance_id)
    const instances = new Map((await instancesByIds(session, instanceIds)).map((row) => [row.id, row]))
    const leaseIds = [...instances.values()].flatMap((row) => row.lease_id ?? [])
    const leases = new Map<string, LeaseRow>((await leasesByIds(session, leaseIds)).map((row) => [row.id, row]))
    const attemptIds = attempts.map(({ id }) => id)
    const removalIds = (await unfinishedRemovalsOf(session, attemptIds)).map(({ id }) => id)
    const works = new Map((await readRemovals(session, removalIds, now)).map((work) => [work?.attempt.id, work]))
    const backends = await session.db.selectFrom('backends').select(['project', 'name', 'provider', 'scope', 'config']).execute()
    return attempts.flatMap((attempt): Watched[] => {
      const backend = backends.find(({ project, name }) => project === attempt.project && name === attempt.backend)
      const loaded = context.providers.get(backend?.provider ?? '')
      if (!backend || !loaded) return []
      const config = JSON.parse(backend.config) as Config
      const provider = withTiming(loaded, config)
      const instance = instances.get(attempt.instance_id)
      const isOver = attempt.outcome === 'abandoned' || attempt.outcome === 'absent'
      if (isOver && hasLeftAccount(backend, attempt.scope)) return []
      const work = works.get(attempt.id)
      const removal = work && { row: work.removal, facts: factsOf(context, work) }
      const machine = machineOf(attempt, removal?.facts)
      const known = [machine ?? [], removal?.facts.removal.members ?? [], removal?.facts.removal.planned ?? []].flat()
      const isOrphan =
        (attempt.orphan !== null || (isNewerThanBackup(attempt) && attempt.outcome !== 'absent')) &&
        (removal === undefined || removal.facts.removal.kind === 'orphan' || work?.removal.state === 'gave-up')
      const target = {
        resourceKeys: [...known, ...companionsOf(attempt)].map(({ location, nativeId }) => resourceKey(provider.name, location, nativeId)),
        instanceId: attempt.instance_id,
        leaseId: instance?.lease_id ?? null,
        project: attempt.project,
        scope: attempt.scope,
      }
      const lease = leases.get(instance?.lease_id ?? '')
      return [{ attempt, provider, config, standing: isOrphan ? 'orphan' : 'own', known, instance, lease, removal, machine, target }]
    })
  })
