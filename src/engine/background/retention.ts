/**
 * Deletes old data in small pages: events, leases and instances whose deletion is verified, resolved findings, and sweep reports that no
 * removal refers to. Audit records, removals, attempts, the ledger and deletion events are kept forever, so the audit trail stays complete.
 */
import { errorText } from '../../lib/redact.ts'
import { giveWay } from '../../lib/turns.ts'
import { isKeptForever } from '../../model/codes.ts'
import { defaultRetainDays } from '../../model/settings/config.ts'
import { compact, compactReturned, dropResolvedFindings, dropSweepsAfter, readEnded, type Cursor } from '../../store/compacted.ts'
import { expireEventsAfter } from '../../store/events.ts'
import { tallyRemovals } from '../../store/removal-tally.ts'
import { dropSilentReplicas } from '../../store/replicas.ts'
import type { EngineContext } from '../context.ts'
import { periodic, type Periodic } from '../pipeline/periodic.ts'
import { isExpiryPaused } from '../../store/expiry-time.ts'

const everyMs = 3_600_000
const page = 100

/** In ms. */
export interface RetainPolicy {
  leasesMs: number
  findingsMs: number
  sweepsMs: number
}
const defaultMs = defaultRetainDays * 86_400_000
export const defaultRetain: RetainPolicy = { leasesMs: defaultMs, findingsMs: defaultMs, sweepsMs: defaultMs }

/**
 * Deletes expired events, page by page.
 * @param after the cursor from the previous run
 * @returns the new cursor
 */
export const expireEvents = async (
  context: Pick<EngineContext, 'store'>,
  ttlMs: number,
  after = '',
  stopped = () => false,
): Promise<string> => {
  const cutoff = (await context.store.now()) - Math.max(0, ttlMs)
  for (let from = after; ;) {
    const next = stopped() ? null : await expireEventsAfter(context.store, from, cutoff, (code) => !isKeptForever(code))
    if (next === null) return from
    from = next
  }
}

/**
 * Compacts or deletes rows older than the policy allows. Each page is one transaction, and a row that must stay delays no other.
 * @returns the numbers of deleted rows
 */
export const compactOld = async (
  { store }: Pick<EngineContext, 'store'>,
  policy: RetainPolicy,
  stopped = () => false,
): Promise<{ instances: number; findings: number }> => {
  const now = await store.now()
  const deleted = { instances: 0, findings: 0 }
  for (let after: Cursor = { at: 0, id: '' }; !stopped();) {
    const from = after
    const ended = await store.read((session) => readEnded(session, now - policy.leasesMs, page, from))
    const last = ended.at(-1)
    if (!last) break
    after = last
    const ids = ended.map((one) => one.id)
    deleted.instances += await store.write((tx) => compact(tx, ids))
    await giveWay()
  }
  while (!stopped() && (await store.write((tx) => compactReturned(tx, now - policy.leasesMs, page))) > 0) await giveWay()
  while (!stopped()) {
    const dropped = await store.write((tx) => dropResolvedFindings(tx, now - policy.findingsMs, page))
    deleted.findings += dropped
    if (dropped === 0) break
    await giveWay()
  }
  for (let after: Cursor | null = { at: 0, id: '' }; after !== null && !stopped();) {
    const from: Cursor = after
    after = await store.write((tx) => dropSweepsAfter(tx, now - policy.sweepsMs, page, from))
    await giveWay()
  }
  while (!stopped() && (await store.write(tallyRemovals))) await giveWay()
  if (!stopped()) await store.write(dropSilentReplicas)
  return deleted
}

export const createRetention = (context: EngineContext, ttlMs: number, policy: RetainPolicy): Periodic => {
  let after = ''
  const stopped = (): boolean => task.signal.aborted
  const task = periodic({
    everyMs,
    overlap: 'queue',
    async work() {
      if (isExpiryPaused(context.store, await context.store.now())) return
      after = await expireEvents(context, ttlMs, after, stopped)
      await compactOld(context, policy, stopped)
    },
    onError: (error) => context.log.error({ error: errorText(error) }, 'could not apply the retention policy; retrying within an hour'),
  })
  return {
    ...task,
    start() {
      void task.tick()
      task.start()
    },
  }
}
