/** The sweeps of one provider's backends, in every project that the caller can see. */
import { LeaseholdError } from '../../../model/errors.ts'
import type { SweepMode } from '../../../model/settings/sweep.ts'
import type { SweepView } from '../../../model/wire/index.ts'
import type { Config } from '../../../providers/contract.ts'
import { listBackends, type BackendRow } from '../../../store/backends.ts'
import { requireAdmin, type Actor } from '../../actor.ts'
import type { EngineContext } from '../../context.ts'
import { latestSweep, sweepNow } from './sweeps.ts'

export interface ProviderSweeps {
  config: { enabled: boolean; mode: SweepMode; intervalSeconds: number; graceSeconds: number; regions: string[] }
  /** Newest first. */
  sweeps: SweepView[]
}

const backendsOf = async ({ store }: EngineContext, actor: Actor, provider: string): Promise<BackendRow[]> => {
  requireAdmin(actor)
  return (await store.read((session) => listBackends(session, actor.project))).filter((row) => row.provider === provider)
}

const viewOf = (context: EngineContext, name: string, backends: readonly BackendRow[], sweeps: SweepView[]): ProviderSweeps => {
  const { mode, intervalMs, graceMs } = context.sweepSettings(name)
  const regions = backends.flatMap(({ config }) => context.providers.get(name)?.locationsOf?.(JSON.parse(config) as Config) ?? [])
  return {
    config: {
      enabled: mode.value !== 'off',
      mode: mode.value,
      intervalSeconds: intervalMs.value / 1000,
      graceSeconds: graceMs.value / 1000,
      regions: [...new Set(regions)],
    },
    sweeps: sweeps.toSorted((a, b) => (b.endedAt ?? '').localeCompare(a.endedAt ?? '')),
  }
}

/** The latest report of each backend. */
export const readProviderSweeps = async (context: EngineContext, actor: Actor, provider: string): Promise<ProviderSweeps> => {
  const backends = await backendsOf(context, actor, provider)
  const sweeps = await Promise.all(backends.map((backend) => latestSweep(context, backend)))
  return viewOf(
    context,
    provider,
    backends,
    sweeps.filter((one) => one !== null),
  )
}

/** @throws LeaseholdError forbidden, sweep_disabled, not_found */
export const runProviderSweeps = async (
  context: EngineContext,
  actor: Actor,
  provider: string,
  waitMs: number,
  signal: AbortSignal,
): Promise<ProviderSweeps> => {
  const backends = await backendsOf(context, actor, provider)
  const { mode } = context.sweepSettings(provider)
  if (mode.value === 'off') throw new LeaseholdError('sweep_disabled', `sweeps of "${provider}" are off (${mode.origin})`)
  if (backends.length === 0)
    throw new LeaseholdError('not_found', `no backend uses provider ${provider}; add one with "leasehold backend add"`)
  return viewOf(context, provider, backends, await sweepNow(context, backends, waitMs, signal))
}
