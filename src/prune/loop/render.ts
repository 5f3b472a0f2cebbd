/** An application's source as objects of a Swarm: fetched, pinned to one commit, and rendered whole, or not at all (prune 2.4, 2.6). */
import type { Application } from '../../model/prune/app-set.ts'
import type { Fault } from '../../model/prune/fault.ts'
import { loadReleases } from '../load-app-set.ts'
import { renderReleases, type RenderedRelease } from '../render-releases.ts'
import type { Sources } from './sources.ts'

export interface Rendered {
  commit: string
  /** Of the application that it was rendered for. */
  specHash: string
  /** In the order of waves, and in a wave in that of the file. */
  releases: readonly RenderedRelease[]
}

/** `commit`: what the revision is now; null: that could not be found out. */
export type RenderedResult =
  | { ok: true; rendered: Rendered }
  | { ok: false; commit: string | null; error: string; faults: readonly Fault[] }

/**
 * @param before of the last pass: the same commit for the same application is the same, and is not rendered again
 * @param afterMs as for `Sources.fetch`
 */
export const renderApplication = async (
  sources: Sources,
  application: Application,
  specHash: string,
  before: Rendered | null,
  signal: AbortSignal,
  afterMs: number | null = null,
): Promise<RenderedResult> => {
  const { repoURL, revision, releaseFile } = application.source
  const fetched = await sources.fetch(repoURL, revision, signal, afterMs)
  if (!fetched.ok) return { ok: false, commit: null, error: `${repoURL} at ${revision}: ${fetched.message}`, faults: [] }
  const { commit, tree } = fetched
  if (before?.commit === commit && before.specHash === specHash) return { ok: true, rendered: before }
  return sources.rendering.run(signal, async () => {
    const loaded = await loadReleases(tree, releaseFile)
    if (!loaded.ok) return failed(commit, loaded.faults)
    const { rendered, faults } = await renderReleases({
      tree,
      releases: loaded.releases,
      allow: application.allow,
      releaseFile: loaded.document,
      decrypt: sources.decrypt,
    })
    signal.throwIfAborted()
    if (faults.length > 0) return failed(commit, faults)
    return { ok: true, rendered: { commit, specHash, releases: rendered.toSorted((a, b) => a.entry.wave - b.entry.wave) } }
  })
}

const failed = (commit: string, faults: readonly Fault[]): RenderedResult => ({
  ok: false,
  commit,
  error: faults.length === 1 ? '1 error in its files' : `${faults.length} errors in its files`,
  faults,
})
