/**
 * One visit to some nodes: list their volumes, decide against a fresh list of all services, commit an intent for each volume, delete, and
 * verify.
 */
import type { RemovalId } from '../../model/ids.ts'
import type { LiveObject } from '../model/diff/observed.ts'
import { namespaceLabel, uidLabel } from '../model/objects/stamp.ts'
import type { NodeAnswer } from '../model/sweep/coverage.ts'
import type { CoverageRow } from '../../model/swarm/stored.ts'
import { nodeText } from '../model/sweep/facts.ts'
import { decideVolume, type NodeVolume, type VolumeDecision, type VolumeOwner } from '../model/sweep/node-volumes.ts'
import type { RemoveOutcome } from '../docker/index.ts'
import type { Store, Tx } from '../../store/store.ts'
import { liveService } from '../apply/observe.ts'
import { confirmSwarm, type RecordsContext } from '../records/write.ts'
import type { VolumeTarget, NodeReply, NodeRequest } from './on-node.ts'
import type { Ask, Reach } from './reach.ts'

export interface VolumeCall {
  intentId: string
  nodeId: string
  name: string
  /** Null if no outcome was recorded. */
  outcome: string | null
}

/** The removal's audit log. */
export interface VolumeJournal {
  /**
   * Commits the intent.
   * @throws if the removal must not continue
   */
  intend(nodeId: string, volume: NodeVolume): Promise<void>
  answer(call: VolumeCall, outcome: RemoveOutcome): Promise<void>
  /** All calls of this removal, by any process. */
  calls(): Promise<VolumeCall[]>
  /** @throws if another process now owns the removal */
  write<T>(body: (tx: Tx) => Promise<T>): Promise<T>
}

export interface Purge {
  store: Store
  context: RecordsContext
  reach: Reach
  journal: VolumeJournal
  removalId: RemovalId
  owner: VolumeOwner
  /** The live services among these, and the declarations in git, that want the volume. */
  wantedBy(volume: string, services: readonly LiveObject[]): readonly string[]
  /** @throws if others have used the volume since the removal opened */
  requireNeverWanted(volume: string): void
}

/** Records the outcomes of open intents from the nodes' reports, including those of a dead controller or of a job whose reply was lost. */
const answerIntents = async ({ journal }: Purge, replies: ReadonlyMap<string, NodeReply>): Promise<void> => {
  for (const call of await journal.calls()) {
    const reply = replies.get(call.nodeId)
    if (call.outcome !== null || reply === undefined || 'error' in reply) continue
    const result = reply.report.deletions.find((one) => one.name === call.name)?.outcome
    if (!reply.report.volumes.some((one) => one.name === call.name)) await journal.answer(call, result ?? { kind: 'gone', requestId: null })
    else if (result?.kind === 'blocked' || result?.kind === 'changed') await journal.answer(call, result)
    else await journal.answer(call, { kind: 'unknown', error: 'the node still lists a volume with that name' })
  }
}

/**
 * Call after a listing: a different Swarm would show none of the expected nodes, and no service that shares a volume.
 * @throws unless the Swarm's identity is confirmed
 */
export const requireSameSwarm = async (context: RecordsContext): Promise<void> => {
  const same = await confirmSwarm(context)
  if (same.kind !== 'done') throw new Error(same.kind === 'lost' ? same.why : same.error)
}

/** Why the volume must stay, by a new listing of the services; null if nothing wants it. */
export const whyStillWanted = async (purge: Purge, volume: string): Promise<string | null> => {
  const { context } = purge
  const services = await context.swarm.services.list({}, { signal: context.signal })
  if (services.kind !== 'complete') return `the services that might mount it could not be listed: ${services.why}`
  await requireSameSwarm(context)
  const users = purge.wantedBy(volume, services.objects.map(liveService))
  return users.length === 0 ? null : `the volume is now used by ${users.join(', ')}`
}

const volumesIn = (reply: NodeReply): NodeVolume[] => ('report' in reply ? reply.report.volumes : [])

/** @returns `answers` by node id for the nodes that had a route; `reported` for kept volumes whose ownership is not verified */
export const visitNodes = async (
  purge: Purge,
  ask: Ask,
  nodes: readonly CoverageRow[],
): Promise<{ answers: Map<string, NodeAnswer>; reported: string[] }> => {
  const { context, journal, owner } = purge
  const answers = new Map<string, NodeAnswer>()
  const reported: string[] = []
  const listRequest: NodeRequest = { uid: [uidLabel, owner.uid], stack: [namespaceLabel, owner.release], names: owner.names, doomed: null }
  const seen = await ask(
    nodes.map((one) => one.nodeId),
    listRequest,
  )
  if (seen.size === 0) return { answers, reported }
  await answerIntents(purge, seen)

  // List the services after the nodes, which can take minutes.
  const services = await context.swarm.services.list({}, { signal: context.signal })
  await requireSameSwarm(context)
  const decide = (volume: NodeVolume): VolumeDecision =>
    services.kind === 'complete'
      ? decideVolume(owner, volume, purge.wantedBy(volume.name, services.objects.map(liveService)))
      : { kind: 'kept', why: `the services that might mount it could not be listed: ${services.why}` }
  const doomed: VolumeTarget[] = []
  const deletable = [...seen].flatMap(([nodeId, reply]) =>
    volumesIn(reply).flatMap((volume) => (decide(volume).kind === 'delete' ? [{ nodeId, volume }] : [])),
  )
  // Before the first intent, so that none is left without an outcome.
  for (const { volume } of deletable) purge.requireNeverWanted(volume.name)
  for (const { nodeId, volume } of deletable) {
    await journal.intend(nodeId, volume)
    doomed.push({ nodeId, name: volume.name, createdAt: volume.createdAt, ...(volume.uid === null && { adopted: true }) })
  }
  const after = await ask([...new Set(doomed.map((one) => one.nodeId))], { ...listRequest, doomed })
  await answerIntents(purge, after)

  const gone = (await journal.calls()).filter(({ outcome }) => outcome === 'accepted' || outcome === 'gone')
  for (const { nodeId, hostname } of nodes) {
    const reply = after.get(nodeId) ?? seen.get(nodeId)
    if (reply === undefined) continue
    const deleted = gone.filter((one) => one.nodeId === nodeId).map((one) => one.name)
    const kept: { name: string; why: string }[] = []
    for (const volume of volumesIn(reply)) {
      const decision = decide(volume)
      if (decision.kind === 'left') continue
      if (decision.kind === 'reported')
        reported.push(`volume ${volume.name} is kept on ${nodeText({ id: nodeId, hostname })}: ${decision.why}`)
      else
        kept.push({
          name: volume.name,
          why: decision.kind === 'delete' ? 'the volume still exists; deletion will be retried' : decision.why,
        })
    }
    answers.set(nodeId, 'error' in reply ? { kind: 'failed', deleted, why: reply.error } : { kind: 'asked', deleted, kept })
  }
  return { answers, reported }
}
