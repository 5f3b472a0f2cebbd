/** Loads what one sweep needs: its schedule row, backend, provider, settings and policy. */
import { marginMs, type SweepSettings } from '../../model/settings/sweep.ts'
import type { LimitPolicy } from '../../model/sweep/limits.ts'
import type { SweepPolicy } from '../../model/sweep/evidence.ts'
import type { HoldFacts } from '../../model/removal/blocks.ts'
import type { Provider } from '../../providers/contract.ts'
import { listBackends, type BackendRow } from '../../store/backends.ts'
import type { CleanupRow } from '../../store/cleanups.ts'
import { activeHolds } from '../../store/holds.ts'
import { backstopSeconds } from '../backends/rearm.ts'
import { type EngineContext, providerOf } from '../context.ts'
import { readOwnIdentity } from '../identity/own-identity.ts'
import { accountBackends, type Placed, timingOf, withLongestTiming } from '../backends/timing.ts'

export interface SweepWork {
  cleanup: CleanupRow
  backend: BackendRow
  /** With the longest timing of the backends in `sharing`. */
  provider: Provider & Required<Pick<Provider, 'list'>>
  /** The project's backends in this account, including this one. */
  sharing: string[]
  config: Record<string, unknown>
  settings: SweepSettings
  limits: LimitPolicy
  marginMs: number
}

const canList = (provider: Provider): provider is SweepWork['provider'] => provider.list !== undefined

/**
 * Undefined if this process cannot list the backend's provider.
 * @param backends at least those of its project
 */
export const sweepWork = (
  context: EngineContext,
  cleanup: CleanupRow,
  backend: BackendRow,
  backends: readonly Placed[],
): SweepWork | undefined => {
  const loaded = context.providers.get(backend.provider)
  const sharing = accountBackends(backend, backends)
  const provider = loaded && withLongestTiming(loaded, sharing)
  if (!provider || !canList(provider)) return undefined
  return {
    cleanup,
    backend,
    provider,
    config: JSON.parse(backend.config) as SweepWork['config'],
    sharing: sharing.map(({ name }) => name),
    settings: context.sweepSettings(backend.provider),
    limits: orphanLimits(context),
    marginMs: marginMs(provider),
  }
}

/** For read-only uses: the work of a first sweep, whether or not the backend is enrolled. */
export const unenrolledWork = async (context: EngineContext, backend: BackendRow): Promise<SweepWork | undefined> =>
  sweepWork(
    context,
    {
      id: `${backend.project}/${backend.name}`,
      project: backend.project,
      backend: backend.name,
      enrolled_at: 0,
      clean_at: null,
      clean_mode: null,
      failures: 0,
      listed_at: null,
      outcome: null,
      requested_at: null,
      follow_up_at: null,
      let_pass: null,
      waits_until: null,
      due_at: null,
      lock_fence: 0,
      lock_owner: null,
      lock_until: null,
    },
    backend,
    await context.store.read((session) => listBackends(session, backend.project)),
  )

/** Undefined if the backend no longer exists, or this process cannot list its provider. */
export const loadSweep = async (context: EngineContext, id: string): Promise<SweepWork | undefined> => {
  const { cleanup, backends } = await context.store.read(async (session) => {
    const row = await session.db.selectFrom('cleanups').selectAll().where('id', '=', id).executeTakeFirst()
    return { cleanup: row, backends: row ? await listBackends(session, row.project) : [] }
  })
  const backend = backends.find(({ name }) => name === cleanup?.backend)
  return cleanup && backend ? sweepWork(context, cleanup, backend, backends) : undefined
}

export const backstopPolicyOf = (provider: Provider): Pick<SweepPolicy, 'backstop'> =>
  provider.backstop === 'none'
    ? {}
    : { backstop: { afterTtlMs: backstopSeconds(provider) * 1000, onlyStops: provider.backstop === 'stops' } }

/** @param scope the account that the provider currently reports */
export const policyOf = async (context: EngineContext, work: SweepWork, scope: string, now: number): Promise<SweepPolicy> => {
  const { holds, own } = await context.store.read(async (session) => ({
    holds: await activeHolds(session, now),
    own: await readOwnIdentity(session, context.installation.installation_id, work.provider.writesMac === true),
  }))
  const defaults = timingOf(providerOf(context, work.backend.provider), null)
  return {
    installation: context.installation.installation_id,
    project: work.backend.project,
    provider: work.backend.provider,
    scope,
    ownerKind: work.provider.ownerKind,
    kinds: work.provider.kinds,
    ...(work.provider.writesLabels ? { writesLabels: true } : {}),
    // A removal reads no keep label on a box that is `going`, so the labels that the sweep saw must be final.
    ...(work.provider.stopped && work.provider.hasFixedLabels ? { staysWhenStopped: true } : {}),
    ...(work.provider.topology ? { topology: work.provider.topology(work.config) } : {}),
    ...backstopPolicyOf(work.provider),
    marginMs: work.marginMs,
    attemptMs: work.provider.createDeadlineSeconds * 1000,
    backends: work.sharing,
    defaults: { marginMs: marginMs(defaults), attemptMs: defaults.createDeadlineSeconds * 1000 },
    policyLabels: work.settings.policyLabels,
    holds: holds.map((row): HoldFacts => ({ id: row.id, targetType: row.target_type, targetId: row.target_id })),
    own,
  }
}

export const orphanLimits = (context: EngineContext): LimitPolicy => ({ ...context.limits, shareExempt: context.orphanShareExempt })
