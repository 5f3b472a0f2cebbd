/** Holds plans and previews to their word, while an operator changes the mode and reviews, and the faults continue. */
import { addHold, approvePlan, dropPlan, listPlans, makePlans, removeFreeze, removeHold } from '../../../src/engine/admin/index.ts'
import { explainKey } from '../../../src/engine/explain/index.ts'
import { releaseLease } from '../../../src/engine/leases/index.ts'
import { root } from '../../support/engine.ts'
import { providerName } from './cloud.ts'

const never = new AbortController().signal
const callsSince = `select distinct r.ref, json_extract(a.body, '$.identity.nativeId') as nativeId from audit a join removals r on r.id = a.removal_id
  where a.kind = 'intent' and r.cause like 'orphan.%' and a.at >= ?`
const targetOf = (nativeId) => `${providerName}/here/${nativeId}`
const needingApproval = (plans) =>
  plans.flatMap(({ removals }) => removals.flatMap(({ target, status }) => (status.text === 'needs approval' ? [target] : [])))

const checkApprovals = async ({ chance, crew, database, watch, settings, users, people, now, wait, drain, count }, context) => {
  const ask = async (request) => {
    crew.ask(
      ({ engine }) => request(engine.context),
      () => {},
    )
    await drain()
  }
  /** What a plan saved outside delete mode has promised, until someone approves it. */
  const promised = new Set()
  const plans = () => listPlans(context, root, { state: 'waiting', limit: 100 })
  const anyPlan = async () => chance.of([undefined, ...(await plans())])
  const actions = {
    async mode() {
      settings.mode = chance.of(['report', 'approve', 'delete', 'delete'])
    },
    async leak() {
      users.create(2)
      await wait(10_000, false)
      people.abandon()
    },
    plan: () =>
      ask(async (own) => {
        const { mode } = settings
        const made = await makePlans(own, root, {}, never)
        if (mode !== 'delete' && mode === settings.mode) for (const target of needingApproval(made)) promised.add(target)
      }),
    async approve() {
      const plan = await anyPlan()
      for (const { target } of plan?.removals ?? []) promised.delete(target)
      if (plan) await ask((own) => approvePlan(own, root, plan.id, 'seen'))
    },
    async cancel() {
      const plan = await anyPlan()
      if (plan) await ask((own) => dropPlan(own, root, plan.id, 'not now'))
    },
  }
  await ask((own) => removeFreeze(own, root, '*'))
  settings.mode = chance.of(['report', 'approve'])
  await actions.leak()
  await wait(130_000, false)
  for (let left = 12; left > 0; left -= 1) {
    await actions[chance.weighted({ mode: 4, leak: 1, plan: 4, approve: 1, cancel: 1 })]()
    const approved = (await listPlans(context, root, { limit: 100 })).filter(({ approvedAt }) => approvedAt !== null)
    const allowed = new Set(approved.flatMap(({ removals }) => removals.map(({ target }) => target)))
    const waiting = new Set([...promised, ...needingApproval(await plans())].filter((target) => !allowed.has(target)))
    const since = now()
    await wait(75_000, false)
    for (const { nativeId } of database.rows(callsSince, since + 1))
      if (waiting.has(targetOf(nativeId)))
        watch.violations.push({ invariant: 'approval', what: `${nativeId} needed approval, and was deleted` })
    count('needed approval', settings.mode === 'delete' ? waiting.size : 0)
  }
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
  cloud.calm()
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
