/** Reads the event feed, limited to the projects that the token can see. */
import { iso } from '../../../lib/iso-time.ts'
import { eventCodes, type EventCode, type Level } from '../../../model/codes.ts'
import { LeaseholdError } from '../../../model/errors.ts'
import { codesOf } from '../../../model/notify/targets.ts'
import type { EventView } from '../../../model/wire/index.ts'
import { aliasesOf, newestEvent, readEvents } from '../../../store/events.ts'
import type { EventRow, EventTargetRow } from '../../../store/event-rows.ts'
import { requireFull, type Actor } from '../../actor.ts'
import type { EngineContext } from '../../context.ts'
import { requireKnown } from '../../reports/validate-filters.ts'
import type { FeedWatch } from './feed-watch.ts'

export const eventView = ({ event, targets }: { event: EventRow; targets: readonly EventTargetRow[] }): EventView => ({
  id: event.id,
  seq: event.seq as number,
  at: iso(event.at),
  code: event.code,
  level: event.level,
  project: event.project,
  actor: event.actor,
  message: event.message,
  targets: targets.map(({ type, id, name }) => ({ type, id, name })),
  payload: JSON.parse(event.payload) as Record<string, unknown>,
})

export interface FeedInput {
  /** `newest` returns only future events. */
  after: number | 'newest'
  /** Pages backwards: the newest `limit` events before this number, oldest first. `newest` starts at the end. Never waits. */
  before?: number | 'newest'
  limit: number
  /** An id, a name or a cloud's resource id, also of an owner that no longer exists. */
  target?: string
  project?: string
  /** Event codes, each optionally ending in `*`. */
  code?: string[]
  level?: Level
  /** How long to wait for the first event, in ms. */
  waitMs: number
  signal: AbortSignal
}

export interface Feed {
  events: EventView[]
  /** The cursor for the next read. It also skips filtered events, so that they are not scanned again. */
  next: number
}

const codeFilter = ({ code, level }: FeedInput): { codes?: string[] } => {
  if (code === undefined && level === undefined) return {}
  const unknown = code?.find((pattern) => codesOf([pattern]).length === 0)
  if (unknown !== undefined)
    throw new LeaseholdError('bad_request', `code: no event matches "${unknown}"; use a code or a prefix such as lease.*`)
  const codes = codesOf(code ?? ['*']).filter((one) => level === undefined || eventCodes[one as EventCode].level === level)
  // PostgreSQL rejects an empty list.
  return { codes: codes.length > 0 ? codes : [''] }
}

/** Waits up to `waitMs` for a matching event, without holding a database connection. */
export const readFeed = async (context: EngineContext, watch: FeedWatch, actor: Actor, input: FeedInput): Promise<Feed> => {
  requireFull(actor)
  const { store } = context
  const project = await store.read((session) => requireKnown(context, session, actor, { project: input.project }))
  const { target = null } = input
  const aliases = target === null ? [] : await store.read((session) => aliasesOf(session, target))
  const filter = { project, limit: input.limit, target, aliases, ...codeFilter(input) }
  if (input.before !== undefined) {
    const newest = await newestEvent(store)
    const before = input.before === 'newest' ? newest + 1 : input.before
    return { events: (await readEvents(store, { ...filter, after: 0, before })).map(eventView), next: newest }
  }
  const end = performance.now() + input.waitMs
  let after = input.after === 'newest' ? await newestEvent(store) : input.after
  for (;;) {
    // Read first: the query below sees every event up to this number, so the cursor can advance to it.
    const newest = await newestEvent(store)
    const found = newest > after ? await readEvents(store, { ...filter, after }) : []
    const last = found.at(-1)?.event.seq ?? after
    const next = found.length < input.limit ? Math.max(newest, last) : last
    const remainingMs = end - performance.now()
    if (found.length > 0 || remainingMs <= 0 || input.signal.aborted) return { events: found.map(eventView), next: Math.max(next, after) }
    after = Math.max(next, after)
    await watch.beyond(after, remainingMs, input.signal)
  }
}
