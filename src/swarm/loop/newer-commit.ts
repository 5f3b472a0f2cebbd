/** Keeps polling git while an apply waits for a wave, so that the wait hides no newer commit. */
import { isDeepStrictEqual } from 'node:util'
import { mayRunMigration } from '../model/rollout/migrations.ts'
import { planFor } from '../apply/plan.ts'
import type { Waiting } from '../apply/settle.ts'
import type { LoopContext } from './context.ts'
import type { Entry } from './entry.ts'
import type { PlannedApplication } from './plan.ts'
import { renderApplication, type Rendered } from './render.ts'
import type { Sources } from './sources.ts'
import type { SwarmPlace } from './swarm-place.ts'

const declarationsOf = (rendered: Rendered | null) => rendered?.releases.map(({ entry, objects }) => ({ entry, objects }))

/** A commit that declares the same ends no wait. Neither does one that cannot be fetched, rendered or compared, and so not deployed. */
export const watchNewerCommit = (
  { loop, sources }: { loop: LoopContext; sources: Sources },
  entry: Entry,
  { snapshots, clusterId }: SwarmPlace,
  applying: PlannedApplication,
): NonNullable<Waiting['newerCommit']> => {
  const { application, specHash } = entry
  const { intervalMs } = application.syncPolicy
  const signal = AbortSignal.any([entry.abort.signal, entry.hurry.signal])
  const declared = applying.parts.flatMap(({ objects }) => objects.services.map(({ Name }) => Name))
  let pollAt = loop.time.monotonic() + intervalMs
  let rendered: Rendered | null = entry.rendered
  const applied = rendered?.commit === applying.commit ? declarationsOf(rendered) : undefined
  /** `touched`: the services of the commit being applied that the newer one would update or drop. */
  let newer: { commit: string; touched: string[] } | null = null

  const poll = async (): Promise<typeof newer> => {
    const result = await renderApplication(sources, application, specHash, rendered, signal)
    if (!result.ok || result.rendered.commit === applying.commit) return null
    rendered = result.rendered
    if (isDeepStrictEqual(declarationsOf(rendered), applied)) return null
    const { observation, records } = await snapshots.within(0)
    if (records.kind !== 'read') return null
    const input = { clusterId, controllerId: loop.controllerId, signer: loop.identity.signer, application: application.name }
    const plans = rendered.releases.map(({ objects }) => planFor(observation, { ...input, objects, records: records.records }).plan)
    const entries = plans.flatMap((plan) => plan.entries)
    const untouched = entries.filter(({ kind, action, restarts }) => kind === 'service' && action === 'unchanged' && !restarts)
    return { commit: rendered.commit, touched: declared.filter((name) => !untouched.some((one) => one.name === name)) }
  }

  return async ({ services, tasks }) => {
    if (entry.isPollDue || loop.time.monotonic() >= pollAt) {
      entry.isPollDue = false
      pollAt = loop.time.monotonic() + intervalMs
      newer = await poll().catch((error: unknown) => {
        if (signal.aborted) return null
        throw error
      })
    }
    return newer === null || mayRunMigration(newer.touched, services, tasks) ? null : newer.commit
  }
}
