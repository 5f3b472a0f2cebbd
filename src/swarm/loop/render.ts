/** Turns an application's source into Swarm objects: fetched, pinned to one commit, and rendered completely or not at all. */
import type { Application } from '../model/app-set.ts'
import { asReleaseFile } from '../model/chart/source.ts'
import type { Fault } from '../../lib/yaml/fault.ts'
import { loadReleases, releasesIn } from '../load-app-set.ts'
import { renderReleases, type RenderedRelease } from '../render-releases.ts'
import type { Sources } from './sources.ts'

export interface Rendered {
  commit: string
  /** The spec hash of the application that it was rendered for. */
  specHash: string
  /** In wave order, and within a wave in file order. */
  releases: readonly RenderedRelease[]
}

/** `commit` is what the revision resolves to; null if that failed. */
export type RenderedResult =
  | { ok: true; rendered: Rendered }
  | { ok: false; commit: string | null; error: string; faults: readonly Fault[] }

/**
 * @param before the last result, which is reused if the commit and the spec are unchanged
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
  const { repoURL, revision, releaseFile, chart } = application.source
  const fetched = await sources.fetch(repoURL, revision, signal, afterMs)
  if (!fetched.ok) return { ok: false, commit: null, error: `${repoURL} at ${revision}: ${fetched.message}`, faults: [] }
  const { commit, tree } = fetched
  if (before?.commit === commit && before.specHash === specHash) return { ok: true, rendered: before }
  return sources.rendering.run(signal, async () => {
    const loaded = chart === undefined ? await loadReleases(tree, releaseFile) : releasesIn(asReleaseFile(chart), '')
    if (!loaded.ok) return failed(commit, loaded.faults)
    const { rendered, faults } = await renderReleases({
      tree,
      releases: loaded.releases,
      allow: application.allow,
      releaseFile: loaded.document,
      charts: sources.charts(signal),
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
