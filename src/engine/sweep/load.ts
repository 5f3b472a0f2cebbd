/** Loads what one sweep needs: its schedule row, backend, provider, settings and policy. */
import { marginMs, type SweepSettings } from '../../model/settings/sweep.ts'
import type { LimitPolicy } from '../../model/sweep/limits.ts'
import type { SweepPolicy } from '../../model/sweep/evidence.ts'
import type { HoldFacts } from '../../model/removal/blocks.ts'
import type { Provider } from '../../providers/contract.ts'
import { findBackend, type BackendRow } from '../../store/backends.ts'
import type { CleanupRow } from '../../store/cleanups.ts'
import { activeHolds } from '../../store/holds.ts'
import { backstopSeconds } from '../backends/rearm.ts'
import type { EngineContext } from '../context.ts'
import { readOwnIdentity } from '../identity/own-identity.ts'

export interface SweepWork {
  cleanup: CleanupRow
  backend: BackendRow
  provider: Provider & Required<Pick<Provider, 'list'>>
  config: Record<string, unknown>
  settings: SweepSettings
  limits: LimitPolicy
  marginMs: number
}

const canList = (provider: Provider | undefined): provider is SweepWork['provider'] => provider?.list !== undefined

/** A provider learns a backend's timing when it parses its settings, which a new process may not have done yet. */
const marginOf = (provider: Provider, config: SweepWork['config']): number => {
  try {
    provider.parseConfig(config)
  } catch {
    // The sweep's first call reports invalid settings.
  }
  return marginMs(provider)
}

/** Undefined if this process cannot list the backend's provider. */
export const sweepWork = (context: EngineContext, cleanup: CleanupRow, backend: BackendRow): SweepWork | undefined => {
  const provider = context.providers.get(backend.provider)
  if (!canList(provider)) return undefined
  const config = JSON.parse(backend.config) as SweepWork['config']
  return {
    cleanup,
    backend,
    provider,
    config,
    settings: context.sweepSettings(backend.provider),
    limits: orphanLimits(context),
    marginMs: marginOf(provider, config),
  }
}

/** For read-only uses: the work of a first sweep, whether or not the backend is enrolled. */
export const unenrolledWork = (context: EngineContext, backend: BackendRow): SweepWork | undefined =>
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
      let_pass: null,
      waits_until: null,
      due_at: null,
      lock_fence: 0,
      lock_owner: null,
      lock_until: null,
    },
    backend,
  )

/** Undefined if the backend no longer exists, or this process cannot list its provider. */
export const loadSweep = async (context: EngineContext, id: string): Promise<SweepWork | undefined> => {
  const { cleanup, backend } = await context.store.read(async (session) => {
    const row = await session.db.selectFrom('cleanups').selectAll().where('id', '=', id).executeTakeFirst()
    return { cleanup: row, backend: row ? await findBackend(session, row.project, row.backend) : undefined }
  })
  return cleanup && backend ? sweepWork(context, cleanup, backend) : undefined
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
    holds: holds.map((row): HoldFacts => ({ id: row.id, targetType: row.target_type, targetId: row.target_id })),
    own,
  }
}

export const orphanLimits = (context: EngineContext): LimitPolicy => ({ ...context.limits, shareExempt: context.orphanShareExempt })
