/** What a lease's holder does with its services, directly at the Engine. */
import { type Api, apiOf } from '../api.ts'
import { clientOf, type ContainerAccess } from '../channel.ts'
import { awaitServices, readLog, whyStopped } from './state.ts'

const withApi = async <T>(access: ContainerAccess, work: (api: Api) => Promise<T>): Promise<T> => {
  const client = clientOf(access)
  try {
    return await work(apiOf(client))
  } finally {
    client.close()
  }
}

/**
 * Starts the services that have stopped, and waits until all are ready.
 * @param checked the result of an earlier call. Services that have run since then are not checked again, which saves a command
 * @returns their start times. @throws with the end of a failed service's log
 */
export const startServices = (
  access: ContainerAccess,
  { checked, onStart, signal }: { checked: string; onStart: (name: string) => void; signal: AbortSignal },
): Promise<string> =>
  withApi(access, async (api) => {
    const { container, services = {} } = access
    const start = async ([name, id]: [string, string]): Promise<string> => {
      const before = (await api.container(id, signal))?.State
      if (before === undefined || before.Status === 'running') return before?.StartedAt ?? 'missing'
      onStart(name)
      await api.post(`/containers/${id}/${before.Status === 'paused' ? 'unpause' : 'start'}`, undefined, signal)
      return `after ${before.StartedAt}`
    }
    const startTimes = (await Promise.all(Object.entries(services).map(start))).join()
    if (startTimes === checked) return startTimes
    const state = await awaitServices(api, { container, services }, Infinity, signal)
    if (state.kind !== 'ready') throw new Error(state.why)
    return startTimes
  })

/** How each service that no longer runs has ended. */
export const stoppedServices = (access: ContainerAccess, signal: AbortSignal): Promise<string[]> =>
  withApi(access, async (api) => {
    const ask = async ([name, id]: [string, string]) => whyStopped(api, name, await api.container(id, signal), signal)
    const reasons = await Promise.all(Object.entries(access.services ?? {}).map(ask))
    return reasons.filter((why) => why !== null)
  })

export const readServiceLog = (
  access: ContainerAccess,
  id: string,
  { onLine, signal, ...options }: Parameters<typeof readLog>[2] & { onLine: (line: string) => void; signal: AbortSignal },
): Promise<void> =>
  withApi(access, async (api) => {
    const service = await api.container(id, signal)
    if (service === null) throw new Error("the service's container was removed, and its log with it")
    for await (const line of readLog(api, service, options, signal)) onLine(line)
  })
