/**
 * Delivers events to the configured targets, in order and at least once. The event feed is the outbox: an event is committed with the
 * change that it reports, and each target has a stored position in the feed. Nothing else waits for a receiver.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { withDeadline } from '../../lib/deadline.ts'
import { hex } from '../../lib/ids.ts'
import { iso, isoOrNull } from '../../lib/iso-time.ts'
import { errorText } from '../../lib/redact.ts'
import { LeaseholdError } from '../../model/errors.ts'
import type { Notification } from '../../model/notify/messages.ts'
import { codesOf, retryMs, wants, type Target } from '../../model/notify/targets.ts'
import type { NotificationTargetView, NotificationTestView } from '../../model/wire/index.ts'
import { newestEvent, readEvents } from '../../store/events.ts'
import { addOutbox, claimOutbox, readOutbox, updateOutbox } from '../../store/outbox.ts'
import { requireGlobalAdmin, type Actor } from '../actor.ts'
import { eventView } from '../admin/audit/events.ts'
import type { EngineContext } from '../context.ts'
import { describeEvent } from './describe.ts'

export interface Receiver extends Pick<Target, 'name' | 'type' | 'events' | 'projects'> {
  /** @throws an error that holds no secret. It may have `retryAfterMs`. */
  send: (notification: Notification, signal: AbortSignal) => Promise<void>
}

export interface Outbox {
  /** @param dashboard the address that links begin with */
  start: (dashboard: string) => void
  stop: () => Promise<void>
  /** Sends one page of what is due to one receiver. @returns whether more is waiting */
  deliver: (receiver: Receiver) => Promise<boolean>
  targets: () => Promise<NotificationTargetView[]>
  /** Sends a sample at once, past the queue. @throws LeaseholdError forbidden, not_found */
  test: (actor: Actor, name: string | undefined) => Promise<NotificationTestView[]>
}

const pollMs = 1000
const sendMs = 10_000
/** Another replica takes over after this long. */
const lockMs = 15_000
const page = 100

/** A new target receives the events from now on. */
export const openOutbox = async (context: EngineContext, receivers: readonly Receiver[]): Promise<Outbox> => {
  const { store, log, replicaId } = context
  for (const { name } of receivers) await addOutbox(store, name, await newestEvent(store))
  const projects = await store.read(({ db }) => db.selectFrom('projects').select('name').execute())
  for (const { name, projects: named } of receivers)
    for (const project of named ?? [])
      if (!projects.some((one) => one.name === project))
        log.warn({ target: name, project }, 'a notification target names a project that does not exist')
  const stopping = new AbortController()
  let [dashboard, running] = ['', [] as Promise<void>[]]
  const send = (receiver: Receiver, notification: Notification): Promise<void> =>
    withDeadline('the notification', sendMs, stopping.signal, (signal) => receiver.send(notification, signal))

  const deliver: Outbox['deliver'] = async (receiver) => {
    const { name } = receiver
    const newest = await newestEvent(store)
    const row = await claimOutbox(store, name, replicaId, newest, lockMs)
    if (!row) return false
    const filter = { after: row.after_seq, limit: page, project: null, target: null, codes: codesOf(receiver.events) }
    const events = (await readEvents(store, filter)).map(eventView)
    let { failures } = row
    for (const event of events.filter((one) => wants(receiver, one))) {
      const notification = await describeEvent(context, event, dashboard)
      try {
        await send(receiver, notification)
      } catch (thrown) {
        const error = errorText(thrown)
        const waitMs = retryMs(++failures, (thrown as { retryAfterMs?: number }).retryAfterMs)
        log.warn({ target: name, failures, error }, 'failed to send a notification; retrying')
        await updateOutbox(store, name, replicaId, (now) => ({ failures, error, busy_until: now + waitMs, sender: null }))
        return false
      }
      failures = 0
      const sent = (now: number) => ({ after_seq: event.seq, failures, error: null, delivered_at: now, busy_until: now + lockMs })
      if (!(await updateOutbox(store, name, replicaId, sent))) return false
    }
    const last = events.at(-1)?.seq ?? row.after_seq
    const more = events.length === page
    const reached = more ? last : Math.max(last, newest)
    await updateOutbox(store, name, replicaId, () => ({ after_seq: reached, failures: 0, error: null, busy_until: 0, sender: null }))
    return more
  }

  const follow = async (receiver: Receiver): Promise<void> => {
    while (!stopping.signal.aborted) {
      const more = await deliver(receiver).catch((error: unknown) => {
        log.warn({ target: receiver.name, error: errorText(error) }, 'failed to read the notification outbox; retrying')
        return false
      })
      if (!more) await sleep(pollMs, undefined, { signal: stopping.signal }).catch(() => {})
    }
  }

  return {
    deliver,
    start(address) {
      dashboard = address
      running = receivers.map(follow)
    },
    async stop() {
      stopping.abort(new Error('the coordinator is stopping'))
      await Promise.all(running)
    },
    async targets() {
      const rows = await readOutbox(store)
      return receivers.map(({ name, type, events, projects }) => {
        const {
          failures = 0,
          error = null,
          delivered_at: sentAt = null,
          busy_until: until = 0,
        } = rows.find((row) => row.name === name) ?? {}
        return { name, type, events, projects, failures, error, deliveredAt: isoOrNull(sentAt), retryAt: failures > 0 ? iso(until) : null }
      })
    },
    async test(actor, named) {
      requireGlobalAdmin(actor)
      const chosen = receivers.filter(({ name }) => named === undefined || name === named)
      if (chosen.length === 0)
        throw new LeaseholdError(
          'not_found',
          `no ${named ? `target "${named}"` : 'target'} is configured: add it to "notifications" in the coordinator's leasehold.yml, and restart`,
        )
      const about = { at: iso(await store.now()), code: 'notification.test', level: 'info', project: null, actor: actor.name } as const
      const sample = { ...about, message: `Test notification from ${actor.name}`, targets: [], payload: {}, url: `${dashboard}/` }
      const tryOne = async (receiver: Receiver): Promise<NotificationTestView> => {
        const error = await send(receiver, { ...sample, id: `ev_${hex(16)}` }).then(() => null, errorText)
        return { name: receiver.name, type: receiver.type, error }
      }
      return Promise.all(chosen.map(tryOne))
    },
  }
}
