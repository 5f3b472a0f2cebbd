/** The settings that govern the automatic release of a provider's dedicated hosts. */
import type { HostPolicy } from '../../model/host.ts'
import type { EngineContext } from '../context.ts'

export const hostPolicy = (context: EngineContext, provider: string): HostPolicy => {
  const { mode, graceMs, releasesHosts } = context.sweepSettings(provider)
  return { deletes: mode.value === 'delete', releasesHosts: releasesHosts === true, graceMs: graceMs.value }
}
