/**
 * The deletions of one removal, as far as they can go now: services, their tasks, configs, secrets, networks, volumes, records (prune R31, R41). One routine for
 * whole releases and for dropped objects (R38). It goes by what is there, so a controller that died after any call goes on from where it was.
 */
import { errorText } from '../../lib/redact.ts'
import { newestOf } from '../../model/prune/history.ts'
import { drainOf, drainText, type Drain } from '../../model/prune/sweep/drain.ts'
import { known, unread } from '../../model/prune/sweep/facts.ts'
import { removalOf } from '../../model/prune/sweep/removal-order.ts'
import { nextStage, type ResidualRow, type StageInput } from '../../model/prune/sweep/removal-stage.ts'
import { objectText, type BoundObject, type PruneState } from '../../model/prune/sweep/unit.ts'
import { observeServices } from '../apply/observe.ts'
import { moveHead, shrinkRevision } from '../records/release.ts'
import { nodesOn } from '../volumes/nodes.ts'
import { Paused } from './context.ts'
import { note, written, type Journal, type Work } from './journal.ts'
import { readOf, type Users } from './judge.ts'
import { serviceIds, take } from './member.ts'
import { volumeStage } from './volume-stage.ts'

/** How far a removal has come. `until`: ms. */
export interface Reached {
  state: PruneState
  why: string
  until?: number | null
}

/** Once a record was to go, the volumes were done with. */
export const isPastVolumes = ({ removal }: Journal): boolean => removal.body.members.some((one) => one.kind === 'record' && one.calls > 0)

/** Volumes that were to go are not looked for any more, and the removal says so (prune R45, R50). */
export const giveUpVolumes = (journal: Journal, why: string): void => {
  const { release, body } = journal.removal
  const where = `"leasehold prune volumes ${release}" shows which nodes were covered`
  note(
    journal,
    body.volumeNames.map((name) => `volume ${name} may remain: ${why} (${where})`),
  )
  if (body.volumeNames.length > 0) body.volumes = 'keep'
}

export const gone = ({ removal: { body } }: Journal): Reached => ({
  state: 'gone',
  why:
    body.volumes === 'keep' && body.volumeNames.length > 0
      ? 'deletion verified for the stack, but not for its volumes'
      : 'deletion verified for all planned objects',
})

const drainNow = async (work: Work, { tasks }: Users): Promise<Drain> => {
  const { body } = work.removal
  const now = await work.context.now()
  const services = body.members.flatMap((one) => (one.kind === 'service' && one.gone ? [one.id] : []))
  if (services.length === serviceIds(work).length) body.servicesGoneAt ??= now
  const needsNodes = tasks.ok && tasks.list.some((one) => services.includes(one.serviceId))
  const nodes = needsNodes ? await nodesOn(work.context) : unread('the nodes were not checked')
  return drainOf({ services, tasks: readOf(tasks), nodes, graceMs: body.stopGraceMs, removedAt: body.servicesGoneAt ?? now, now })
}

const bindRecords = ({ removal, records }: Work): void => {
  const { members, uid } = removal.body
  const configs = [records.head, records.folded, ...records.revisions].flatMap((one) =>
    one === null ? [] : [{ id: one.configId, name: one.name, labels: {} }],
  )
  const order = removalOf({ ...removal, uid, objects: [], records: configs, volumes: 'keep', ownStack: null })
  if (order.kind === 'refused') throw new Error(order.why)
  for (const { name, id } of order.members)
    if (id !== null && !members.some((one) => one.id === id)) members.push({ kind: 'record', name, id, calls: 0, gone: false })
}

/** Claims end only after their objects are proved gone (prune 7.1). What the newest revision itself declares stays claimed. */
const endClaims = async ({ context, records, removal }: Work): Promise<void> => {
  const newest = newestOf(records.revisions)
  if (newest?.state !== 'committed') return
  const over = newest.body.carried.filter((claim) => removal.body.members.some(({ id }) => newest.objects[claim.id] === id))
  if (over.length > 0) written(await shrinkRevision(context, newest, new Set(over.map((claim) => claim.id))))
}

interface Tried {
  ids: Set<string>
  kept: ResidualRow[]
  held: (StageInput['held'][number] & { failed: boolean })[]
}

/** Every one is attempted, and failures are collected (prune R34); but a record goes only after the one before it, so that the head is last. */
const takeAll = async (work: Work, members: readonly BoundObject[], users: Users, tried: Tried): Promise<void> => {
  for (const member of members) {
    const { kind, name, id } = member
    tried.ids.add(id)
    const taken = await take(work, member, users).catch((error: unknown) => {
      if (error instanceof Paused) throw error
      return { kind: 'failed', why: errorText(error) } as const
    })
    if (taken.kind === 'gone') continue
    if (taken.kind === 'kept' && kind !== 'record') tried.kept.push({ kind, name, why: taken.why })
    else tried.held.push({ kind, name, why: taken.why, failed: taken.kind !== 'lingers' })
    if (kind === 'record') return
  }
}

/** @throws Paused; any other error with all that failed */
export const remove = async (work: Work, ofVolumes: 'keep' | 'delete'): Promise<Reached> => {
  const { context, removal, records } = work
  const { body } = removal
  const whole = body.rule !== 'undeclared'
  if (whole) bindRecords(work)
  const tried: Tried = { ids: new Set(), kept: [], held: [] }
  const past = isPastVolumes(work)
  let volumes: StageInput['volumes'] = ofVolumes === 'delete' && !past ? 'not-begun' : 'off'
  for (;;) {
    const left = body.members.filter((one) => !one.gone && !tried.ids.has(one.id))
    const users = await observeServices(context.swarm, context.signal)
    const drain = await drainNow(work, users)
    if (drain.kind === 'on-down-nodes') {
      // An apply waits for this removal so that old and new never overlap, and nobody can say that these have stopped (prune R42).
      if (body.first && work.sweep.declared.applications.some((one) => one.application === removal.application && one.policy.pruneFirst))
        return { state: 'draining', why: drainText(drain) }
      note(work, [drainText(drain)])
    }
    const stage = nextStage({ left: known(left), drain, kept: tried.kept, held: tried.held, volumes })
    switch (stage.kind) {
      case 'delete':
        if (stage.what === 'record' && ofVolumes === 'keep' && !past) giveUpVolumes(work, 'volume pruning was disabled')
        await takeAll(
          work,
          left.filter((one) => one.kind === stage.what),
          users,
          tried,
        )
        break
      case 'volumes':
        volumes = await volumeStage(work)
        break
      case 'wait':
        return { state: 'draining', why: stage.why, until: stage.until }
      case 'held':
        if (tried.held.length === 0 || tried.held.some((one) => one.failed)) throw new Error(stage.why)
        return { state: 'draining', why: stage.why, until: await context.now() }
      case 'residual':
        if (whole && records.head?.state.state === 'removing') written(await moveHead(context, records.head, { state: 'residual' }))
        return { state: 'residual', why: stage.open.map((one) => `${objectText(one)} remains: ${one.why}`).join('; ') }
      case 'gone':
        if (!whole) await endClaims(work)
        return gone(work)
    }
  }
}
