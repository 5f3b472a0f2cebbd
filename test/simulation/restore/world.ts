/**
 * One seeded restore: users work, a backup is made and later restored, and an operator adopts it and follows the findings. The checks use
 * the cloud's own state and what the operator did, never the engine's records.
 */
import { addHold, createFleet, listFindings, listHolds, removeHold } from '../../../src/engine/admin/index.ts'
import { createLease, releaseLease } from '../../../src/engine/leases/index.ts'
import { discardNow } from '../../keeping/support.ts'
import { adopt, backUp } from '../../support/backup.ts'
import { root } from '../../support/engine.ts'
import { graceSeconds, requestKey, type Case } from '../cases/support.ts'
import { chanceOf } from '../engine/random.ts'

const hour = 3600

/** @returns the violations, and what happened */
export const playRestore = async (one: Case, seed: number): Promise<{ violations: string[]; seen: Set<string> }> => {
  const chance = chanceOf(seed)
  const { cloud, engine } = one
  const { context } = engine
  const violations: string[] = []
  const seen = new Set<string>()
  const existing = () => cloud.all().filter(({ state }) => state !== 'terminated' && state !== 'deleted')
  const machines = () => existing().filter(({ kind }) => kind === 'machine')
  const refOf = (id) => cloud.get(id)?.tags?.leasehold_ref
  const pass = async (seconds, step) => {
    for (let left = seconds; left > 0; left -= step) await one.advance(step)
  }
  await one.configure({ group: chance.of(['machine', 'full']), cascade: chance.of(['keep', 'auto-delete']) })

  const leases = []
  const work = async (steps) => {
    for (let left = steps; left > 0; left--) {
      const ttlSeconds = chance.of([hour, 3 * hour, 24 * hour])
      const action = leases.length === 0 ? 'lease' : chance.of(['lease', 'lease', 'lease', 'release', 'retain', 'vanish'])
      if (action === 'lease') {
        const input = { createAttemptID: requestKey(), ttlSeconds, idleTimeoutSeconds: ttlSeconds }
        leases.push((await createLease(context, root, input)).lease)
      } else if (action !== 'vanish') {
        const [{ id }] = leases.splice(chance.pick(leases.length), 1)
        await releaseLease(context, root, id, { delete: action === 'release' })
      } else if (machines().length > 0) cloud.end(chance.of(machines()).id)
      // Without a pause, the backup may catch a create or a removal that is not finished.
      if (chance.chance(70)) await one.advance(chance.of([1, 60, 300]))
    }
  }

  await work(chance.pick(4))
  const restore = await backUp(one.store)
  const backedUp = await one.store.read(({ db }) => db.selectFrom('ledger').select('ref').execute())
  if (chance.chance(30)) await createFleet(context, root, { name: 'ci', size: 1, ttlSeconds: hour })
  await work(2 + chance.pick(5))
  await one.advance(1)
  const newer = new Set(existing().map(({ id }) => refOf(id)))
  for (const { ref } of backedUp) newer.delete(ref)
  await one.store.write(({ db }) => db.deleteFrom('fleets').execute())
  await restore()

  const discarded = new Set()
  one.hooks.remove = (resource, real) => {
    const ref = refOf(resource.nativeId)
    if (newer.has(ref) && !discarded.has(ref)) violations.push(`${resource.nativeId} was deleted without a discard`)
    if (newer.has(ref)) seen.add('deleted')
    return real()
  }
  await one.advance(1)
  if (chance.chance(50)) await one.sweep()
  if (chance.chance(40)) {
    one.hooks.list = () => Promise.reject(new Error('the listing failed'))
    seen.add('late sweep')
  }
  await adopt(engine)
  one.hooks.list = undefined
  await one.sweep()
  if (chance.chance(30)) await one.restart()
  if ((await listHolds(one.engine.context, root)).length > 0) seen.add("adoption's hold")

  const held = machines().filter(({ id }) => newer.has(refOf(id)) && chance.chance(40))
  for (const { id } of held) await addHold(one.engine.context, root, { targetType: 'resource', targetID: id, reason: 'in use' })
  for (let round = 0; round < 3; round++) await one.sweep(graceSeconds)
  await pass(chance.of([0, 4 * hour, 28 * hour]), 2 * hour)
  for (const { id } of held) {
    seen.add('hold')
    if (!one.isRunning(id)) violations.push(`${id} ended despite its hold`)
  }

  for (const { id } of await listHolds(one.engine.context, root)) await removeHold(one.engine.context, root, id)
  const older = await one.store.read(({ db }) => db.selectFrom('leases').select('id').execute())
  for (const { id } of older) await releaseLease(one.engine.context, root, id, { delete: true }).catch(() => {})
  for (let round = 0; round < 12 && existing().some(({ id }) => newer.has(refOf(id))); round++) {
    await one.sweep(graceSeconds)
    for (const { state, message } of await listFindings(one.engine.context, root, { limit: 100 })) {
      const keys = state === 'open' ? /"leasehold discard (simulated.+) --reason/.exec(message)?.[1].split(' ') : undefined
      for (const key of keys ?? []) {
        discarded.add(refOf(key.split('/').at(-1)))
        if (!key.includes('/i-')) seen.add('parts')
        await discardNow(one, key)
      }
    }
  }
  await one.sweep(graceSeconds)
  for (const { id } of existing()) if (newer.has(refOf(id))) violations.push(`${id} remains after the printed steps`)
  for (const { ref, message } of await one.open()) if (newer.has(ref)) violations.push(`a finding stays open: ${message}`)
  if (backedUp.length === 0 && existing().length === 0) seen.add('empty account')
  return { violations, seen }
}
