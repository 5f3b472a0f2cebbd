/** Schedules sweeps for backends. This is a periodic task, so that it also finds backends that another replica created. */
import type { EngineContext } from '../context.ts'
import { errorText } from '../../lib/redact.ts'
import { nextDue } from '../../model/sweep/index.ts'
import { capSweepDelay, enrol } from '../../store/cleanups.ts'
import { isRemote } from '../backends/remote-access.ts'
import { periodic, type Periodic } from '../pipeline/periodic.ts'

const longestPauseMs = 60_000
const shortestPauseMs = 1000
const batch = 100

/**
 * Enrols backends whose provider can list and is not `off`, once their project has issued a ref. A cloud backend is enrolled at once,
 * because its account may have the machines of a lost database.
 * @returns how many are new
 */
export const enrolMissing = async (context: EngineContext): Promise<number> => {
  const providers = [...context.providers.values()].filter(
    (provider) => provider.list !== undefined && context.sweepSettings(provider.name).mode.value !== 'off',
  )
  if (providers.length === 0) return 0
  const clouds = providers.filter((provider) => isRemote(provider) || provider.backstop === 'destroys').map(({ name }) => name)
  const missing = await context.store.read(({ db }) =>
    db
      .selectFrom('backends')
      .select(['backends.project', 'backends.name'])
      .where(
        'backends.provider',
        'in',
        providers.map(({ name }) => name),
      )
      .where((where) =>
        where.not(
          where.exists(
            where
              .selectFrom('cleanups')
              .select('cleanups.id')
              .whereRef('cleanups.project', '=', 'backends.project')
              .whereRef('cleanups.backend', '=', 'backends.name'),
          ),
        ),
      )
      .where((where) =>
        where.or([
          ...clouds.map((name) => where('backends.provider', '=', name)),
          where.exists(where.selectFrom('ledger').select('ledger.ref').whereRef('ledger.project', '=', 'backends.project')),
        ]),
      )
      .limit(batch)
      .execute(),
  )
  if (missing.length === 0) return 0
  return context.store.write(async (tx) => {
    let fresh = 0
    for (const row of missing) if (await enrol(tx, row.project, row.name, tx.now)) fresh++
    return fresh
  })
}

/** A sweep that was scheduled under a longer interval must not outwait the current one. */
const applyIntervals = (context: EngineContext): Promise<void> =>
  context.store.write(async (tx) => {
    for (const name of context.providers.keys())
      await capSweepDelay(tx, name, nextDue(tx.now, context.sweepSettings(name).intervalMs.value, 0, 1))
  })

export interface Enrolment extends Omit<Periodic, 'start'> {
  /** Resolves after the first run. A failure of that run is logged. */
  start(): Promise<void>
}

export const createEnrolment = (context: EngineContext): Enrolment => {
  // A new backend must not wait for its first sweep longer than for any other.
  const intervals = [...context.providers.keys()].map((name) => context.sweepSettings(name).intervalMs.value)
  const task = periodic({
    everyMs: Math.max(shortestPauseMs, Math.min(longestPauseMs, ...intervals)),
    async work() {
      if ((await enrolMissing(context)) > 0) context.signals.wake('sweep')
    },
    onError: (error) => context.log.error({ error: errorText(error) }, 'could not schedule sweeps for new backends'),
  })
  return {
    ...task,
    async start() {
      task.start()
      await applyIntervals(context)
      await task.tick()
    },
  }
}
