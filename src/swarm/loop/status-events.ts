/** The events for changes of an application's status. Each is emitted once, on the transition. */
import { event, type Target } from '../../engine/record.ts'
import type { NewEvent } from '../../store/event-rows.ts'
import type { Tx } from '../../store/store.ts'
import type { Shown } from './entry.ts'
import type { ReleaseView } from './service.ts'

export const applicationTarget = (name: string): Target => ({ type: 'application', id: name, name })

/** Application events belong to no project. */
export const about = (name: string, actor?: string) => ({
  project: null,
  targets: [applicationTarget(name)],
  ...(actor !== undefined && { actor }),
})

const short = (commit: string | null): string => commit?.slice(0, 12) ?? 'unknown'

/** `web (1 create, 2 update)`, for the releases that an apply would write. */
const pending = (releases: readonly ReleaseView[]): string =>
  releases
    .filter((one) => one.sync === 'out-of-sync')
    .map((one) => {
      const counts = (['create', 'update', 'adopt'] as const).flatMap((action) => {
        const count = one.actions[action]
        return count === undefined ? [] : [`${count} ${action}`]
      })
      return `${one.release}${counts.length === 0 ? '' : ` (${counts.join(', ')})`}`
    })
    .join('; ')

/** A release that was never deployed is not unhealthy. */
const isUnhealthy = ({ health, revision }: ReleaseView): boolean => revision !== null && (health === 'degraded' || health === 'missing')
const unhealthyIn = (shown: Shown): ReleaseView[] => shown.releases.filter(isUnhealthy)

const driftText = (now: Shown): string =>
  now.releases
    .filter((one) => one.drift === 'detected')
    .map((one) => [one.release, ...one.notes.filter(({ code }) => code === 'rolled-back').map(({ text }) => text)].join(': '))
    .join('; ')

/** The releases that became degraded or missing, with their reasons; null if none did. */
export const newlyUnhealthy = (before: Shown, now: Shown): string | null =>
  unhealthyIn(now)
    .filter((one) => !unhealthyIn(before).some(({ release }) => release === one.release))
    .map((one) => `${one.release} is ${one.health}${one.healthReason ? ` (${one.healthReason})` : ''}`)
    .join('; ') || null

/** The events for a change of status. An unknown status emits none. */
export const statusEvents = (tx: Tx, name: string, before: Shown, now: Shown): NewEvent[] => {
  const on = about(name)
  const events: NewEvent[] = []
  if (now.error !== null && now.failures > 0 && (before.error !== now.error || before.failures === 0))
    events.push(event(tx, 'application.sync-failed', { failures: now.failures, error: now.error }, on))
  if (now.failures === 0 && before.failures > 0) events.push(event(tx, 'application.recovered', { failures: before.failures }, on))
  if (now.waitsForPerson && (!before.waitsForPerson || before.planHash !== now.planHash))
    events.push(event(tx, 'application.out-of-sync', { commit: short(now.commit), releases: pending(now.releases) }, on))
  if (now.drift === 'detected' && before.drift !== 'detected') events.push(event(tx, 'application.drifted', { what: driftText(now) }, on))
  if (now.drift === 'none' && before.drift === 'detected') events.push(event(tx, 'application.drift-ended', {}, on))
  const what = newlyUnhealthy(before, now)
  if (what !== null) events.push(event(tx, 'application.degraded', { health: now.health, what }, on))
  if (now.health === 'healthy' && unhealthyIn(before).length > 0) events.push(event(tx, 'application.healthy', {}, on))
  return events
}

export const syncStarted = (tx: Tx, name: string, commit: string, plan: string, actor: string): NewEvent =>
  event(tx, 'application.sync-started', { commit: short(commit), plan }, about(name, actor))
export const synced = (
  tx: Tx,
  name: string,
  commit: string,
  said: readonly string[],
  warnings: readonly string[],
  actor: string,
): NewEvent =>
  event(tx, 'application.synced', { commit: short(commit), releases: said.join('; '), warnings: warnings.join('; ') }, about(name, actor))
