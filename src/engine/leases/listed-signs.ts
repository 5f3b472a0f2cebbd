/** Tells the backstop's loop when the periodic listing shows a sign on a leased machine, or no longer does. */
import { listedSigns } from '../../model/keeping/backstop.ts'
import { explicitKeepLabel } from '../../model/keeping/explicit-label.ts'
import type { ReadMember } from '../../model/keeping/member.ts'
import type { ListedResource } from '../../providers/contract.ts'
import { keepingRecordOf, updateAttempt } from '../../store/attempts.ts'
import type { LeasedMachine } from '../../store/lease-checks.ts'
import type { EngineContext } from '../context.ts'
import { requestedFrom } from '../keeping/requested.ts'
import type { Checked } from './check-machine.ts'

/** Only what a sign can come from, because a whole listing stays in memory. */
export const signFields = ({
  resource,
  existence,
  labels,
  annotations = {},
  protection = null,
  takesAlong = [],
}: ListedResource): ReadMember => ({
  resource,
  existence,
  labels: labels && explicitKeepLabel(labels) !== null ? labels : null,
  annotations,
  protection,
  takesAlong,
})

export const noticeListedSigns = async (
  { store, signals }: EngineContext,
  { provider, config }: Checked,
  machines: ReadonlyMap<LeasedMachine, ReadMember>,
): Promise<void> => {
  if (provider.backstop === 'none') return
  const now = await store.now()
  const changed = [...machines].flatMap(([row, listed]) => {
    const record = keepingRecordOf(row, () => requestedFrom(provider, config, JSON.parse(row.labels) as Record<string, string>))
    const signs = listedSigns(listed, record, now)
    return signs === row.listed_signs ? [] : [{ id: row.id, signs }]
  })
  if (changed.length === 0) return
  await store.write(async (tx) => {
    for (const { id, signs } of changed) await updateAttempt(tx, id, { listed_signs: signs, watch_at: tx.now })
  })
  signals.wake('backstop')
}
