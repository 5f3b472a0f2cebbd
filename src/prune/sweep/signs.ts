/** Gathers the signs that a deletion may be a mistake. */
import { iso } from '../../lib/iso-time.ts'
import { sameHold } from '../../model/prune/sweep/gate.ts'
import { needsRollout, noWait, rolloutWait, type RolloutWait } from '../../model/prune/sweep/ordering.ts'
import type { PruneRemoval, PruneRule, UnitObject, Wanted } from '../../model/prune/sweep/unit.ts'
import { Paused, type Sweep } from './context.ts'
import { applicationsWanting } from './object-facts.ts'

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

/** What a unit's deletion still needs from its application's rollout, or else the evidence that it needs nothing. */
export const rolloutTerms = ({ declared, overrides }: Sweep, application: string, rule: PruneRule): RolloutWait & { proof: string[] } => {
  const declaration = declared.applications.find((one) => one.application === application)
  if (declaration === undefined || !needsRollout(rule, declaration.policy)) return { ...noWait, proof: [] }
  const { rollout, progress } = declaration
  const override = overrides.find((one) => sameHold(one, { ...declaration, code: 'not-worked' }))
  if (override !== undefined) return { ...noWait, proof: [`the wait for the commit of ${application} was overridden (${override.id})`] }
  const proof = rollout.workedAt === null ? [] : [`the commit of ${application} had rolled out successfully by ${iso(rollout.workedAt)}`]
  return { ...rolloutWait(application, progress, rollout), proof }
}

/**
 * Reads the application's services and tasks again before a deletion.
 * @throws Paused unless its commit still counts as having worked
 */
export const requireWorked = async ({ sweep, removal }: { sweep: Sweep; removal: PruneRemoval }): Promise<void> => {
  const { application, body } = removal
  await sweep.recheck([application])
  const { waitsFor, settling } = rolloutTerms({ ...sweep, declared: sweep.declarations() }, application, body.rule)
  const why = waitsFor ?? settling?.why
  if (why !== undefined) throw new Paused(why)
}

/** The volumes that others used while an earlier removal of this release was open. */
export const takenOverIn = (earlier: readonly PruneRemoval[], uid: string): string[] => {
  const wanted = earlier.flatMap(({ body }) => (body.uid === uid ? (body.wanted ?? []) : []))
  return [...new Set(wanted.flatMap(({ kind, name }) => (kind === 'volume' ? [name] : [])))]
}
