/** The steps in which sweeps report a rehearsal's orphan, spare it under a hold, and delete it. */
import { setTimeout as sleep } from 'node:timers/promises'
import type { Client } from '../../../client/index.ts'
import { failed, ok } from '../../../model/backend-test/checks.ts'
import type { Obstacle } from '../../../model/backend-test/failures.ts'
import { quarantineSeconds } from '../../../model/backend-test/rehearsal.ts'
import { resourceKey } from '../../../model/removal/identity.ts'
import type { ReceiptRemovalView, ReceiptView } from '../../../model/wire/audit.ts'
import type { HoldView, LeaseView } from '../../../model/wire/index.ts'
import type { SweepOrphanView, SweepView } from '../../../model/wire/sweeps.ts'
import { retryRefused, sparedBy } from './obstacles.ts'
import { clientOf, machineOf, requireRunning, waitOn, type Stage, type Step } from './stage.ts'

/** The report is `pending` if the sweep takes longer than one request. */
export const sweepNow = async (client: Client, signal: AbortSignal): Promise<SweepView> => {
  const { body } = await client.call<{ sweeps: [SweepView] }>('POST', '/v1/sweeps', { body: {}, deadlineMs: 90_000, signal })
  return body.sweeps[0]
}

export const liftHolds = async (client: Client): Promise<void> => {
  const { holds } = await client.get<{ holds: HoldView[] }>('/v1/holds')
  for (const { id } of holds) await client.call('DELETE', `/v1/holds/${id}`, { body: {} })
}

const keyOf = ({ provider, location, cloudID }: LeaseView): string => resourceKey(provider, location ?? '', cloudID ?? '')

const sweepText = ({ state, outcome, error, verdicts, why }: SweepView): string =>
  `the last sweep was ${outcome ?? state}: ${[error ?? [], why, Object.keys(verdicts)].flat().join(', ') || 'no verdicts'}`

/** Why further sweeps will not report or delete the orphan either. */
const readObstacles = async (stage: Stage, sweep: SweepView, signal: AbortSignal): Promise<Obstacle[]> => {
  const { rehearsal, account, first } = stage
  const ofGroups = [...(await sparedBy(clientOf(stage), sweep, signal)), ...(await retryRefused(rehearsal, signal))]
  const denied = sweep.cells.filter(({ state }) => state === 'denied')
  const hasFailed = sweep.outcome === 'failed' || sweep.cells.some(({ state }) => state === 'partial')
  return [
    ...ofGroups.filter(({ ref }) => ref === first.ref),
    ...denied.map(({ location, why }): Obstacle => ({ failure: 'permission', cause: `permission ${why} is missing in ${location}` })),
    ...(hasFailed ? (await account.stateOf(await machineOf(stage, first))).obstacles : []),
  ]
}

const sweepUntil = (stage: Stage, awaited: string, isFinal: (sweep: SweepView) => boolean, signal: AbortSignal): Promise<SweepView> =>
  waitOn(stage, {
    awaited,
    read: () => sweepNow(clientOf(stage), signal),
    isFinal,
    obstaclesIn: (sweep) => readObstacles(stage, sweep, signal),
    signal,
  })

export const reportOrphan: Step = async (stage, signal) => {
  const { first } = stage
  const orphanIn = ({ orphans }: SweepView): SweepOrphanView | undefined => orphans?.find(({ target }) => target === keyOf(first))
  // Before the end of the quarantine, delete mode would leave the orphan too.
  const isEligible = (sweep: SweepView): boolean => Date.parse(orphanIn(sweep)?.eligibleAt ?? '') <= Date.parse(sweep.startedAt ?? '')
  const sweep = await sweepUntil(stage, `a sweep to report ${first.cloudID}`, isEligible, signal)
  if (!isEligible(sweep))
    return failed(`no sweep reported ${first.cloudID} as an orphan past its quarantine; ${sweepText(sweep)}`, 'timeout')
  if (orphanIn(sweep)?.removalID) return failed(`a sweep in report mode began to delete ${first.cloudID}`)
  await requireRunning(stage, first, signal)
  return ok('in report mode, sweeps reported the orphan and left it running')
}

export const spareHeld: Step = async (stage, signal) => {
  const { rehearsal, first, live } = stage
  await clientOf(stage).call('POST', '/v1/holds', { body: { targetType: 'resource', targetID: keyOf(first), reason: 'test' } })
  await rehearsal.restart('delete')
  const isComplete = ({ cells }: SweepView): boolean => cells.length > 0 && cells.every(({ state }) => state === 'complete')
  for (const pauseSeconds of [0, quarantineSeconds]) {
    await sleep(pauseSeconds * 1000)
    const sweep = await sweepUntil(stage, 'a complete sweep', isComplete, signal)
    // A removal checks holds too, so only the verdict shows that the sweep does.
    if (!sweep.verdicts['protected.hold']) return failed(`the held orphan did not get the verdict protected.hold; ${sweepText(sweep)}`)
    const [wrong] = sweep.orphans ?? []
    if (wrong) return failed(`a sweep called ${wrong.target} an orphan [${wrong.reason}]`)
  }
  for (const lease of [first, ...live]) await requireRunning(stage, lease, signal)
  return ok('in delete mode, sweeps spared the held orphan and the live lease')
}

export const deleteOrphan: Step = async (stage, signal) => {
  const { first, live } = stage
  const client = clientOf(stage)
  await liftHolds(client)
  const sweepAndRead = async (): Promise<{ sweep: SweepView; removal: ReceiptRemovalView | undefined }> => {
    const sweep = await sweepNow(client, signal)
    const { receipt } = await client.get<{ receipt: ReceiptView }>(`/v1/receipts/${first.ref}`, { signal })
    return { sweep, removal: receipt.removals.find(({ state }) => state !== 'closed') }
  }
  const { sweep, removal } = await waitOn(stage, {
    awaited: `a sweep to delete ${first.cloudID}`,
    read: sweepAndRead,
    isFinal: (latest) => latest.removal?.state === 'gone',
    obstaclesIn: (latest) => readObstacles(stage, latest.sweep, signal),
    signal,
  })
  if (removal?.verdict !== 'deleted' && removal?.verdict !== 'gone')
    return failed(`no sweep deleted the orphan ${first.cloudID}; ${removal?.summary ?? sweepText(sweep)}`, 'timeout')
  for (const lease of live) await requireRunning(stage, lease, signal)
  return ok(`without the hold, a sweep deleted the orphan, and receipt ${removal.removalID} shows it as verified`)
}
