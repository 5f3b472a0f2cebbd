/** Reloads the installation's app set, keeps the last good one when a load fails, and reports its status. */
import { event } from '../../engine/record.ts'
import { sha256 } from '../../lib/sha256.ts'
import type { AppSet } from '../model/app-set.ts'
import { faultLine } from '../../lib/yaml/fault.ts'
import type { AppSetSource } from '../model/records.ts'
import { appendEvents } from '../../store/events.ts'
import { keepLastGood, type LoadState } from '../last-good.ts'
import { loadAppSet, type AppSetPlace, type LoadedAppSet } from '../load-app-set.ts'
import type { Leader } from './leader.ts'
import { locationText } from './options.ts'
import type { AppSetLocation } from './context.ts'
import type { AppSetView } from './service.ts'
import type { Sources } from './sources.ts'

export const placeOf = (location: AppSetLocation, sources: Sources): AppSetPlace =>
  location.mode === 'git' ? { ...location, repository: sources.repository(location.url), name: location.url } : location

/** The source that the controller registers. An app set is identified by its location, not its content. */
export const sourceOf = (location: AppSetLocation): AppSetSource => ({
  fingerprint: sha256(JSON.stringify(Object.entries(location).toSorted(([a], [b]) => (a < b ? -1 : 1)))),
  source: locationText(location),
})

export interface AppSetKeeper {
  /** @returns the app set in use; null if none has ever loaded */
  refresh(now: number, leader: Leader): Promise<AppSet | null>
  view(): AppSetView
}

export const createAppSetKeeper = (location: AppSetLocation, sources: Sources, controllerId: string): AppSetKeeper => {
  const kept = keepLastGood<LoadedAppSet>(() => loadAppSet(placeOf(location, sources)))
  let triedAt: number | null = null
  let lastError = ''
  const source = locationText(location)
  const about = { project: null, targets: [{ type: 'controller', id: controllerId, name: controllerId }] }

  /** Emits an event only when the app set or its errors change. */
  const report = async ({ good, faults, stale, changed }: LoadState<LoadedAppSet>, leader: Leader): Promise<void> => {
    const why = faults.map(faultLine).join('; ')
    if (why === lastError && !changed) return
    lastError = why
    await leader.write((tx) => {
      if (why !== '') return appendEvents(tx, [event(tx, 'applications.unreadable', { source, why, stale }, about)])
      if (good === null || !changed) return Promise.resolve()
      const { appSet, commit } = good.value
      const applications = appSet.applications.length
      const loaded = event(tx, 'applications.loaded', { applications, source, commit: commit?.slice(0, 12) ?? null }, about)
      return appendEvents(tx, [loaded, ...(applications === 0 ? [event(tx, 'applications.empty', { source }, about)] : [])])
    })
  }

  return {
    async refresh(now, leader) {
      const standing = await kept.refresh(now)
      triedAt = now
      await report(standing, leader)
      return standing.good?.value.appSet ?? null
    },
    view: () => {
      const { good, faults, stale } = kept.standing()
      return {
        mode: location.mode,
        source,
        commit: good?.value.commit ?? null,
        loadedAt: good?.loadedAtMs ?? null,
        triedAt,
        faults,
        stale,
        empty: good !== null && good.value.appSet.applications.length === 0,
        applications: good?.value.appSet.applications.length ?? 0,
      }
    },
  }
}
