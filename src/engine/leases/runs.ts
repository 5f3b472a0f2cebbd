/** Records a command that ran in a lease's box as an event. */
import { LeaseholdError } from '../../model/errors.ts'
import type { RunReport } from '../../model/wire/runs.ts'
import { appendEvents } from '../../store/events.ts'
import type { Actor } from '../actor.ts'
import type { EngineContext } from '../context.ts'
import { event, leaseTarget } from '../record.ts'
import { requireManage } from './find.ts'
import { resolveLease } from './name.ts'

/** The end of a lease also ends its command, which is reported just afterwards. A lease token must not write events forever. */
const lateMs = 3_600_000

/** @throws LeaseholdError not_found, forbidden, lease_ended */
export const recordRun = ({ store }: EngineContext, actor: Actor, key: string, { program, job, ended }: RunReport): Promise<void> =>
  store.write(async (tx) => {
    const lease = await resolveLease(tx, actor, key, tx.now)
    requireManage(actor, lease)
    if (lease.release_deletes !== 0 && tx.now - (lease.ended_at ?? tx.now) > lateMs)
      throw new LeaseholdError('lease_ended', `${lease.id} ended more than an hour ago, so no command can be recorded for it`)
    const about = { project: lease.project, targets: [leaseTarget(lease)], actor: actor.name }
    const names = { program, job: job ?? null }
    await appendEvents(tx, [ended ? event(tx, 'run.ended', { ...names, ...ended }, about) : event(tx, 'run.detached', names, about)])
  }, 'bookkeeping')
