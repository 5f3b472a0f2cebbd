/** Records `lease.ending` once for each TTL deadline. An extension sets a new deadline, which allows a new warning. */
import { iso } from '../../lib/iso-time.ts'
import { hardEnd } from '../../model/lease/clocks.ts'
import { endingAdvice, isRunnerLease, needsTtlWarning } from '../../model/lease/ending.ts'
import { updateEach } from '../../store/bulk.ts'
import { appendEvents } from '../../store/events.ts'
import type { LeaseRow } from '../../store/leases.ts'
import type { Tx } from '../../store/store.ts'
import type { EngineContext } from '../context.ts'
import { leaseFacts } from '../facts.ts'
import { event, leaseTarget } from '../record.ts'
import { hasFixedBackstop } from './extend.ts'

const columns = [
  ['id', 'text'],
  ['ttl_warned_for', 'bigint'],
] as const

/** The caller has locked the leases. */
export const warnOfTtl = async (tx: Tx, { providers }: EngineContext, leases: readonly LeaseRow[]): Promise<void> => {
  const ending = leases.filter(
    (lease) => needsTtlWarning(leaseFacts(lease), tx.now) && !isRunnerLease(JSON.parse(lease.labels) as Record<string, string>),
  )
  if (ending.length === 0) return
  const warned = ending.map((lease) => [lease.id, hardEnd(leaseFacts(lease))])
  await updateEach(tx, 'leases', columns, warned)
  const projects = await tx.db.selectFrom('projects').select(['name', 'max_ttl_seconds']).execute()
  const limits = new Map(projects.map((row) => [row.name, row.max_ttl_seconds]))
  const events = ending.map((lease) => {
    const endsAt = hardEnd(leaseFacts(lease))
    const provider = providers.get(lease.provider)
    const advice = endingAdvice({
      id: lease.id,
      ttlSeconds: lease.ttl_seconds,
      maxTtlSeconds: limits.get(lease.project) ?? null,
      hasFixedBackstop: provider === undefined || hasFixedBackstop(provider),
    })
    const leftSeconds = Math.ceil((endsAt - tx.now) / 1000)
    const payload = { owner: lease.owner_name ?? lease.owner, leftSeconds, endsAt: iso(endsAt), ...advice }
    return event(tx, 'lease.ending', payload, { project: lease.project, targets: [leaseTarget(lease)] })
  })
  await appendEvents(tx, events)
}
