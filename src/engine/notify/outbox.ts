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
import { isPermanent, isSameCommit, nextMessage, slackGapMs, troubleOf } from '../../model/notify/delivery.ts'
import type { Notification } from '../../model/notify/messages.ts'
import { codesOf, retryMs, wants, type Target } from '../../model/notify/targets.ts'
import type { EventView, NotificationTargetView, NotificationTestView, NotificationTroubleView } from '../../model/wire/index.ts'
import type { NewEvent } from '../../store/event-rows.ts'
import { newestEvent, readEvents } from '../../store/events.ts'
import { addOutbox, claimOutbox, readOutbox, updateOutbox, type OutboxRow } from '../../store/outbox.ts'
import { requireGlobalAdmin, type Actor } from '../actor.ts'
import { eventView } from '../admin/audit/events.ts'
import type { EngineContext } from '../context.ts'
import { event } from '../record.ts'
import { describeEvents } from './describe.ts'

export interface Receiver extends Pick<Target, 'name' | 'type' | 'events' | 'projects'> {
  /** @throws an error that holds no secret. It may have the HTTP `status` and `retryAfterMs`. */
  send: (notification: Notification, signal: AbortSignal) => Promise<void>
}

export interface Outbox {
  /** @param dashboard the address that links begin with */
  start: (dashboard: string) => void
  stop: () => Promise<void>
  /** Sends one page of what is due to one receiver, or one message to Slack. @returns whether more can be sent at once */
  deliver: (receiver: Receiver) => Promise<boolean>
  targets: () => Promise<NotificationTargetView[]>
  /** Empty for a project's token. */
  troubles: (actor: Actor) => Promise<NotificationTroubleView[]>
  /** Sends a sample at once, past the queue. @throws LeaseholdError forbidden, not_found */
  test: (actor: Actor, name: string | undefined) => Promise<NotificationTestView[]>
}

const pollMs = 1000
const sendMs = 10_000
/** Another replica takes over after this long. */
const lockMs = 15_000
const page = 100
const setAsideCode = 'notification.set-aside'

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

  /** One page of the feed. For Slack it is extended to the end of its last commit, so that a digest is not split. */
  const readPage = async (receiver: Receiver, after: number): Promise<{ events: EventView[]; isFull: boolean }> => {
    const events: EventView[] = []
    for (;;) {
      const filter = { after: events.at(-1)?.seq ?? after, limit: page, project: null, target: null, codes: codesOf(receiver.events) }
      const next = (await readEvents(store, filter)).map(eventView)
      events.push(...next)
      const first = events.find((one) => wants(receiver, one))
      const isFull = next.length === page
      if (!isFull || receiver.type !== 'slack' || !first || !isSameCommit(first, events.at(-1) as EventView)) return { events, isFull }
    }
  }

  const deliver: Outbox['deliver'] = async (receiver) => {
    const { name } = receiver
    const newest = await newestEvent(store)
    const row = await claimOutbox(store, name, replicaId, newest, lockMs)
    if (!row) return false
    const { events, isFull } = await readPage(receiver, row.after_seq)
    const wanted = events.filter((one) => wants(receiver, one) && !(one.code === setAsideCode && one.payload['target'] === name))
    const isPaced = receiver.type === 'slack' && wanted.length > 0
    let { failures, set_aside: setAside } = row
    for (const batch of isPaced ? [nextMessage(wanted)] : wanted.map((one) => [one])) {
      const [first, last] = [batch[0], batch.at(-1)] as [EventView, EventView]
      const notification = await describeEvents(context, batch, dashboard)
      const failure = await send(receiver, notification).then(
        () => null,
        (thrown: unknown) => ({ ...(thrown as { status?: number; retryAfterMs?: number }), error: errorText(thrown) }),
      )
      if (failure && !isPermanent(failure.status)) {
        const { error } = failure
        const waitMs = retryMs(++failures, failure.retryAfterMs)
        log.warn({ target: name, failures, error }, 'failed to send a notification; retrying')
        await updateOutbox(store, name, replicaId, (now) => ({ failures, error, busy_until: now + waitMs, sender: null }))
        return false
      }
      failures = 0
      if (failure) setAside += batch.length
      const advanced = (now: number): Partial<OutboxRow> => ({
        after_seq: last.seq,
        failures,
        error: null,
        ...(failure ? { set_aside: setAside, set_aside_at: now, set_aside_error: failure.error } : { delivered_at: now }),
        ...(isPaced ? { busy_until: now + slackGapMs, sender: null } : { busy_until: now + lockMs }),
      })
      // A refused notice of a refusal gets no notice of its own, or two targets could feed each other forever.
      const payload = failure &&
        first.code !== setAsideCode && { target: name, events: batch.length, firstSeq: first.seq, error: failure.error }
      const notices = (now: number): NewEvent[] =>
        payload ? [event({ now }, setAsideCode, payload, { project: null, targets: [{ type: 'notification', id: name, name }] })] : []
      if (!(await updateOutbox(store, name, replicaId, advanced, notices)) || isPaced) return false
    }
    const last = events.at(-1)?.seq ?? row.after_seq
    const reached = isFull ? last : Math.max(last, newest)
    await updateOutbox(store, name, replicaId, () => ({ after_seq: reached, failures: 0, error: null, busy_until: 0, sender: null }))
    return isFull
  }

  const targets: Outbox['targets'] = async () => {
    const rows = await readOutbox(store)
    return receivers.map(({ name, type, events, projects }) => {
      const row = rows.find((one) => one.name === name)
      const { failures = 0, error = null, delivered_at: sentAt = null, busy_until: until = 0 } = row ?? {}
      const setAside = row?.set_aside_at ? { count: row.set_aside, at: iso(row.set_aside_at), error: row.set_aside_error ?? '' } : null
      const times = { deliveredAt: isoOrNull(sentAt), retryAt: failures > 0 ? iso(until) : null }
      return { name, type, events, projects, failures, error, ...times, setAside }
    })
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
    targets,
    async troubles(actor) {
      if (actor.project !== null || receivers.length === 0) return []
      const now = await store.now()
      return (await targets()).flatMap((target) => troubleOf(target, now))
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
