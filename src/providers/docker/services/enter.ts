/** What a lease's holder does with its services, directly at the Engine. */
import { type Api, apiOf, orNull } from '../api.ts'
import { clientOf, type ContainerAccess } from '../channel.ts'
import { awaitServices, type BoxServices, readLog, type ServicesState, whyStopped } from './state.ts'

const withApi = async <T>(access: ContainerAccess, work: (api: Api) => Promise<T>): Promise<T> => {
  const client = clientOf(access)
  try {
    return await work(apiOf(client))
  } finally {
    client.close()
  }
}

/** When each service started. Null for one that does not run. */
const startTimesOf = (api: Api, ids: readonly string[], signal: AbortSignal): Promise<(string | null)[]> =>
  Promise.all(
    ids.map(async (id) => {
      const state = (await api.container(id, signal))?.State
      return state?.Status === 'running' ? state.StartedAt : null
    }),
  )

/** When the box's container last started. Null if it does not run. */
export const startTimeOf = (access: ContainerAccess, signal: AbortSignal): Promise<string | null> =>
  withApi(access, async (api) => (await startTimesOf(api, [access.container], signal))[0] ?? null)

interface StartOptions {
  /** The result of an earlier call. Services that have run since then are not checked again, which saves a command. */
  checked: string
  /** Called for a service that stopped by itself, and not with its box. */
  onStart: (name: string) => void
  signal: AbortSignal
}

const startStopped = async (api: Api, box: BoxServices, { onStart, signal }: Omit<StartOptions, 'checked'>): Promise<ServicesState> => {
  const boxStartedAt = Date.parse((await api.container(box.container, signal))?.State.StartedAt ?? '')
  const start = async ([name, id]: [string, string]): Promise<void> => {
    const before = (await api.container(id, signal))?.State
    if (before === undefined || before.Status === 'running') return
    if (Date.parse(before.StartedAt) > boxStartedAt) onStart(name)
    await api.post(`/containers/${id}/${before.Status === 'paused' ? 'unpause' : 'start'}`, undefined, signal)
  }
  await Promise.all(Object.entries(box.services).map(start))
  return awaitServices(api, box, Infinity, signal)
}

/**
 * Starts the services that have stopped, and waits until all are ready.
 * @returns their start times. @throws with the end of a failed service's log
 */
export const startServices = (access: ContainerAccess, options: StartOptions): Promise<string> =>
  withApi(access, async (api) => {
    const { checked, signal } = options
    const box = { container: access.container, services: access.services ?? {} }
    const ids = Object.values(box.services)
    const before = await startTimesOf(api, ids, signal)
    if (!before.includes(null) && before.join() === checked) return checked
    let state = await startStopped(api, box, options)
    const after = await startTimesOf(api, ids, signal)
    if (state.kind === 'ready') return after.join()
    if (after.includes(null)) {
      // After a hard stop, a service's stale pid file can name a process of another service. A second start gives each a new pid.
      const unchecked = ids.filter((_id, at) => !checked.split(',').includes(after[at] ?? ''))
      await Promise.all(unchecked.map((id) => orNull(api.post(`/containers/${id}/stop`, undefined, signal))))
      state = await startStopped(api, box, { signal, onStart() {} })
    }
    if (state.kind !== 'ready') throw new Error(state.why)
    return (await startTimesOf(api, ids, signal)).join()
  })

/** Waits for services that are starting, and starts none. */
export const readServices = (access: ContainerAccess, waitMs: number, signal: AbortSignal): Promise<ServicesState> =>
  withApi(access, (api) => awaitServices(api, { container: access.container, services: access.services ?? {} }, waitMs, signal))

/** How each service that no longer runs has ended. */
export const stoppedServices = (access: ContainerAccess, signal: AbortSignal): Promise<string[]> =>
  withApi(access, async (api) => {
    const ask = async ([name, id]: [string, string]) => whyStopped(api, name, await api.container(id, signal), signal)
    const reasons = await Promise.all(Object.entries(access.services ?? {}).map(ask))
    return reasons.filter((why) => why !== null)
  })

/** @returns `removed` if the service's container no longer exists */
export const readServiceLog = (
  access: ContainerAccess,
  id: string,
  { onLine, signal, ...options }: Parameters<typeof readLog>[2] & { onLine: (line: string) => void; signal: AbortSignal },
): Promise<'read' | 'removed'> =>
  withApi(access, async (api) => {
    const service = await api.container(id, signal)
    if (service === null) return 'removed'
    for await (const line of readLog(api, service, options, signal)) onLine(line)
    return 'read'
  })
