/**
 * Keeps downtime from counting as idle time. The replica records a heartbeat every 10 s. Idle deadlines that fell into a gap between
 * heartbeats are extended before the API responds and before expiry runs, whether the process was down, stopped or suspended. A jump of
 * PostgreSQL's clock pauses expiry. SQLite's clock is monotonic, so a jump of the wall clock is only recorded for the next start.
 */
import { steadyNow } from '../../lib/clock.ts'
import { downtimeExtension } from '../../model/lease/clocks.ts'
import { errorText } from '../../lib/redact.ts'
import { jumpedReplicas, recordJump, redateAfterCorrection, redateAfterJump } from '../../store/clock-jump.ts'
import { appendEvents } from '../../store/events.ts'
import { jumpMs } from '../../store/expiry-time.ts'
import { extendIdleDeadlines } from '../../store/leases.ts'
import { lastAliveMark, markAlive } from '../../store/replicas.ts'
import type { Store, Tx } from '../../store/store.ts'
import type { Log } from '../context.ts'
import { periodic, type Periodic } from '../pipeline/periodic.ts'
import { event, reportFinding, resolveAbout } from '../record.ts'
import { releaseDeadReplicas, register, type Self } from './replica.ts'

const markEveryMs = 10_000
const gapMs = 60_000

export interface Liveness extends Pick<Periodic, 'runDue'> {
  /** Registers this process, and extends the idle deadlines that fell into the preceding downtime. */
  start(): Promise<void>
  stop(): Promise<void>
  /** After a stall or a clock jump, records a heartbeat and extends idle deadlines. Undefined if there was neither. */
  catchUp(): Promise<void> | undefined
  /**
   * Why expiry is paused, or null.
   * @param now the database's time, if just read, so that a clock jump is noticed before the next heartbeat
   */
  paused(now?: number): string | null
  /** See `ClockWatch`. */
  pausedAt(now: number): number | null
}

const jumpText = (aheadMs: number): string => `the database's clock jumped ${Math.round(aheadMs / 60_000)} minutes ahead`

const extendDeadlines = async (tx: Tx, last: number | null, self: Self): Promise<void> => {
  const gap = downtimeExtension(last, tx.now)
  if (gap === null || last === null) return
  const moved = await extendIdleDeadlines(tx, gap.from, gap.to, gap.until)
  if (moved === 0) return
  const payload = { gapSeconds: Math.round((tx.now - last) / 1000), moved }
  await appendEvents(tx, [
    event(tx, 'clock.downtime', payload, { project: null, targets: [{ type: 'replica', id: self.id, name: self.host }] }),
  ])
}

/** @param watch false: record heartbeats only at start and stop, for tests that move the clock */
export const createLiveness = (store: Store, self: Self, log: Log, watch: boolean): Liveness => {
  let markedAt = steadyNow()
  let ownMark: number | null = null
  let marking: Promise<void> | undefined
  let isJumpRecorded = false
  /** Set as soon as any reader sees a jump, and cleared once the times that were written during it are corrected. */
  let pause: { at: number; aheadMs: number } | null = null
  /** The wall clock minus the database's clock, in ms. */
  let skew = 0
  const outages = (): number => store.outages?.() ?? 0
  let handledOutages = outages()
  // The reference is the clock that can jump: the wall clock on SQLite, whose time is monotonic, and the server's clock on PostgreSQL.
  const reference = async (): Promise<number> => (store.dialect === 'sqlite' ? Date.now() : store.now())
  let start = { reference: 0, monotonic: 0 }

  const aheadMs = (now: number): number =>
    (store.dialect === 'sqlite' ? Date.now() : now) - start.reference - (steadyNow() - start.monotonic)

  const noticeJump = (now: number): void => {
    if (pause !== null || !watch || store.dialect === 'sqlite' || ownMark === null) return
    const ahead = aheadMs(now)
    if (ahead > jumpMs) pause = { at: Math.floor(now - ahead), aheadMs: ahead }
  }

  /** Emits an event when a clock jumps or agrees again. @returns whether it is ahead */
  const watchClocks = async (tx: Tx): Promise<boolean> => {
    skew = Date.now() - tx.now
    noticeJump(tx.now)
    const ahead = aheadMs(tx.now)
    const isAhead = ahead > jumpMs
    const seconds = Math.round(ahead / 1000)
    const target = { type: 'replica', id: self.id, name: self.host }
    if (isAhead && store.dialect === 'postgresql') {
      const message = `expiry is paused on ${self.host}: ${jumpText(ahead)}. Correct that clock. If it is right, restart the coordinator`
      await reportFinding(tx, { code: 'expiry-paused', project: null, scope: null, target, message, evidence: {} })
    }
    if (isAhead === isJumpRecorded) return isAhead
    const about = { project: null, targets: [target] }
    await appendEvents(tx, [isAhead ? event(tx, 'clock.jumped', { seconds }, about) : event(tx, 'clock.agreed', {}, about)])
    await recordJump(tx, self.id, isAhead ? tx.now : null)
    if (!isAhead) await resolveAbout(tx, 'replica', [self.id], 'expiry-paused')
    return isAhead
  }

  const mark = (): Promise<void> => {
    marking ??= store
      .write(async (tx) => {
        await redateAfterCorrection(tx)
        const others = await lastAliveMark(tx, self.id)
        const last = others === null ? ownMark : Math.max(others, ownMark ?? 0)
        // Heartbeats fail during a database outage, however short it is.
        const seen = outages()
        if (seen !== handledOutages) await extendDeadlines(tx, ownMark, self)
        else if (last !== null && tx.now - last > gapMs) await extendDeadlines(tx, last, self)
        const isAhead = await watchClocks(tx)
        await markAlive(tx, self.id, skew)
        await releaseDeadReplicas(tx, self)
        return { now: tx.now, isAhead, seen }
      })
      .then(({ now, isAhead, seen }) => {
        handledOutages = seen
        isJumpRecorded = isAhead
        if (!isAhead) pause = null
        ownMark = now
        markedAt = steadyNow()
      })
      .finally(() => {
        marking = undefined
      })
    return marking
  }
  const stalled = (): boolean => watch && (outages() !== handledOutages || steadyNow() - markedAt > gapMs)
  /** What is created after a jump can be corrected later only if the jump was recorded first. */
  const hasUnrecordedJump = (): boolean =>
    watch && !isJumpRecorded && ownMark !== null && (store.dialect === 'sqlite' ? aheadMs(ownMark) > jumpMs : pause !== null)

  const task = periodic({
    everyMs: markEveryMs,
    work: mark,
    onError: (error) => log.error({ error: errorText(error) }, 'could not record the replica heartbeat'),
  })

  return {
    runDue: async (now) => watch && task.runDue(now),
    async start() {
      start = { reference: await reference(), monotonic: steadyNow() }
      ownMark = await store.write(async (tx) => {
        await releaseDeadReplicas(tx, self)
        await redateAfterJump(tx)
        await redateAfterCorrection(tx)
        // A restart ends a pause. A replica that is still paused reports it again.
        await resolveAbout(tx, 'replica', await jumpedReplicas(tx), 'expiry-paused')
        await extendDeadlines(tx, await lastAliveMark(tx, self.id), self)
        skew = Date.now() - tx.now
        await register(tx, self, skew)
        return tx.now
      })
      markedAt = steadyNow()
      if (watch) task.start()
    },
    async stop() {
      await task.stop()
      await marking?.catch(() => {})
      await store.write(async (tx) => {
        await markAlive(tx, self.id, skew)
        await tx.db.updateTable('replicas').set({ stopped_at: tx.now }).where('id', '=', self.id).execute()
      })
    },
    catchUp: () => (stalled() || hasUnrecordedJump() ? mark() : undefined),
    paused: (now) => {
      if (stalled()) return 'the coordinator or its database was unavailable; extending idle deadlines first'
      if (now !== undefined) noticeJump(now)
      return pause && jumpText(pause.aheadMs)
    },
    pausedAt: (now) => {
      noticeJump(now)
      return pause?.at ?? null
    },
  }
}
