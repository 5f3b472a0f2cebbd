/**
 * A listing shows managed resources that this ledger does not know. The database may be a copy or a restore, so removals in that account
 * stop until an operator decides.
 */
import { counted } from '../../lib/counted.ts'
import { outlivesAdoption, type Rewind } from '../../model/sweep/own-identity.ts'
import { appendEvents } from '../../store/events.ts'
import { pinInstallation } from '../../store/installation.ts'
import { addStop, everywhere, listStops } from '../../store/stops.ts'
import type { Session, Tx } from '../../store/store.ts'
import { event, reportFinding } from '../record.ts'
import type { Inspected } from './inspected.ts'

/** The most refs that a finding names. */
const mostNamed = 20

const whyOf = (rewinds: readonly Rewind[]): string => {
  const unknown = rewinds.filter((one) => one.reason !== 'contradiction.newer-epoch').length
  const newer = rewinds.length - unknown
  return [
    ...(unknown === 0 ? [] : [`${counted(unknown, 'managed resource')} with a ref that no project knows`]),
    ...(newer === 0 ? [] : [`${counted(newer, 'managed resource')} created after the latest start that this database records`]),
  ].join(', ')
}

/** Leaves out the evidence that an adoption has settled since the listing. No adoption can commit before this transaction ends. */
export const currentRewinds = async (tx: Tx, { classified }: Inspected): Promise<Rewind[]> => {
  const rewinds = classified.flatMap(({ rewind }) => rewind ?? [])
  const row = rewinds.length === 0 ? undefined : await pinInstallation(tx)
  return row ? rewinds.filter((one) => outlivesAdoption(one, { epoch: row.epoch, adoptedAt: row.adopted_at })) : rewinds
}

/** Written with the findings of the sweep, before anything is planned. */
export const recordStaleLedger = async (tx: Tx, scope: string, rewinds: readonly Rewind[]): Promise<void> => {
  if (rewinds.length === 0) return
  const epochs = rewinds.flatMap((one) => (one.epoch === null ? [] : [one.epoch]))
  const epoch = epochs.length === 0 ? null : Math.max(...epochs)
  const why = `a listing shows ${whyOf(rewinds)}`
  const evidence = { refs: [...new Set(rewinds.map((one) => one.ref))].toSorted().slice(0, mostNamed), epoch }
  const target = { type: 'scope', id: scope, name: scope }
  if (await addStop(tx, { scope, code: 'rewound', why, evidence: JSON.stringify(evidence), epoch }))
    await appendEvents(tx, [event(tx, 'installation.stopped', { scope, why }, { project: null, targets: [target] })])
  await reportFinding(tx, {
    code: 'rewound',
    project: null,
    scope,
    target,
    message: `Removals of existing resources in ${scope} are stopped: ${why}. If no coordinator uses the other database any more, run "leasehold admin installation adopt"; otherwise run "leasehold admin installation fork"`,
    evidence,
  })
}

/** The start of the latest stop that covers this scope, in ms; undefined if there is none. */
export const stoppedSince = async (session: Session, scope: string): Promise<number | undefined> => {
  const stops = (await listStops(session)).filter((one) => one.scope === everywhere || one.scope === scope)
  return stops.length === 0 ? undefined : Math.max(...stops.map((one) => one.since_at))
}
