/** The steps in which sweeps report a rehearsal's orphan, spare it under a hold, and delete it. */
import { setTimeout as sleep } from 'node:timers/promises'
import type { Client } from '../../../client/index.ts'
import { failed, ok } from '../../../model/backend-test/checks.ts'
import { quarantineSeconds } from '../../../model/backend-test/rehearsal.ts'
import { resourceKey } from '../../../model/removal/identity.ts'
import type { ReceiptRemovalView, ReceiptView } from '../../../model/wire/audit.ts'
import type { HoldView, LeaseView } from '../../../model/wire/index.ts'
import type { SweepOrphanView, SweepView } from '../../../model/wire/sweeps.ts'
import { poll } from '../run.ts'
import { requireRunning, type Stage, type Step } from './machines.ts'

/** The report is `pending` if the sweep takes longer than one request. */
export const sweepNow = async (client: Client, signal: AbortSignal): Promise<SweepView> => {
  const { body } = await client.call<{ sweeps: [SweepView] }>('POST', '/v1/sweeps', { body: {}, deadlineMs: 90_000, signal })
  return body.sweeps[0]
}

export const liftHolds = async (client: Client): Promise<void> => {
  const { holds } = await client.get<{ holds: HoldView[] }>('/v1/holds')
  for (const { id } of holds) await client.call('DELETE', `/v1/holds/${id}`, { body: {} })
}

const clientOf = ({ rehearsal }: Stage): Client => {
  if (!rehearsal.coordinator) throw new Error('the temporary coordinator was not started')
  return rehearsal.coordinator.client
}

const keyOf = ({ provider, location, cloudID }: LeaseView): string => resourceKey(provider, location ?? '', cloudID ?? '')

const sweepText = ({ state, outcome, error, verdicts, why }: SweepView): string =>
  `the last sweep was ${outcome ?? state}: ${[error ?? [], why, Object.keys(verdicts)].flat().join(', ') || 'no verdicts'}`

export const reportOrphan: Step = async (stage, signal) => {
  const { account, first } = stage
  const orphanIn = ({ orphans }: SweepView): SweepOrphanView | undefined => orphans?.find(({ target }) => target === keyOf(first))
  // Before the end of the quarantine, delete mode would leave the orphan too.
  const isEligible = (sweep: SweepView): boolean => Date.parse(orphanIn(sweep)?.eligibleAt ?? '') <= Date.parse(sweep.startedAt ?? '')
  const sweep = await poll(() => sweepNow(clientOf(stage), signal), isEligible, { ...account.timing, signal })
  if (!isEligible(sweep)) return failed(`no sweep reported ${first.cloudID} as an orphan past its quarantine; ${sweepText(sweep)}`)
  if (orphanIn(sweep)?.removalID) return failed(`a sweep in report mode began to delete ${first.cloudID}`)
  await requireRunning(stage, first.id, signal)
  return ok('in report mode, sweeps reported the orphan and left it running')
}

export const spareHeld: Step = async (stage, signal) => {
  const { rehearsal, account, first, liveID } = stage
  await clientOf(stage).call('POST', '/v1/holds', { body: { targetType: 'resource', targetID: keyOf(first), reason: 'test' } })
  const { client } = await rehearsal.restart('delete')
  const isComplete = ({ cells }: SweepView): boolean => cells.length > 0 && cells.every(({ state }) => state === 'complete')
  for (const pauseSeconds of [0, quarantineSeconds]) {
    await sleep(pauseSeconds * 1000)
    const sweep = await poll(() => sweepNow(client, signal), isComplete, { ...account.timing, signal })
    // A removal checks holds too, so only the verdict shows that the sweep does.
    if (!sweep.verdicts['protected.hold']) return failed(`the held orphan did not get the verdict protected.hold; ${sweepText(sweep)}`)
    const [wrong] = sweep.orphans ?? []
    if (wrong) return failed(`a sweep called ${wrong.target} an orphan [${wrong.reason}]`)
  }
  for (const leaseID of [first.id, liveID]) await requireRunning(stage, leaseID, signal)
  return ok('in delete mode, sweeps spared the held orphan and the live lease')
}

export const deleteOrphan: Step = async (stage, signal) => {
  const { account, first, liveID } = stage
  const client = clientOf(stage)
  await liftHolds(client)
  const sweepAndRead = async (): Promise<{ sweep: SweepView; removal: ReceiptRemovalView | undefined }> => {
    const sweep = await sweepNow(client, signal)
    const { receipt } = await client.get<{ receipt: ReceiptView }>(`/v1/receipts/${first.ref}`, { signal })
    return { sweep, removal: receipt.removals.find(({ state }) => state !== 'closed') }
  }
  const { sweep, removal } = await poll(sweepAndRead, (one) => one.removal?.state === 'gone', { ...account.timing, signal })
  if (removal?.verdict !== 'deleted' && removal?.verdict !== 'gone')
    return failed(`no sweep deleted the orphan ${first.cloudID}; ${removal?.summary ?? sweepText(sweep)}`)
  await requireRunning(stage, liveID, signal)
  return ok(`without the hold, a sweep deleted the orphan, and receipt ${removal.removalID} shows it as verified`)
}
