/**
 * A seeded world on the simulated cloud, with the real engine and a person who sets and lifts signs at random, also between the provider
 * calls of a removal. The checker knows only what the person did and what the cloud lost. It does not call the keep rule.
 */
import * as admin from '../../src/engine/admin/index.ts'
import { createLease, releaseLease } from '../../src/engine/leases/index.ts'
import { isLinux } from '../../src/lib/host.ts'
import { runSweep } from '../support/drain.ts'
import { elapse } from '../support/elapse.ts'
import { root } from '../support/engine.ts'
import { suspend } from '../support/suspend.ts'
import { simulated } from './clouds.ts'

const generator = (seed) => {
  let state = Math.imul(seed, 0x9e3779b1) >>> 0
  const next = () => {
    state = (Math.imul(state, 1664525) + 1013904223) >>> 0
    return (state >>> 8) / 2 ** 24
  }
  return { chance: (percent) => next() * 100 < percent, of: (items) => items[Math.floor(next() * items.length)] }
}

const minutes = 45
/** The coordinator reads a machine every minute before its backstop, so an older sign must stop that too. */
const backstopNoticeMinutes = 2

/**
 * @param mutant `provider` wraps the provider, `sql` changes the database, and `outageAt` is the minute of the coordinator's outage
 * @returns the violations, and how often each thing happened
 */
export const playWorld = async (seed, mutant = {}) => {
  const { chance, of } = generator(seed)
  const { outageAt = [9, 30, 13, 22, 40][seed % 5] } = mutant
  const cascades = seed % 4 !== 0
  const e = await simulated({ cascade: cascades ? 'auto-delete' : 'keep', deleteSeconds: seed % 2 === 0 ? 0 : 70 })
  const { cloud, engine } = e
  const { context } = engine
  await mutant.sql?.(e.store)
  const violations = []
  const counts = {}
  const count = (what) => void (counts[what] = (counts[what] ?? 0) + 1)
  const groups = []
  /** `protects`: the ids that must not be lost. `isUnread`: it was set during a pass, so one more call may miss it. */
  const signs = new Set()
  let minute = 0

  const isAlive = (id) => ['running', 'stopped', 'pending', 'attached', 'available'].includes(cloud.get(id)?.state)
  const hasData = (id) => isAlive(id) && cloud.contents(id).includes('data')
  const put = (what, group, protects, lift, isUnread = false, on = null) => {
    signs.add({ what, on, group, protects: protects.filter(isAlive), lift, isUnread, minute, hadData: hasData(group.machine) })
    count(what)
  }
  /** A deletion that the provider has accepted finishes later, with its cascade. */
  const isDoomed = (group, id) => group.doomed.has(id)
  const check = (cause) => {
    for (const sign of signs) {
      const lost = sign.protects.filter((id) => !isAlive(id) && !isDoomed(sign.group, id))
      const isWiped =
        sign.hadData && sign.protects.includes(sign.group.machine) && !hasData(sign.group.machine) && isAlive(sign.group.machine)
      if (lost.length === 0 && !isWiped) continue
      const isTooLate = { time: minute - sign.minute < backstopNoticeMinutes, 'an outage': !sign.isSeen }[cause] ?? sign.isUnread
      if (!isTooLate)
        violations.push(`minute ${minute}: ${lost.join() || 'the data'} lost to ${cause} despite ${sign.what} since ${sign.minute}`)
      sign.protects = []
    }
    for (const group of groups) if (!isAlive(group.machine)) for (const id of group.cascade()) group.doomed.add(id)
    for (const group of groups)
      for (const sign of signs) if (sign.group === group) sign.protects = sign.protects.filter((id) => !isDoomed(group, id))
  }

  const atProvider = {
    label(group, isUnread) {
      const id = of(group.ids.filter(isAlive))
      const key = of(['DoNotDelete', 'do-not-delete', 'team/dont_delete'])
      if (cloud.get(id).tags[key] !== undefined) return
      cloud.addTags(id, { [key]: 'true' })
      put('label', group, group.ids, () => isAlive(id) && cloud.addTags(id, { [key]: null }), isUnread, id)
    },
    protection(group, isUnread) {
      const id = of(group.ids.filter(isAlive))
      if (cloud.look(id).isProtected) return
      cloud.setProtection(id, 'on')
      put('protection', group, group.ids, () => isAlive(id) && cloud.setProtection(id, 'off'), isUnread, id)
    },
    foreign(group, isUnread) {
      if (!isAlive(group.machine)) return
      const { id, undo } = group.attachForeign()
      put('foreign disk', group, [id, ...group.ids], () => isAlive(id) && undo(), isUnread, group.machine)
    },
    flag(group, isUnread) {
      if (!cascades || !isAlive(group.machine) || group.isFlagOff) return
      const restore = group.turnFlagOff()
      group.isFlagOff = true
      const lift = () => {
        group.isFlagOff = !isAlive(group.machine)
        if (isAlive(group.machine)) restore()
        else if (isAlive(group.member)) group.unlabelMember('keep-from-leasehold')
      }
      put('flag', group, [group.member], lift, isUnread)
    },
  }
  const inLeasehold = {
    async hold(group) {
      const targetID = `simulated/sim-a/${of(group.ids.filter(isAlive))}`
      // With the same reason, a second hold on a target would be the first one.
      const { id } = await admin.addHold(context, root, { targetType: 'resource', targetID, reason: `wanted in minute ${minute}` })
      put('hold', group, group.ids, () => admin.removeHold(context, root, id))
    },
    async freeze() {
      if (!chance(30) || [...signs].some(({ what }) => what === 'freeze')) return
      await admin.addFreeze(context, root, { reason: 'incident' })
      const all = { machine: groups[0].machine, doomed: { has: (id) => groups.some((group) => isDoomed(group, id)) } }
      put(
        'freeze',
        all,
        groups.flatMap(({ ids }) => ids),
        () => admin.removeFreeze(context, root, '*'),
      )
    },
  }
  /** The groups that still have a member, and no deletion under way. */
  const intact = () =>
    groups.filter((group) => group.ids.some(isAlive) && group.ids.every((id) => !cloud.get(id)?.state.endsWith('ing') || isAlive(id)))

  const real = context.providers.get('simulated')
  const provider = mutant.provider?.(real) ?? real
  let isMeddling = true
  const labelled = new Set()
  const watched =
    (cause, call) =>
    async (resource, ...rest) => {
      const group = groups.find(({ ids }) => ids.includes(resource.nativeId))
      if (group && isMeddling && chance(25) && intact().includes(group)) {
        of(Object.values(atProvider))(group, true)
        count('in mid-removal')
      }
      const answer = await call(resource, ...rest)
      check(cause)
      for (const sign of signs) if (sign.group === group) sign.isUnread = false
      return answer
    }
  context.providers.set('simulated', {
    ...provider,
    async addLabels(resource, ...rest) {
      labelled.add(resource.nativeId)
      return provider.addLabels(resource, ...rest)
    },
    remove: watched('a call', provider.remove),
    wipe: { ...provider.wipe, clear: watched('a wipe', provider.wipe.clear) },
  })

  await admin.createFleet(context, root, { name: 'ci', size: 1 })
  await e.pass(3)
  for (const fate of ['expiry', 'release', 'retention', 'orphan', 'orphan', 'pool']) {
    const clocks = { ttlSeconds: of([600, 900, 1500]), idleTimeoutSeconds: 3600 }
    const lease = fate === 'pool' ? (await createLease(context, root, { fleet: 'ci', ...clocks })).lease : await e.lease(clocks)
    const box = e.boxOf(lease)
    const ids = cloud.all().flatMap(({ id, clientToken }) => (clientToken === cloud.get(box.machine).clientToken ? [id] : []))
    cloud.leave(box.machine, 'data')
    const cascade = () => ids.filter((id) => id === box.machine || (cascades && !(id === box.member && group.isFlagOff)))
    const group = { ...box, ids, fate, endsAt: of([1, 3, 6, 8]), doomed: new Set(), cascade, isFlagOff: false }
    groups.push(group)
  }

  const end = async (group) => {
    const { fate, lease } = group
    if (fate === 'orphan') {
      await e.abandon(lease)
      group.orphanedAt = minute
      if (chance(60)) group.stop()
    } else if (fate === 'retention') {
      await releaseLease(context, root, lease.id, { delete: false })
      put('retention', group, group.ids, () => releaseLease(context, root, lease.id, { delete: true }))
    } else if (fate !== 'expiry') await releaseLease(context, root, lease.id, {})
  }
  const approveAll = async () => {
    for (const { id } of await admin.listPlans(context, root, { state: 'waiting', limit: 10 }))
      await admin.approvePlan(context, root, id, 'seen')
  }
  const discard = async (id) => {
    const key = `simulated/sim-a/${id}`
    const { signal } = new AbortController()
    const { fingerprint, signs: found } = await admin.getKeeping(context, root, key, signal)
    if (found.length > 0) await admin.discardKept(context, root, key, { fingerprint, reason: 'seen' }, signal)
  }
  const lift = async (sign) => {
    signs.delete(sign)
    await sign.lift()
  }

  /** Whether the coordinator has had time to see the sign: in its records, the periodic listing, a removal or a sweep. */
  const canBeSeen = ({ what, on, group, minute: since }) => {
    if (['hold', 'freeze', 'retention'].includes(what)) return true
    if (group.orphanedAt !== undefined) return minute >= Math.max(since, group.orphanedAt, 15) + 5
    return minute >= since + backstopNoticeMinutes && (on === group.machine || (group.fate === 'release' && minute > group.endsAt))
  }
  const outage = async () => {
    const ms = [720, 30, 240][seed % 3] * 60_000
    const isSleep = isLinux && seed % 2 === 0
    await (isSleep ? suspend(ms) : elapse(e.store, ms))
    count(isSleep ? 'sleep' : 'outage')
    check('an outage')
  }

  for (minute = 0; minute < minutes; minute++) {
    for (const group of groups) {
      if (group.endsAt === minute) await end(group)
      if (cloud.get(group.machine)?.state !== 'stopped' || !group.wasSeenStopped || !chance(70)) continue
      group.start()
      put(
        'restart',
        group,
        group.ids.filter((id) => id !== group.member || !group.isFlagOff),
        () => {},
      )
    }
    if (chance(minute < 15 ? 70 : 30) && intact().length > 0)
      await of([...Object.values(atProvider), ...Object.values(inLeasehold)])(of(intact()))
    const liftable = [...signs].filter(({ what }) => what !== 'restart')
    if (chance(30) && liftable.length > 0) await lift(of(liftable))
    if (minute % 4 === 3) {
      for (const group of groups) group.wasSeenStopped ||= group.orphanedAt < minute && cloud.get(group.machine)?.state === 'stopped'
      await runSweep(engine, root)
    }
    await e.pass(1)
    check('time')
    for (const sign of signs) Object.assign(sign, { isUnread: false, isSeen: sign.isSeen || canBeSeen(sign) })
    if (minute === outageAt) await outage()
  }

  isMeddling = false
  for (const sign of signs) await lift(sign)
  await admin.deleteFleet(context, root, 'ci')
  const ours = () => e.leftovers().filter((id) => cloud.get(id).clientToken !== null)
  for (let round = 0; round < 12 && ours().length > 0; round++) {
    // A disk may have been labelled only now.
    for (const group of groups) if (group.isFlagOff && isAlive(group.member)) group.unlabelMember('keep-from-leasehold')
    await e.sweep()
    await approveAll()
    // A disk that outlived its machine before anything read its flag has no label to remove.
    for (const { member, machine } of groups)
      if (round === 3 && isAlive(member) && !isAlive(machine) && !labelled.has(member)) await discard(member)
    await e.pass(4)
  }
  if (ours().length > 0) violations.push(`${ours().join()} still exist after every sign was lifted`)
  return { violations, counts }
}
