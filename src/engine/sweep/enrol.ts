/** Backends are enrolled for sweeps by a periodic task rather than at their creation, so that those of older replicas are found too (orphans R28-R33). */
import type { EngineContext } from '../context.ts'
import { errorText } from '../../lib/redact.ts'
import { nextDue } from '../../model/sweep/index.ts'
import { capSweepDelay, enrol } from '../../store/cleanups.ts'

const everyMs = 60_000
const batch = 100

/** Of projects that have issued a ref, on providers that can list and are not `off`. @returns how many are new */
export const enrolMissing = async (context: EngineContext): Promise<number> => {
  const providers = [...context.providers.values()]
    .filter((provider) => provider.list !== undefined && context.sweepSettings(provider.name).mode.value !== 'off')
    .map((provider) => provider.name)
  if (providers.length === 0) return 0
  const missing = await context.store.read(({ db }) =>
    db
      .selectFrom('backends')
      .select(['backends.project', 'backends.name'])
      .where('backends.provider', 'in', providers)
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
      .where((where) => where.exists(where.selectFrom('ledger').select('ledger.ref').whereRef('ledger.project', '=', 'backends.project')))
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

export interface Enrolment {
  /** Resolves when those that are missing now are enrolled, or the log says why not. */
  start(): Promise<void>
  stop(): void
}

export const createEnrolment = (context: EngineContext): Enrolment => {
  let timer: NodeJS.Timeout | undefined
  const run = (): Promise<unknown> =>
    enrolMissing(context).then(
      (fresh) => fresh > 0 && context.signals.wake('sweep'),
      (error: unknown) => context.log.error({ error: errorText(error) }, 'could not schedule sweeps for new backends'),
    )
  return {
    async start() {
      timer = setInterval(() => void run(), everyMs)
      await applyIntervals(context)
      await run()
    },
    stop: () => clearInterval(timer),
  }
}
