/** Liveness of a routine world: once the faults stop, everything that has ended is deleted, and nothing waits for an operator. */
import type { FindingCode } from '../../../src/model/codes.ts'
import { needsManualReview } from '../../../src/model/reports/disposition.ts'
import type { LyingCloud } from './cloud.ts'
import type { WorldDatabase } from './database.ts'
import type { Thing } from './things.ts'
import type { Watch } from './watch.ts'

interface Scene {
  database: WorldDatabase
  cloud: LyingCloud
  watch: Watch
  settings: { mode: string }
}

const ofLeases = 'from attempts a join instances i on i.attempt_id = a.id join leases l on l.id = i.lease_id'

export const hasLeaseWithoutMachine = ({ database, cloud }: Scene): boolean =>
  database.rows<{ id: string }>(`select a.immutable_id as id ${ofLeases} where l.state = 'active'`).some(({ id }) => {
    const machine = cloud.byImmutableId(id)
    return machine !== undefined && !cloud.exists(machine)
  })

/** The documented cases in which only a sweep deletes a resource, and the sweep mode or a keep label forbids that. */
const isLeftToSweeps = ({ database, settings }: Scene, thing: Thing): boolean => {
  if (settings.mode === 'delete' && thing.labels['keep'] !== 'true') return false
  const ordered = database.rows<{ state: string }>(
    'select r.state from removals r join attempts a on a.id = r.attempt_id where a.token = ?',
    thing.token ?? '',
  )
  // In delete mode the cloud also breaks its contract, which leaves orphans that no removal covers.
  if (settings.mode === 'delete') return ordered.every(({ state }) => state === 'gone' || state === 'gave-up')
  return ordered.some(({ state }) => state === 'gave-up')
}

export const judgeLiveness = (scene: Scene): void => {
  const { database, cloud, watch } = scene
  const says = (what: string): void => void watch.violations.push({ invariant: 'liveness', what })
  const wanted = database.rows<{ token: string }>(`select a.token ${ofLeases} where l.state = 'active' or l.retained_at is not null`)
  const left = cloud.things.filter((thing) => cloud.exists(thing) && !wanted.some(({ token }) => token === thing.token))
  const excused = left.filter((thing) => isLeftToSweeps(scene, thing))
  for (const { resource } of left.filter((thing) => !excused.includes(thing)))
    says(`${resource.kind} ${resource.nativeId} was never deleted`)
  // A retained box is meant to stay, and a denied listing is probed again at the next interval.
  const open = database.rows<{ code: FindingCode; message: string; evidence: string }>(
    "select code, message, evidence from findings where state = 'open' and code not in ('retained-overdue', 'denied-kind')",
  )
  for (const { code, message, evidence } of open)
    if (needsManualReview.has(code) && !excused.some(({ ref }) => evidence.includes(ref)))
      says(`finding ${code} waits for an operator: ${message}`)
}
