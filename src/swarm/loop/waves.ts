/**
 * Applies an application wave by wave. A wave starts when all earlier ones have worked, and never after a failed one. Releases that an
 * earlier reconciliation wrote are checked too, so that neither a crash nor a retry opens the barrier.
 */
import type { SyncPolicy } from '../model/app-set.ts'
import type { JsonMap } from '../../lib/yaml/document.ts'
import type { RolloutHistory, WaveExcuse } from '../model/rollout/types.ts'
import type { Binder } from '../apply/bind.ts'
import { applyRelease, type ApplyInput, type ReleaseOutcome } from '../apply/release.ts'
import { settle, type Settled, type Waiting } from '../apply/settle.ts'
import type { RecordsContext } from '../records/write.ts'
import type { PlannedPart } from './plan.ts'
import { rolloutRelease } from './rollout.ts'
import type { Slots } from '../../lib/slots.ts'
import type { VolumeLocks } from './volume-locks.ts'

export interface WavesInput
  extends Pick<ApplyInput, 'drift' | 'logins' | 'oldVolumes' | 'pinned'>, Required<Pick<ApplyInput, 'writerScope' | 'pull' | 'dropped'>> {
  application: string
  commit: string
  /** In the order in which they are applied. */
  parts: readonly PlannedPart[]
  policy: Pick<SyncPolicy, 'historyMax' | 'timeoutMs' | 'wait' | 'disposable'>
  /** Applies exactly the planned changes, or nothing. */
  exactly: boolean
  binder: Omit<Binder, 'waiting' | 'isDisposable'>
  history: RolloutHistory
  /** Receives the names of the releases that pass a barrier. */
  passed: Set<string>
  /** In ms of the store's clock. */
  startedAt: number
  slots: Slots
  volumeLocks: VolumeLocks
  time: { monotonic(): number; pause(ms: number, signal: AbortSignal): Promise<void> }
  /** Interrupts a wait when newer work supersedes it. Writes in progress finish. */
  hurry: AbortSignal
  newerCommit: Waiting['newerCommit']
  onWait: Waiting['onWait']
}

export type WavesOutcome =
  /** `said`: a line for each release that was written. */
  | { kind: 'applied'; summary: string[] }
  | { kind: 'unchanged'; summary: string[] }
  /** Nothing was written. */
  | { kind: 'changed' }
  | { kind: 'refused'; why: string }
  | { kind: 'failed'; summary: string[]; error: string }
  /** Newer work superseded it while it waited for a wave. */
  | { kind: 'hurried'; summary: string[] }
  /** A newer commit ended the wait. */
  | { kind: 'superseded'; summary: string[]; commit: string }

const needsWrite = ({ planned, objects }: PlannedPart, { drift, pull }: WavesInput): boolean =>
  objects.services.some(({ Name }) => pull.includes(Name)) ||
  planned.sync === 'out-of-sync' ||
  (drift === 'repair' && planned.broken) ||
  (drift !== 'leave' && planned.drift.entries.some((one) => one.drift === 'modified' || one.drift === 'missing'))

const failureText = (release: string, outcome: Exclude<ReleaseOutcome, { kind: 'deployed' | 'unchanged' }>): string => {
  switch (outcome.kind) {
    case 'refused':
      return `${release}: ${typeof outcome.why === 'string' ? outcome.why : outcome.why.join('; ')}`
    case 'changed':
      return `${release} changed after it was planned`
    case 'lost':
      return `${release}: ${outcome.why}`
    case 'failed':
    case 'unknown':
      return `${release}: ${outcome.error}`
  }
}

interface Progress {
  summary: string[]
  wrote: boolean
  failures: { text: string; kind: ReleaseOutcome['kind'] }[]
  written: PlannedPart[]
  /** These fail the apply, but only a barrier decides whether later waves start. */
  stalled: string[]
}

const applyWave = async (
  context: RecordsContext,
  input: WavesInput & { binder: Binder },
  wave: readonly PlannedPart[],
  progress: Progress,
): Promise<void> => {
  const { application, commit, policy, drift, logins, exactly } = input
  for (const part of wave) {
    if (!needsWrite(part, input)) continue
    const release = part.entry.name
    const apply = (): Promise<ReleaseOutcome> =>
      applyRelease(context, {
        application,
        commit,
        objects: part.objects,
        wave: part.entry.wave,
        historyMax: policy.historyMax,
        drift,
        logins,
        oldVolumes: input.oldVolumes,
        binder: input.binder,
        pinned: input.pinned,
        pull: input.pull,
        dropped: input.dropped,
        writerScope: input.writerScope,
        approved: exactly ? part.planned.hash : null,
      })
    const services = part.objects.services as unknown as JsonMap[]
    const outcome = await input.volumeLocks.run(services, context.signal, () => input.slots.run(context.signal, apply))
    if (outcome.kind === 'deployed' || outcome.kind === 'unchanged') {
      const back = outcome.rolledBack.length === 0 ? '' : `, rolled back by Swarm and not retried: ${outcome.rolledBack.join(', ')}`
      const trimmed = outcome.kind === 'deployed' && outcome.warning !== null ? `, history not trimmed: ${outcome.warning}` : ''
      if (outcome.kind === 'deployed' || outcome.wrote.length > 0) {
        progress.wrote = true
        progress.written.push(part)
      }
      progress.stalled.push(...outcome.stalled)
      const pulled = outcome.wrote.flatMap(({ name }) =>
        input.pull.includes(name) ? [`service ${name} updated to the current digest of its tag`] : [],
      )
      const did =
        outcome.kind === 'deployed'
          ? `deployed as revision ${outcome.revision}`
          : outcome.wrote.length > 0
            ? 'drift corrected'
            : 'unchanged'
      progress.summary.push(`${[`${release} ${did}`, ...pulled, ...outcome.notes].join(', ')}${back}${trimmed}`)
      continue
    }
    if (outcome.kind === 'failed') progress.wrote = true
    progress.failures.push({ text: failureText(release, outcome), kind: outcome.kind })
  }
}

export const applyWaves = async (context: RecordsContext, input: WavesInput): Promise<WavesOutcome> => {
  const { parts, policy, time } = input
  const progress: Progress = { summary: [], wrote: false, failures: [], written: [], stalled: [] }
  const waves = [...Map.groupBy(parts, ({ entry }) => entry.wave)].toSorted(([a], [b]) => a - b).map(([, wave]) => wave)
  const startedMs = time.monotonic()
  let { history } = input
  const waiting = {
    now: () => input.startedAt + time.monotonic() - startedMs,
    timeoutMs: policy.timeoutMs,
    pause: (ms: number) => time.pause(ms, AbortSignal.any([context.signal, input.hurry])),
    signal: AbortSignal.any([context.signal, input.hurry]),
    newerCommit: input.newerCommit,
    onWait: input.onWait,
  }
  /**
   * An earlier healthy rollback blocks a new revision in `next`, which may depend on the update that failed, but not the correction of
   * drift.
   */
  const barrier = async (behind: readonly PlannedPart[], next: readonly PlannedPart[] = [], excuses?: WaveExcuse): Promise<Settled> => {
    const deploys = next.some((part) => part.planned.sync === 'out-of-sync')
    const unsettled = behind.filter((part) => progress.written.includes(part) || part.planned.health.health !== 'healthy' || deploys)
    const left = unsettled.filter((part) => part.objects.services.length > 0)
    if (left.length === 0) return { kind: 'worked', history }
    const releases = left.map((part) => {
      const release = rolloutRelease(part)
      return { ...release, revision: release.revision ?? 'just deployed', isWritten: progress.written.includes(part) }
    })
    const settled = await settle(context.swarm, waiting, releases, history, excuses)
    if (settled.kind === 'timed-out') return { ...settled, why: `${settled.why}, after waiting ${policy.timeoutMs / 1000} s` }
    if (settled.kind !== 'worked') return settled
    history = settled.history
    for (const { release } of releases) input.passed.add(release)
    return settled
  }
  let error: string | null = null
  for (const [index, wave] of waves.entries()) {
    if (!wave.some((part) => needsWrite(part, input))) continue
    const settled = await barrier(waves.slice(0, index).flat(), wave, input.drift === 'repair' ? 'down' : 'unplaced')
    if (settled.kind === 'cancelled') return { kind: 'hurried', summary: progress.summary }
    if (settled.kind === 'superseded') return { ...settled, summary: progress.summary }
    if (settled.kind !== 'worked') {
      error = `wave ${wave[0]?.entry.wave ?? index} was not started: ${settled.why}`
      break
    }
    await applyWave(context, { ...input, binder: { ...input.binder, waiting, isDisposable: policy.disposable === true } }, wave, progress)
    if (progress.failures.length > 0) break
  }
  if (error === null && progress.failures.length === 0 && policy.wait && progress.wrote) {
    const settled = await barrier(progress.written)
    if (settled.kind === 'cancelled') return { kind: 'hurried', summary: progress.summary }
    if (settled.kind === 'superseded') return { ...settled, summary: progress.summary }
    if (settled.kind !== 'worked') error = settled.why
  }
  const { summary, failures, wrote, stalled } = progress
  if (failures.length > 0) {
    const text = [...failures.map((one) => one.text), ...stalled].join('; ')
    if (!wrote && failures.every((one) => one.kind === 'changed')) return { kind: 'changed' }
    if (!wrote && failures.every((one) => one.kind === 'refused')) return { kind: 'refused', why: text }
    return { kind: 'failed', summary, error: text }
  }
  const errors = error === null ? stalled : [...stalled, error]
  if (errors.length > 0) return { kind: 'failed', summary, error: errors.join('; ') }
  return { kind: wrote ? 'applied' : 'unchanged', summary }
}
