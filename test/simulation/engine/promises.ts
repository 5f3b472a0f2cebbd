/** Holds plans and previews to their word, while an operator changes the mode and reviews, and the faults continue. */
import { reviewFinding } from '../../../src/engine/admin/sweeps/finding-review.ts'
import {
  addFreeze,
  addHold,
  approvePlan,
  dropPlan,
  listPlans,
  makePlans,
  removeFreeze,
  removeHold,
} from '../../../src/engine/admin/index.ts'
import { explainKey } from '../../../src/engine/explain/index.ts'
import { releaseLease } from '../../../src/engine/leases/index.ts'
import { root } from '../../support/engine.ts'
import { providerName } from './cloud.ts'

const never = new AbortController().signal
const needsApproval = ({ status }) => status.text === 'needs approval'
/** A native id can be used again, but not under the same ref. */
const keyOf = ({ ref, target }) => `${ref} ${target}`

/** The oracle is the cloud's list of delete calls. It knows only what the plans have shown, and what was approved. */
const checkApprovals = async ({ chance, cloud, crew, database, watch, settings, users, people, now, wait, drain, count }, context) => {
  const ask = async (request) => {
    crew.ask(
      ({ engine }) => request(engine.context),
      () => {},
    )
    await drain()
  }
  const promised = new Set()
  const approved = new Set()
  const plans = () => listPlans(context, root, { state: 'waiting', limit: 100 })
  const anyPlan = async () => chance.of([undefined, ...(await plans())])
  const approve = async (choose) => {
    const plan = await anyPlan()
    if (!plan) return
    const entries = choose(plan.removals)
    for (const entry of entries) approved.add(keyOf(entry))
    const only = entries === plan.removals ? undefined : entries.map(({ target }) => target)
    await ask(async (own) => {
      await approvePlan(own, root, plan.id, 'seen', only)
      if (only === undefined || plan.removals.length === 1) return
      count('approved in part')
      for (const entry of plan.removals) promised.add(keyOf(entry))
    })
  }
  const actions = {
    async mode() {
      settings.mode = chance.of(['report', 'approve', 'delete', 'delete'])
    },
    async leak() {
      users.create(3)
      await wait(10_000, false)
      people.abandon()
    },
    plan: () => ask((own) => makePlans(own, root, {}, never)),
    approve: () => approve((entries) => entries),
    approveOne: () => approve((entries) => [chance.of(entries)]),
    async cancel() {
      const plan = await anyPlan()
      if (plan) await ask((own) => dropPlan(own, root, plan.id, 'not now'))
    },
    async resolve() {
      for (const { id } of database.rows("select id from findings where code = 'orphan' and state = 'open' order by target_id"))
        await ask((own) => reviewFinding(own, root, id, { action: 'resolve', reason: 'seen' }))
      if (chance.chance(70)) cloud.failListingsUntil(now() + 75_000)
    },
    freeze: () => ask((own) => (chance.chance(40) ? addFreeze(own, root, { reason: 'wait' }) : removeFreeze(own, root, '*'))),
  }
  await ask((own) => removeFreeze(own, root, '*'))
  settings.mode = chance.of(['report', 'approve'])
  await actions.leak()
  await wait(130_000, false)
  const round = async () => {
    for (const entry of (await plans()).flatMap(({ removals }) => removals.filter(needsApproval))) promised.add(keyOf(entry))
    const waiting = promised.difference(approved)
    const before = cloud.deleteCalls.length
    await wait(75_000, false)
    for (const { immutableId, nativeId } of cloud.deleteCalls.slice(before)) {
      const called = { ref: cloud.byImmutableId(immutableId)?.tags.ref, target: `${providerName}/here/${nativeId}` }
      if (waiting.has(keyOf(called))) watch.violations.push({ invariant: 'approval', what: `${nativeId} needed approval, and was deleted` })
    }
    count('needed approval', settings.mode === 'delete' ? waiting.size : 0)
  }
  for (let left = 12; left > 0; left -= 1) {
    await actions[chance.weighted({ mode: 3, leak: 1, plan: 4, approve: 1, approveOne: 2, cancel: 1, resolve: 2, freeze: 1 })]()
    await round()
  }
  // Whatever has lost its need for approval is deleted now.
  settings.mode = 'delete'
  await ask((own) => removeFreeze(own, root, '*'))
  cloud.calm()
  await round()
  await actions.resolve()
  for (let left = 6; left > 0; left -= 1) await round()
}

const tables = ['holds', 'leases', 'instances', 'removals', 'events', 'audit']

const checkPreviews = async ({ chance, database, watch, mutant, count }, context) => {
  const explain = async (own, key, action) => {
    const { forecast, heldBack } = await explainKey(own, root, key, never, { ...action, recordsOnly: true })
    return JSON.stringify([forecast?.ends, forecast?.standing, heldBack])
  }
  const records = () =>
    JSON.stringify(
      tables.map((table) => database.rows(`select * from ${table} order by id`).map(({ seq: _seq, hash: _hash, ...row }) => row)),
    )
  const compare = async (key, action, act) => {
    const before = records()
    const said = await explain(mutant.explain?.(context) ?? context, key, action)
    if (records() !== before) watch.violations.push({ invariant: 'preview', what: `asking about ${key} changed the records` })
    await act()
    const actual = await explain(context, key, {})
    if (said !== actual) watch.violations.push({ invariant: 'preview', what: `${key} was to be ${said}, and is ${actual}` })
    count('previewed')
  }
  const leases = database.rows("select id from leases where state = 'active' order by id")
  const orphans = database.rows("select target_id as id from findings where code = 'orphan' and state = 'open' order by target_id")
  const held = [...leases.map(({ id }) => ['lease', id]), ...orphans.map(({ id }) => ['resource', id])].filter(() => chance.chance(60))
  const holds = []
  for (const [targetType, targetID] of held) holds.push(await addHold(context, root, { targetType, targetID, reason: 'wait' }))
  for (const { id } of leases.filter(() => chance.chance(60)))
    await compare(id, { afterStop: 'delete' }, () => releaseLease(context, root, id, { delete: true }))
  for (const { id, targetID } of holds) await compare(targetID, { afterLift: id }, () => removeHold(context, root, id))
}

export const checkPromises = async (stage) => {
  const { crew, cloud, database, users, wait } = stage
  for (const life of crew.living()) life.resume()
  if (crew.living().length === 0) await crew.start()
  await wait(30_000, false)
  if (crew.context() === undefined) return
  const context = { ...crew.context(), store: database.store, providers: new Map([[providerName, cloud.provider]]) }
  await checkApprovals(stage, context)
  users.create(2)
  await wait(20_000, false)
  // No pipeline may act between an action and the forecast after it.
  crew.end()
  let hasEnded = false
  const previews = checkPreviews(stage, context).finally(() => {
    hasEnded = true
  })
  while (!hasEnded) await stage.drain()
  await previews
}
