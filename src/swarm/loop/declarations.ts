/**
 * The declarations that the loop gives a sweep, and how it refreshes them. A sweep cannot tell an empty declaration from an unreadable one
 * by itself.
 */
import type { AppSet } from '../model/app-set.ts'
import { known, unread } from '../model/sweep/facts.ts'
import { declarationOf, type Declarations } from '../sweep/declarations.ts'
import type { LoopContext } from './context.ts'
import type { Entry } from './entry.ts'
import type { Sources } from './sources.ts'
import type { Swarms } from './swarm-place.ts'

interface Running {
  entries: ReadonlyMap<string, Entry>
  swarms: Swarms
}

interface Loaded {
  appSet: AppSet | null
  followed: AppSet | null
  /** Why the latest app set load failed; empty if it succeeded. */
  unloaded: string
}

export const clusterOf = (swarms: Swarms, entry: Entry): string | null => {
  const found = swarms.found(entry.application.swarm)
  return found.kind === 'found' ? found.place.clusterId : null
}

export const declarationsOf = ({ entries, swarms, appSet, followed, unloaded }: Running & Loaded): Declarations => {
  const all = [...entries.values()]
  const why = unloaded || (appSet === null || appSet !== followed ? 'its applications have not been started yet' : null)
  return {
    load: why === null ? known(true) : unread(why),
    failed: (appSet?.applications ?? [])
      .filter(({ name }) => !entries.has(name))
      .map(({ name }) => ({ application: name, why: 'it has not been started yet' })),
    applications: all.filter((one) => one.state !== 'draining').map((one) => declarationOf(one, clusterOf(swarms, one))),
    // Its successor of the same name may go to any Swarm.
    draining: all.filter((one) => one.state === 'draining').map((one) => ({ application: one.application.name, clusterId: null })),
  }
}

/** A running reconciliation sets the next due time when it ends, so this waits for it. One that waits for a wave polls git at once. */
export const dueAtOnce = (entry: Entry): void => {
  entry.isPollDue = true
  const due = (): void => void (entry.dueAt = Math.min(entry.dueAt, entry.shown.plannedAt ?? 0))
  if (entry.running === null) due()
  else void entry.running.then(due)
}

/**
 * An application whose revision has moved since its last reconciliation, or cannot be resolved, blocks the sweep and is planned at once.
 */
export const resolveAgain = async (
  { entries, swarms }: Running,
  sources: Sources,
  clusterId: string,
  { time, signal }: LoopContext,
): Promise<void> => {
  const askedMs = time.monotonic()
  const here = [...entries.values()].filter((one) => one.state !== 'draining' && clusterOf(swarms, one) === clusterId)
  const bySource = Map.groupBy(here, ({ application: { source } }) => `${source.repoURL} ${source.revision}`)
  await Promise.all(
    [...bySource.values()].map(async (group) => {
      const { repoURL, revision } = (group[0] as Entry).application.source
      const fetched = await sources.fetch(repoURL, revision, signal, askedMs)
      const commit = fetched.ok ? fetched.commit : null
      for (const entry of group) {
        entry.newer = commit === entry.shown.resolved ? null : { commit }
        // An application whose last reconciliation failed keeps its backoff.
        if (entry.newer !== null && entry.shown.resolved !== null) dueAtOnce(entry)
      }
    }),
  )
}
