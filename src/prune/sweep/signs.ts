/** Gathers the signs that a deletion may be a mistake. */
import { healthOf } from '../../model/prune/health.ts'
import { whyDegraded } from '../../model/prune/sweep/ordering.ts'
import type { PruneRemoval, UnitObject, Wanted } from '../../model/prune/sweep/unit.ts'
import type { Observation } from '../apply/observe.ts'
import type { Sweep } from './context.ts'
import type { Declaration } from './declarations.ts'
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

/** Uses the sweep's own snapshot, because the application's last reconciliation may be hours old. */
export const degradedIn = ({ objects, tasks }: Observation, { application, policy, releases }: Declaration): string | null => {
  const names = releases.flatMap((one) => one.services.map(({ Name }) => Name))
  return whyDegraded(application, policy, healthOf(names, objects.services, tasks).services)
}

/** The volumes that others used while an earlier removal of this release was open. */
export const takenOverIn = (earlier: readonly PruneRemoval[], uid: string): string[] => {
  const wanted = earlier.flatMap(({ body }) => (body.uid === uid ? (body.wanted ?? []) : []))
  return [...new Set(wanted.flatMap(({ kind, name }) => (kind === 'volume' ? [name] : [])))]
}
