/** Checks once per interval whether a denied kind can be listed again. */
import { errorText } from '../../lib/redact.ts'
import { cellKey } from '../../model/sweep/inventory.ts'
import { cellsOf } from '../../store/cells.ts'
import type { EngineContext } from '../context.ts'
import { callProvider } from '../backends/call.ts'
import type { SweepWork } from './load.ts'

interface Denied {
  location: string
  kind: string
}

/** The results by `cellKey`. Probing stops at the first allowed cell. */
export type Probes = ReadonlyMap<string, 'allowed' | 'denied'>

/** For providers without `mayList`: lists the locations only until the denied kinds are reached. */
const listedNow = async (work: SweepWork, denied: readonly Denied[], signal: AbortSignal): Promise<Probes> => {
  const probes = new Map<string, 'allowed' | 'denied'>()
  const remaining = new Set(denied.map(({ location, kind }) => cellKey(location, kind)))
  const locations = [...new Set(denied.map(({ location }) => location))]
  for await (const item of work.provider.list(locations, work.config, { signal })) {
    signal.throwIfAborted()
    if (item.type === 'contradiction' || item.type === 'unreferenced') continue
    const { location, kind } = item.type === 'page' ? item : item.coverage
    const key = cellKey(location, kind)
    if (!remaining.delete(key)) continue
    if (item.type === 'page' || item.coverage.state.kind === 'complete') return probes.set(key, 'allowed')
    if (item.coverage.state.kind === 'denied') probes.set(key, 'denied')
    if (remaining.size === 0) break
  }
  return probes
}

const mayListNow = async (work: SweepWork, denied: readonly Denied[], signal: AbortSignal): Promise<Probes> => {
  const { provider, config } = work
  if (provider.mayList === undefined) return listedNow(work, denied, signal)
  const probes = new Map<string, 'allowed' | 'denied'>()
  for (const { location, kind } of denied) {
    if (await provider.mayList(location, kind, config, { signal })) return probes.set(cellKey(location, kind), 'allowed')
    probes.set(cellKey(location, kind), 'denied')
  }
  return probes
}

/** A failed probe grants nothing, and does not count as a failure of the account. */
export const probeDenied = async (context: EngineContext, work: SweepWork, signal: AbortSignal): Promise<Probes> => {
  const { project, name: backend, scope } = work.backend
  if (scope === null) return new Map()
  const denied = (await context.store.read((session) => cellsOf(session, { project, backend, scope }))).filter(
    (row) => row.state === 'denied',
  )
  if (denied.length === 0) return new Map()
  try {
    return await callProvider(work.provider, 'rechecking denied permissions', { signal, ifThrottled: 'throw' }, (call) =>
      mayListNow(work, denied, call.signal),
    )
  } catch (error) {
    context.log.debug({ backend: work.cleanup.id, error: errorText(error) }, 'could not recheck a denied permission')
    return new Map()
  }
}
