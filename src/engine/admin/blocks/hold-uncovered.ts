/** Warns of the machines, newer than a restored backup, whose backstop a hold cannot postpone. */
import { counted } from '../../../lib/counted.ts'
import { iso } from '../../../lib/iso-time.ts'
import type { ShownBackstop } from '../../../model/sweep/newer.ts'
import type { HoldView } from '../../../model/wire/index.ts'
import { isNewerThanBackup } from '../../../store/attempts.ts'
import { listBackends } from '../../../store/backends.ts'
import { storedVerdict, unrecordedMachines } from '../../../store/newer.ts'
import type { Session } from '../../../store/store.ts'
import { watchedAttempts } from '../../../store/watch.ts'

const unrecordedText = (name: string, { at, onlyStops }: ShownBackstop, others: number): string => {
  const more = others === 0 ? '' : `, nor that of ${counted(others, 'other such machine', 'other such machines')}`
  const end = onlyStops
    ? `it will be stopped at ${iso(at)}`
    : `it and its disk will be destroyed at ${iso(at)}. Copy any data that you need before then`
  return `${name} is not recorded in this database, so the hold does not postpone its backstop${more}: ${end}. After an adoption, a hold takes effect on each machine that a sweep records`
}

/** @param shown the backstop that a read of the held resource has just shown, if its machine is not recorded */
export const uncoveredWarnings = async (session: Session, hold: HoldView, shown: ShownBackstop | undefined): Promise<string[]> => {
  const { targetType, targetID } = hold
  if (shown !== undefined) return [unrecordedText(targetID, shown, 0)]
  const backends = targetType === 'project' ? await listBackends(session, targetID) : []
  const scopes: (string | null)[] = targetType === 'scope' ? [targetID] : backends.map(({ scope }) => scope)
  const [first, ...others] = (await unrecordedMachines(session))
    .filter((row) => row.target_id === targetID || scopes.includes(row.scope))
    .flatMap((row) => {
      const { backstop } = storedVerdict(row)
      return backstop ? [{ name: row.target_id, backstop }] : []
    })
    .toSorted((a, b) => a.backstop.at - b.backstop.at)
  const warnings = first ? [unrecordedText(first.name, first.backstop, others.length)] : []
  if (targetType !== 'project') return warnings
  const shared = (await watchedAttempts(session, null)).filter(
    (row) => isNewerThanBackup(row) && row.project !== targetID && scopes.includes(row.scope) && row.backstop_at !== null,
  )
  if (shared.length === 0) return warnings
  const names = shared.map((row) => row.native_id).join(', ')
  return [
    ...warnings,
    `the hold blocks the deletion of ${names}, but postpones no backstop there: machines that are newer than the backup were recorded for another project of the same account. Hold each one that must stay`,
  ]
}
