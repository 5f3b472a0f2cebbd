/** Calls the public API. The session lives in local storage, which, unlike a cookie, no other port of this host can read. */
import { useEffect, useRef, useState } from 'preact/hooks'
import type { SessionView } from '../../src/model/wire/index.ts'
import { createStore } from './store.ts'

const storageKey = 'leasehold.session'

export const secret = createStore(localStorage.getItem(storageKey))
export const viewer = createStore<SessionView | null>(null)
/** The owner of the viewer's leases. */
export const viewerOwner = (): string | undefined => viewer.get()?.owner ?? viewer.get()?.name
/** The coordinator refused the last session. */
export const sessionEnded = createStore(false)
export const online = createStore(true)
/** Grows whenever the data on the page may be stale. */
export const revision = createStore(0)

/** The coordinator's clock minus the browser's, in ms. */
let skewMs = 0

/** The coordinator's time, in ms. A browser's clock can be wrong. */
export const serverNow = (): number => Date.now() + skewMs

/** The header has whole seconds, so a small difference is ignored. */
const noteSkew = ({ headers }: Response): void => {
  const measured = Date.parse(headers.get('date') ?? '') - Date.now()
  if (Math.abs(measured - skewMs) > 3000) skewMs = measured
}

export const refresh = (): void => revision.set(revision.get() + 1)

export const setSecret = (value: string | null): void => {
  if (value === null) localStorage.removeItem(storageKey)
  else localStorage.setItem(storageKey, value)
  viewer.set(null)
  sessionEnded.set(false)
  secret.set(value)
}

// Signing in or out in another tab applies to this one too.
addEventListener('storage', ({ key, newValue }) => {
  if (key !== storageKey) return
  viewer.set(null)
  secret.set(newValue)
})

export class ApiError extends Error {
  readonly code: string

  constructor(code: string, message: string) {
    super(message)
    this.code = code
  }
}

export type Query = Record<string, string | number | null | undefined>

export const withQuery = (path: string, query: Query): string => {
  const given = Object.entries(query).flatMap(([key, value]) => (value ? [[key, String(value)]] : []))
  return given.length === 0 ? path : `${path}?${new URLSearchParams(given).toString()}`
}

/** A template tag that encodes each value as one path segment. */
export const at = (parts: TemplateStringsArray, ...values: string[]): string =>
  String.raw({ raw: parts }, ...values.map((value) => encodeURIComponent(value)))

/** In a label or a reason, these would reverse the text that follows it. */
const directionControls = /[\u202a-\u202e\u2066-\u2069]/g

export const call = async <T>(method: string, path: string, body?: object, signal?: AbortSignal): Promise<T> => {
  const bearer = secret.get()
  const headers = { ...(bearer ? { authorization: `Bearer ${bearer}` } : {}), ...(body ? { 'content-type': 'application/json' } : {}) }
  let response: Response, answer: unknown
  try {
    response = await fetch(`v1${path}`, { method, headers, body: body ? JSON.stringify(body) : null, signal: signal ?? null })
    noteSkew(response)
    answer = JSON.parse((await response.text()).replace(directionControls, '\ufffd'))
  } catch {
    if (!signal?.aborted) online.set(false)
    throw new ApiError('unreachable', 'The coordinator cannot be reached.')
  }
  online.set(true)
  if (response.ok) return answer as T
  const { error, message, reason = error } = answer as { error: string; message: string; reason?: string }
  const isSignIn = method === 'POST' && path === '/session'
  if (reason === 'unauthorized' && !isSignIn && bearer !== null && secret.get() === bearer) {
    setSecret(null)
    sessionEnded.set(true)
  }
  throw new ApiError(error, message)
}

const pendingReads = new Map<string, Promise<unknown>>()

/** The rows of a table that need the same path at the same revision share one request. */
const sharedRead = <T>(path: string): Promise<T> => {
  const key = `${revision.get()} ${secret.get()} ${path}`
  const read = pendingReads.get(key) ?? call('GET', path).finally(() => pendingReads.delete(key))
  pendingReads.set(key, read)
  return read as Promise<T>
}

/** Neither field is set while it loads. After a failed refresh it has both, so that a failure never looks like an empty list. */
export interface Loaded<T> {
  data?: T | undefined
  error?: ApiError
}

/**
 * `live`: again at each revision. `slow`: at most once a minute, for a read that is too costly to repeat after each event.
 * `once`: again only after a failure.
 */
type Reads = 'live' | 'slow' | 'once'

const repeatMs: Record<Reads, number> = { live: 0, slow: 60_000, once: Infinity }
const retryMs = 10_000
const freshMs = 30_000

/** When each read that the page shows last succeeded, by the browser's clock. */
const loadedAt = new Map<object, { at: number; reads: Reads }>()

/** The time of the oldest data on the page that is out of date; null if there is none. */
export const outdatedSince = (now: number): number | null => {
  const times = [...loadedAt.values()].filter(({ at, reads }) => now - at >= repeatMs[reads] + freshMs).map(({ at }) => at)
  return times.length === 0 ? null : Math.min(...times)
}

export const useData = <T>(path: string | null, reads: Reads = 'live'): Loaded<T> => {
  const [state, setState] = useState<Loaded<T> & { path?: string; at?: number | undefined }>({})
  const current = revision.use()
  const shown = useRef(0)
  const asked = useRef({ number: 0, path: '', at: 0 })
  useEffect(() => {
    if (state.path === path && state.at !== undefined) loadedAt.set(asked, { at: state.at, reads })
    return () => void loadedAt.delete(asked)
  }, [path, state.path, state.at])
  useEffect(() => {
    if (path === null) return
    const hasFailed = state.error !== undefined && state.error.code !== 'not_found'
    const waitMs = Math.min(repeatMs[reads], hasFailed ? retryMs : Infinity)
    if (asked.current.path === path && Math.abs(Date.now() - asked.current.at) < waitMs) return
    const number = asked.current.number + 1
    asked.current = { number, path, at: Date.now() }
    const show = (next: (old: typeof state) => typeof state): void => {
      if (number < shown.current) return
      shown.current = number
      setState((old) => ({ ...next(old), path }))
    }
    sharedRead<T>(path).then(
      (data) => show(() => ({ data, at: Date.now() })),
      (error: unknown) => show((old) => ({ ...(old.path === path && old), error: error as ApiError })),
    )
  }, [path, current])
  return state.path === path ? state : {}
}

const pause = (ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms))

/** Refreshes the page after each event, at most every 2 s, and at least every 15 s while it is visible. */
export const followEvents = async (signal: AbortSignal): Promise<void> => {
  let after: number | 'newest' = 'newest'
  while (!signal.aborted) {
    const path = `/events?after=${after}&limit=1&waitSeconds=${online.get() ? 15 : 0}`
    // A connection that is silently dropped would otherwise end all refreshes.
    const bounded = AbortSignal.any([signal, AbortSignal.timeout(freshMs)])
    try {
      await call('GET', path, undefined, bounded)
      after = (await call<{ next: number }>('GET', '/events?after=newest&limit=1', undefined, bounded)).next
      if (!document.hidden) refresh()
    } catch {
      // The banner appears once the page is out of date.
    }
    await pause(2000)
  }
}
