/** From a job's start until it is collected, a sync replaces no file that changed in the box, whichever command changed it. */
import { posix } from 'node:path'
import { someOf } from '../../lib/counted.ts'
import { shellWord } from '../../lib/shell-variables.ts'
import { editsBelongTo } from '../../model/repo/sharing.ts'
import { isInGitFolder } from '../transfer/confine.ts'
import { isAmongDownloads, relativePath } from '../transfer/paths.ts'
import { findBoxEdits } from './box-edits.ts'
import type { BoxSurvey, Steps } from './plan.ts'
import type { Turn } from './turn.ts'
import { copyUnsavedAdvice } from './unsaved-edits.ts'

/** A failure only leaves the job's files protected. */
export const markCollected = async ({ session, pairing }: Turn): Promise<void> => {
  const { problem } = await session.query('collected', [])
  if (problem !== null) pairing.warn(`could not mark the job as collected in the box: ${problem}`)
}

/**
 * The box's edits that these steps would replace, except those that a download or a conflict has copied to this computer.
 * @throws if the caller asks to replace the files of a running job
 */
export const findUncollected = async (turn: Turn, { tree, imageFiles }: BoxSurvey, steps: Steps): Promise<string[]> => {
  const { session, record, pairing, run } = turn
  const { job, uncollected } = await session.facts
  if (!job || !uncollected || run?.replacesDetached) return []
  if (pairing.replacesEdits && uncollected.isRunning) {
    await session.endTurn('leave')
    const kill = pairing.isLibrary ? 'killDetached()' : `"leasehold kill ${pairing.slug}"`
    throw new Error(
      `cannot replace the files of the job ${uncollected.name} while it is running. Wait for its end, or stop it with ${kill}`,
    )
  }
  if (pairing.replacesEdits) return []
  const { edited, deleted, hasCommits } = await findBoxEdits(session, tree, record, steps)
  const downloads = pairing.downloadsOf?.(job.id) ?? []
  const saved = new Map(record.savedByConflict)
  const isCopied = (path: string): boolean => isAmongDownloads(downloads, path) || saved.get(path) === (steps.replaced.get(path) ?? null)
  const commits = hasCommits ? [...steps.send, ...steps.remove].filter(isInGitFolder) : []
  return [...edited, ...deleted].filter((path) => !imageFiles.has(path) && !isCopied(path)).concat(commits)
}

/** For a sync that no edit stops and that skips no file. A partial one has not seen all the edits. */
export const collectIfEnded = async (turn: Turn): Promise<void> => {
  const { uncollected } = await turn.session.facts
  if (uncollected?.isRunning === false && !turn.pairing.partial) await markCollected(turn)
}

const mostDownloads = 5

/** Names the files, the job and the next step. */
export const uncollectedText = async ({ session, record, pairing }: Turn, paths: readonly string[], steps: Steps): Promise<string> => {
  const { job, uncollected, history } = await session.facts
  const { slug, isLibrary } = pairing
  const names = [...new Set(paths.map((path) => (isInGitFolder(path) ? '.git' : path)))].toSorted()
  const existing = names.filter((path) => path === '.git' || steps.replaced.get(path))
  const shown = someOf(names.map((path) => (existing.includes(path) ? path : `${path} (deleted)`)))
  const state = uncollected?.isRunning ? 'is still running' : 'has not been collected'
  const sentences = [`${shown}, which changed in the box, because the job ${uncollected?.name} ${state}`]
  if (!pairing.partial) sentences.push('Nothing was changed')
  const replace = isLibrary ? 'pass "replace: true"' : 'add --replace'
  if (editsBelongTo(record, history, false) === 'caller') {
    const fetch = `Fetch the edits with ${isLibrary ? 'syncBack()' : `"leasehold run --id ${slug} --sync-back"`}`
    sentences.push(uncollected?.isRunning || pairing.partial ? fetch : `${fetch}, or ${replace} to archive and overwrite them`)
  } else {
    sentences.push("A fetch is not possible here, because this checkout is not the last one on the box's list of syncs")
    if (existing.length > 0) sentences.push(isLibrary ? 'Copy them with download()' : copyUnsavedAdvice(slug, existing))
    sentences.push(`Once the job has ended, ${replace} to archive and overwrite them`)
  }
  if (!uncollected?.isRunning) return sentences.join('. ')
  if (isLibrary) return [...sentences, 'If the job is a server, start it with "server: true"'].join('. ')
  if (pairing.waits) sentences.push('To use another box meanwhile, add --no-reuse')
  // A download names paths below the job's own folder.
  const results = existing.map((path) => posix.relative(job?.purpose?.subfolder ?? '', path))
  const flags = results.map((path) => `--download ${shellWord(path)}`).join(' ')
  if (results.length > 0 && results.length <= mostDownloads && results.every(relativePath))
    sentences.push(`To wait for the whole result, run "leasehold logs ${slug} --follow ${flags}"`)
  sentences.push(`In .leasehold.yml, list a job's results under "download" so that syncs skip them, and give a server "watch: true"`)
  return sentences.join('. ')
}
