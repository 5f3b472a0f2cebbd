/** Protects the migrations that a wave waits for. */
import { nameIn, type Listing, type LiveObject, type LiveTask } from '../diff/observed.ts'
import type { JsonMap } from '../../../lib/yaml/document.ts'
import { restartOf, roleLabel, roleOf, statedRole } from '../role.ts'
import { startsTasks } from '../objects/writers.ts'

/** A task that has no node yet, or waits for a retry, loses no work. */
const workingStates: ReadonlySet<string> = new Set(['assigned', 'accepted', 'preparing', 'starting', 'running'])

/** Whether any of the named services is a job or a labelled task that is running. After a failed listing, any may be. */
export const mayRunMigration = (names: readonly string[], services: Listing<LiveObject>, tasks: Listing<LiveTask>): boolean => {
  if (!services.ok || !tasks.ok) return true
  const migrations = services.list.filter(({ Spec }) => names.includes(nameIn(Spec)) && statedRole(Spec) === 'task')
  return tasks.list.some(({ serviceId, state }) => workingStates.has(state) && migrations.some(({ ID }) => ID === serviceId))
}

/** For a service that a later wave follows. A worker can be declared the same way, so the wave cannot wait for its end. */
export const unlabelledMigrationWarnings = (declared: JsonMap): string[] => {
  if (restartOf(declared) !== 'never' || roleOf(declared) !== 'unknown' || !startsTasks(declared)) return []
  return [
    `the next wave does not wait for service ${nameIn(declared)} to end: if it is a migration, add ${roleLabel}: task to its deploy.labels`,
  ]
}
