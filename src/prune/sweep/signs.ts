/** Gathers the signs that a deletion may be a mistake. */
import { iso } from '../../lib/iso-time.ts'
import { sameHold } from '../../model/prune/sweep/gate.ts'
import { needsRollout, noWait, rolloutWait, volumeWait, type RolloutWait } from '../../model/prune/sweep/ordering.ts'
import type { Outage, PruneRemoval, Unit, UnitObject, Wanted } from '../../model/prune/sweep/unit.ts'
import { Paused, type Sweep } from './context.ts'
import { applicationsWanting } from './object-facts.ts'
import type { Declaration } from './declarations.ts'

/** Those of a release's objects and volumes that a declaration wants. */
export const wantedIn = (
  { declared, clusterId }: Sweep,
  release: string,
  objects: readonly UnitObject[],
  volumes: readonly string[],
): Wanted[] =>
  [...objects, ...volumes.map((name) => ({ kind: 'volume' as const, name }))]
    .filter((object) => applicationsWanting(declared, clusterId, object, release).length > 0)
    .map(({ kind, name }) => ({ kind, name }))

type Dropped = Pick<Unit, 'application' | 'rule'>

const dependentsOf = ({ declared }: Sweep, unit: Dropped): Declaration[] => declared.applications.filter((one) => needsRollout(unit, one))

interface RolloutTerms extends RolloutWait {
  volumesWaitFor: string | null
  /** Set if a commit that had worked is failing now. */
  outage: Outage | null
  proof: string[]
}

/** What a unit's deletion still needs from the rollouts of its application or its successors, or else the evidence that it needs nothing. */
export const rolloutTerms = (sweep: Sweep, unit: Dropped): RolloutTerms => {
  const terms: RolloutTerms = { ...noWait, volumesWaitFor: null, outage: null, proof: [] }
  for (const declaration of dependentsOf(sweep, unit)) {
    const { application, rollout, progress, commit } = declaration
    const override = sweep.overrides.find((one) => sameHold(one, { ...declaration, code: 'not-worked' }))
    if (override !== undefined) {
      terms.proof.push(`the wait for the commit of ${application} was overridden (${override.id})`)
      continue
    }
    const wait = rolloutWait(application, progress, rollout)
    terms.stoppedBy ??= wait.stoppedBy
    terms.waitsFor ??= wait.waitsFor
    terms.settling ??= wait.settling
    terms.volumesWaitFor ??= volumeWait(application, rollout.services)
    if (rollout.workedAt === null) continue
    terms.proof.push(`the commit of ${application} had rolled out successfully by ${iso(rollout.workedAt)}`)
    if (rollout.state === 'failed') terms.outage ??= { application, commit, why: rollout.why }
  }
  return terms
}

/**
 * Reads the application's services and tasks again before a deletion.
 * @throws Paused unless its commit still counts as having worked
 */
export const requireWorked = async ({ sweep, removal }: { sweep: Sweep; removal: PruneRemoval }, kind: Wanted['kind']): Promise<void> => {
  const { application, body } = removal
  await sweep.recheck([application])
  const terms = rolloutTerms({ ...sweep, declared: sweep.declarations() }, { application, rule: body.rule })
  const why = terms.waitsFor ?? terms.settling?.why ?? (kind === 'volume' ? terms.volumesWaitFor : null)
  if (why !== null) throw new Paused(why)
}

/** The outage that an earlier removal of this release caused, unless there has been a commit since. */
export const outageIn = (sweep: Sweep, earlier: readonly PruneRemoval[], unit: Dropped & { uid: string }): Outage | undefined =>
  earlier
    .flatMap(({ body }) => (body.uid === unit.uid ? (body.outage ?? []) : []))
    .find(({ commit }) => dependentsOf(sweep, unit).some((one) => one.commit === commit))

/** The volumes that others used while an earlier removal of this release was open. */
export const takenOverIn = (earlier: readonly PruneRemoval[], uid: string): string[] => {
  const wanted = earlier.flatMap(({ body }) => (body.uid === uid ? (body.wanted ?? []) : []))
  return [...new Set(wanted.flatMap(({ kind, name }) => (kind === 'volume' ? [name] : [])))]
}
