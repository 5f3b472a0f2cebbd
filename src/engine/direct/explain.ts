/** `explain` in direct mode, where the guard and cleanup take the place of expiry, sweeps and the backstop. */
import { iso } from '../../lib/iso-time.ts'
import { automaticAt, notesOf } from '../../model/direct/auto-cleanup.ts'
import type { BoxRead } from '../../model/direct/cleanup.ts'
import { isKeptOnRecord } from '../../model/direct/expiry.ts'
import { directLabels, movingLabels } from '../../model/direct/labels.ts'
import { fixedLimitOf } from '../../model/direct/lifetime.ts'
import { canWake } from '../../model/direct/wake.ts'
import { directOutlook } from '../../model/explain/direct-outlook.ts'
import { endOfBlocks, withNotes, type Outlook } from '../../model/explain/forecast.ts'
import { step } from '../../model/explain/next-step.ts'
import { hardEnd } from '../../model/lease/clocks.ts'
import { keepsFiles } from '../../model/lease/stopped.ts'
import type { ExplanationView } from '../../model/wire/index.ts'
import { identityOf } from '../../store/attempts.ts'
import { providerOf } from '../context.ts'
import { lastFailure } from '../explain/conclude-removal.ts'
import { explainSubject, explanationView } from '../explain/index.ts'
import { leaseNode } from '../explain/owner-tree.ts'
import { conclusionNode } from '../explain/types.ts'
import { leaseFacts } from '../facts.ts'
import { readStopped } from '../leases/stopped.ts'
import { readBox } from './box.ts'
import { dueFactsOf, startCommandOf, useOf } from './due.ts'
import { findRecord, isGone, leaseOfRef, removalOf, type LeaseRecord } from './record.ts'
import { type DirectRuntime, hasWatcher } from './runtime.ts'
import { floorOf, withFloor } from '../../model/direct/floor.ts'
import { hasResults } from '../../model/lease/stay.ts'

const unclaimed: Outlook = {
  standing: 'needs-review',
  notes: ['It has no valid claim on this machine, so cleanup leaves it. Its guard may still end it.'],
  next: [step('cleanup --dry-run', 'see how to recover it')],
}

const lockWaitMs = 2000

/** @param recorded gives the holds and signs, which are the same in both modes */
const outlookOf = async (
  runtime: DirectRuntime,
  record: LeaseRecord,
  recorded: Outlook,
  graceMs: number | null,
  now: number,
): Promise<Outlook> => {
  const { lease } = record
  const file = runtime.claims.read(lease.id)
  if (file.kind !== 'claim') return unclaimed
  const { claim } = file
  const [facts, provider, read] = [leaseFacts(lease), providerOf(runtime.context, lease.provider), await readBox(runtime, record)]
  await runtime.watchers.repair(runtime, lease.backend)
  const state = notesOf(claim).boxState === 'running' ? 'running' : 'ready'
  const labels = directLabels({ ...facts, state, leaseId: lease.id, slug: lease.slug, provider: lease.provider }, {})
  const floorAt = notesOf(claim).floorState === 'written' ? floorOf(notesOf(claim)) : 0
  const assumed: BoxRead = {
    kind: 'present',
    labels: { ...labels, ...withFloor(movingLabels({ ...facts, state }), floorAt) },
    guard: provider.backstop === 'none' ? null : { kind: 'armed' },
  }
  const { blocks = [], stays = [], backstop, headline, machine, remaining = [] } = recorded
  const isOutOfReach = backstop === undefined && blocks.some(({ kind }) => kind === 'account')
  // A cloud machine's guard does not need these credentials, whereas a Docker box does not outlive its Engine.
  const isAssumed = keepsFiles(lease)
    ? read.kind === 'unreadable' && !isOutOfReach
    : read.kind === 'unreadable' || read.kind === 'other_account'
  const due = await dueFactsOf(runtime, { ...record, claim })
  const use = await useOf(runtime, lease.id, lockWaitMs)
  const cleanupAt = automaticAt(due)
  const restEnd = (await runtime.watchers.restsUntil(runtime, lease.backend)) ?? 0
  const outlook = directOutlook({
    claim,
    removal: removalOf(record),
    sight: isAssumed ? assumed : read,
    isKept: isKeptOnRecord(facts),
    nowMs: now,
    backstop: provider.backstop,
    hasFixedLifetime: provider.backstop !== 'none' && provider.rearm === undefined,
    fixedLimit: fixedLimitOf(identityOf(record.attempt)?.facts),
    obeysKeepLabel: backstop === undefined && blocks.some(({ kind }) => kind === 'sign'),
    keepsFiles: keepsFiles(lease),
    canStart: (await readStopped(runtime.context, record))?.why === null,
    reasons: due.stays,
    hasUncollected: hasResults(runtime.claims.resultFacts(lease.id)),
    hasWatcher: hasWatcher(runtime, lease),
    startCommand: startCommandOf(runtime, record),
    isOpen: use === 'program',
    ttlEndsAt: hardEnd(facts),
    liveRun: notesOf(claim).boxState === 'running' && use === 'command',
    isBlocked: Math.max(floorAt, endOfBlocks(blocks.filter(({ kind }) => kind === 'hold' || kind === 'freeze'))) > hardEnd(facts),
    wakes: canWake(lease, { hasName: lease.reuse_key !== null }),
    autoCleanupAt: cleanupAt === null ? null : Math.max(cleanupAt, restEnd),
    graceMs,
  })
  const unread = isAssumed && 'why' in read ? [`The box could not be read, so this is based on the records: ${read.why}.`] : []
  const watcherAt = outlook.causes?.find(({ condition }) => condition === 'watcher-lives')?.dueAt
  if (isOutOfReach && watcherAt !== undefined && blocks.every(({ kind }) => kind === 'account'))
    unread.push(`Its backend's watcher may have other credentials, and can then delete it from ${iso(watcherAt)}.`)
  // Only the records say how to end a removal that a sign or a review has blocked.
  const { next } =
    record.removals.length > 0 && blocks.some(({ kind }) => kind === 'sign' || kind === 'review' || kind === 'account') ? recorded : outlook
  const end = read.kind === 'absent' ? ({ state: 'gone', reason: machine?.reason ?? read.cause ?? null } as const) : machine
  return withNotes({ ...outlook, blocks, stays, next, headline, machine: end, remaining }, ...unread)
}

/** @param graceMs of automatic cleanup; null if that is off */
export const explainDirect = async (runtime: DirectRuntime, key: string, graceMs: number | null): Promise<ExplanationView> => {
  const context = { ...runtime.context, direct: true } as const
  const { explained, ref, now } = await explainSubject(context, runtime.actor, key, new AbortController().signal, {})
  const record = await findRecord(runtime, (await leaseOfRef(runtime, ref)) ?? '')
  const { outlook } = explained
  if (record === null || isGone(record) || outlook === undefined || outlook.standing === 'saved' || outlook.standing === 'unmanaged')
    return explanationView(key, explained, now)
  const blocks = explained.heldBack.filter(({ kind }) => kind !== undefined && kind !== 'mode')
  const heldBack = [...blocks, ...record.removals.flatMap(lastFailure)]
  const hasExpired = explained.reason === 'tracked.bound' && record.lease.keep === 0 && record.lease.expires_at <= now
  const evidence = explained.tree.children.map((one) => (one.source === 'lease' ? leaseNode(record.lease, 'expired') : one))
  const tree = hasExpired ? conclusionNode({ ...explained, text: 'The lease has expired.' }, now, evidence) : explained.tree
  return explanationView(key, { ...explained, tree, heldBack, outlook: await outlookOf(runtime, record, outlook, graceMs, now) }, now)
}
