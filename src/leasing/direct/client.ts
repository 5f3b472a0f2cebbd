/**
 * Answers a command's requests inside its own process, so that one command works with and without a coordinator. Leases go to the direct door. Records and
 * safety switches go through the API's own routes, which are loaded only then and listen on nothing.
 */
import { listBackends } from '../../engine/admin/backends/backends.ts'
import { restartToEnter } from '../../engine/direct/restart.ts'
import type { DirectRuntime } from '../../engine/direct/runtime.ts'
import { postponeForRetention } from '../../engine/backstop/warnings.ts'
import { continueDirect, releaseDirect } from '../../engine/direct/end.ts'
import { resolveDirect } from '../../engine/direct/record.ts'
import { currentView, viewDirect } from '../../engine/direct/view.ts'
import { heartbeatDirect } from '../../engine/direct/heartbeat.ts'
import { accessTo, listLeases } from '../../engine/leases/find.ts'
import { recordRun } from '../../engine/leases/runs.ts'
import { accessIfStopped } from '../../engine/leases/stopped.ts'
import { secret } from '../../lib/ids.ts'
import { directAddress } from '../../model/direct/claim-file.ts'
import { defaultLimit, type ErrorAnswer, type HoldView, type LeaseView } from '../../model/wire/index.ts'
import type { RunReport } from '../../model/wire/runs.ts'
import { invalidInput } from '../../box/errors.ts'
import { ApiError } from '../../client/errors.ts'
import type { Answer, CallOptions, Client, Method } from '../../client/index.ts'
import { packageVersion } from '../../lib/package.ts'
import { moveFloors } from '../../engine/direct/floor.ts'

const givenIn = ({ query = {} }: CallOptions) => Object.entries(query).filter(([, value]) => value !== null && value !== undefined)

const openRoutes = async (runtime: DirectRuntime) => {
  const { context, actor } = runtime
  const [{ createApi }, { onlyToken }] = await Promise.all([import('../../api/index.ts'), import('../../api/authenticate.ts')])
  const token = secret('lhx_')
  const engine = { ready: () => true, liveness: { paused: () => null } }
  const api = await createApi({
    context: { ...context, direct: true, moveFloors: (held) => moveFloors(runtime, 'wait', held) },
    engine,
    version: packageVersion(),
    log: context.log,
    authenticator: onlyToken(token, actor),
  })
  return async (method: Method, url: string, options: CallOptions): Promise<Answer<unknown>> => {
    const reply = await api.inject({
      method,
      url,
      query: Object.fromEntries(givenIn(options).map(([name, value]) => [name, String(value)])),
      headers: { authorization: `Bearer ${token}` },
      ...(options.body === undefined ? {} : { payload: options.body as object }),
    })
    if (reply.statusCode >= 400) throw new ApiError(reply.statusCode, reply.json<ErrorAnswer>())
    return { status: reply.statusCode, body: reply.body === '' ? {} : reply.json<unknown>() }
  }
}

/** What may be changed without a claim. None of it makes or removes a box. */
const switches = /^\/v1\/(backends|findings|holds|freezes|keeping|removals|installation)(\/|$)/

const list = async (runtime: DirectRuntime, options: CallOptions): Promise<LeaseView[]> => {
  const { state, ...filter } = Object.fromEntries(givenIn(options))
  // A lease that is active in the database is still provisioning until its claim is ready.
  const states = state === undefined ? [] : state === 'provisioning' ? [state, 'active'] : [String(state)]
  const leases = await listLeases(runtime.context, runtime.actor, { limit: defaultLimit, ...filter, state: states })
  const views = await Promise.all(leases.map((lease) => currentView(runtime, lease)))
  return views.filter((lease) => state === undefined || lease.state === state)
}

/** @param finishInBackground starts a process that runs a lease's recorded removal */
export const directClient = (
  runtime: DirectRuntime,
  answer: <T>(work: Promise<T>) => Promise<T>,
  finishInBackground: (leaseID: string) => void,
): Client => {
  let routes: ReturnType<typeof openRoutes> | undefined
  /** Nothing else works on their removals, so this command does while it waits for the proof. */
  const released = new Set<string>()

  const ofLease = async (id: string, action: string | undefined, { body = {}, query }: CallOptions): Promise<object> => {
    const { ifStopped, intent } = (query ?? {}) as { ifStopped?: 'start' | 'read'; intent?: 'use' | 'reclaim' }
    if (ifStopped)
      return accessIfStopped({ ...runtime.context, direct: true }, runtime.actor, id, ifStopped, (box) =>
        restartToEnter(runtime, box, intent),
      )
    // No server would accept the lease's token.
    if (action === 'access')
      return {
        ...(await accessTo(runtime.context, runtime.actor, id, query?.['refresh'] === 'true', query?.['renew'] === 'true')),
        holder: undefined,
      }
    if (action === 'heartbeat' || action === 'extend') return { lease: await heartbeatDirect(runtime, id, body as object) }
    if (action === 'runs') return (await recordRun(runtime.context, runtime.actor, id, body as RunReport), {})
    if (action === 'release') {
      const { lease, isLeft } = await releaseDirect(runtime, id, body as object)
      if (isLeft) {
        finishInBackground(id)
        return { lease, inBackground: true }
      }
      released.add(id)
      const warning = await postponeForRetention({ ...runtime.context, direct: true }, lease)
      return { lease, ...(warning === null ? {} : { warnings: [warning] }) }
    }
    if (released.has(id)) await continueDirect(runtime, id)
    return { lease: await viewDirect(runtime, id) }
  }

  const route = async (method: Method, path: string, options: CallOptions): Promise<Answer<unknown>> => {
    if (method === 'GET' && path === '/v1/leases') return { status: 200, body: { leases: await list(runtime, options) } }
    // A run reads the backends to find the default, and loading the routes would double its time.
    if (method === 'GET' && path === '/v1/backends' && givenIn(options).length === 0)
      return { status: 200, body: { backends: await listBackends({ ...runtime.context, direct: true }, runtime.actor) } }
    const [, key, action] = /^\/v1\/leases\/([^/]+)(?:\/(access|extend|heartbeat|release|runs))?$/.exec(path) ?? []
    if (key !== undefined) {
      const stops = action === 'release' || options.query?.['for'] === 'stop'
      const { id, warning } = await resolveDirect(runtime, decodeURIComponent(key), stops ? 'stop' : 'read')
      return { status: 200, body: { ...(warning === null ? {} : { warnings: [warning] }), ...(await ofLease(id, action, options)) } }
    }
    if (method !== 'GET' && !switches.test(path)) throw invalidInput('this command needs a coordinator: start one with "leasehold serve"')
    routes ??= openRoutes(runtime)
    const answered = await (await routes)(method, path, options)
    if (method !== 'POST' || path !== '/v1/holds') return answered
    const { withForeignBoxes } = await import('../../engine/direct/foreign-hold.ts')
    return { ...answered, body: { hold: await withForeignBoxes(runtime, (answered.body as { hold: HoldView }).hold) } }
  }

  const call = <T>(method: Method, path: string, options: CallOptions = {}) => answer(route(method, path, options)) as Promise<Answer<T>>
  return { url: directAddress, call, get: async <T>(path: string, options?: CallOptions) => (await call<T>('GET', path, options)).body }
}
