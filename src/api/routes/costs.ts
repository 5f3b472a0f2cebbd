/** Hourly totals, usage and monthly caps. */
import { Type } from 'typebox'
import { readLimitGaps } from '../../engine/admin/access/limit-gaps.ts'
import { setLeaseLimits, setMonthlyCap } from '../../engine/admin/access/projects.ts'
import { copyWarnings } from '../../engine/admin/blocks/installation.ts'
import { ownerWarnings, readCosts, readUsage, sumMachines } from '../../engine/cost/index.ts'
import { listMachines, listUnverified } from '../../engine/explain/machines.ts'
import { capSeconds } from '../../model/lease/clocks.ts'
import { warningOf } from '../../model/lease/limit-gaps.ts'
import { answers, type Api, type Wiring } from '../app.ts'
import { byName } from '../schemas/admin.ts'
import { machineKind, money, price, running, sums, total } from '../schemas/cost.ts'
import { Forecast } from '../schemas/forecast.ts'
import {
  answer,
  closed,
  defaultLimit,
  described,
  flag,
  limit,
  may,
  nothing,
  oneOf,
  orNull,
  ownerName,
  ref,
  shownStatus,
  text,
  textOrNull,
  time,
  whole,
} from '../schemas/kinds.ts'
import { Project } from '../schemas/views.ts'
import { listedProject } from '../../engine/actor.ts'
import { countUntracked } from '../../engine/admin/health/untracked.ts'

const tags = ['projects']
const listWarnings = may(Type.Array(text(), { description: 'Why rows may be missing, such as an unknown owner in the filter.' }))
export const row = closed({
  day: may(text({ description: 'Only with `per=day`.' })),
  project: text(),
  owner: textOrNull({ description: "`fleet:NAME` for the time that a fleet's machines had no lease; null for machines without an owner." }),
  ownerName: ownerName(),
  label: may(textOrNull({ description: 'Only with `by`: the value of that label, or null for time without it.' })),
  hours: Type.Number({ description: 'Includes `unpricedHours`.' }),
  unpricedHours: Type.Number(),
  cost: sums,
})
export const machine = closed({
  kind: machineKind,
  name: text({ description: 'Resolves to this machine: the slug of a live lease, if no other machine has had it, or else an id.' }),
  title: text({ description: 'Its slug or box name, which may mean another machine by now.' }),
  status: may(described(shownStatus, 'Only if it says more than `kind`: the status of its lease, or that its finding was dismissed.')),
  endedBy: text(),
  forecast: may(described(ref(Forecast), 'From the records alone, whereas `explain` also reads the provider.')),
  project: text(),
  owner: textOrNull(),
  ownerName: ownerName(),
  backend: text(),
  location: text(),
  cloudID: text(),
  subject: described(closed({ type: oneOf(['lease', 'instance', 'resource']), id: text() }), 'What to pass to `explain`.'),
  createdAt: time(),
  price: price(),
})
export const unverifiedResource = closed({ target: text(), findingID: text(), backend: textOrNull() })
export const machineSort = oneOf(['cost', 'name', 'kind', 'owner', 'backend', 'created', 'end'])
export const costs = closed({
  leases: described(closed(total), 'Live leases.'),
  orphans: described(closed(total), 'Open orphans.'),
  dismissedOrphans: may(described(closed(total), 'Orphans whose finding was dismissed, if any. `running` still counts their machines.')),
  running,
})
export const usageReport = closed({ from: time(), to: time(), rows: Type.Array(row) })

export const costRoutes = (app: Api, { context }: Wiring): void => {
  app.get(
    '/v1/costs',
    {
      schema: {
        operationId: 'getCosts',
        summary: 'Show the hourly cost of running machines, live leases and open orphans',
        tags,
        querystring: nothing,
        response: answers({
          200: answer("In the token's projects.", { costs }),
        }),
      },
    },
    async ({ actor }) => ({ costs: await readCosts(context, actor) }),
  )
  app.get(
    '/v1/machines',
    {
      schema: {
        operationId: 'listMachines',
        summary: 'List the running machines',
        description:
          'Every machine that `costs.running` counts. `sort=cost` ranks each currency by itself, and takes the currencies in turn. `sort=end` orders by `forecast.deletion`, and compares ten times `limit` machines, at least 100 and at most 500, without those that are retained, or frozen or held with no end time; the others follow by kind in turn.',
        tags,
        querystring: closed({
          project: may(text({ minLength: 1 })),
          owner: may(text({ minLength: 1 })),
          kind: may(machineKind),
          search: may(text({ minLength: 1, maxLength: 100, description: "Part of the name, owner, lease id or the cloud's resource id." })),
          sort: may(machineSort),
          order: may(oneOf(['asc', 'desc'])),
          limit: limit(),
          offset: may(whole({ minimum: 0, maximum: 10_000_000 })),
        }),
        response: answers({
          200: answer('By default, the most expensive first.', {
            machines: Type.Array(machine),
            total: may(closed(total, { description: 'Only with a filter: all machines that match it.' })),
            untracked: may(whole({ description: 'How many untracked resources the last sweeps saw, if any. No list has them.' })),
            unverified: may(
              Type.Array(unverifiedResource, {
                description: 'Up to 500 resources of unverified ownership, such as clones, if any. No list has them.',
              }),
            ),
            warnings: listWarnings,
          }),
        }),
      },
    },
    async ({ actor, query }) => {
      const machines = await listMachines(context, actor, { sort: 'cost', order: 'desc', limit: defaultLimit, offset: 0, ...query })
      const { warnings = [] } = await ownerWarnings(context, actor, query, machines)
      if (!query.offset) warnings.push(...(await copyWarnings(context, actor)))
      const isFiltered = (query.project ?? query.owner ?? query.kind ?? query.search) !== undefined
      const sum = isFiltered ? { total: await sumMachines(context, actor, query) } : {}
      const untracked = await context.store.read((session) => countUntracked(session, listedProject(actor, query.project)))
      const unverified = await listUnverified(context, actor, { project: query.project, untracked })
      return {
        machines,
        ...sum,
        ...(untracked > 0 ? { untracked } : {}),
        ...(unverified.length > 0 ? { unverified } : {}),
        ...(warnings.length > 0 ? { warnings } : {}),
      }
    },
  )
  app.get(
    '/v1/usage',
    {
      schema: {
        operationId: 'getUsage',
        summary: 'Show machine hours and cost by project and owner',
        tags,
        querystring: closed({
          project: may(text({ minLength: 1 })),
          owner: may(text({ minLength: 1 })),
          from: may(text({ description: 'A UTC date or month: YYYY-MM-DD or YYYY-MM. Default: the start of this month.' })),
          to: may(text({ description: 'The first date or month that is not included. Default: now.' })),
          per: may(oneOf(['day'], { description: 'Split each row by UTC day, for at most 366 days.' })),
          by: may(text({ minLength: 1, maxLength: 63, description: 'Split each row by the lease label with this key.' })),
        }),
        response: answers({
          200: answer('Sorted by project and owner.', {
            usage: usageReport,
            warnings: listWarnings,
          }),
        }),
      },
    },
    async ({ actor, query }) => {
      const usage = await readUsage(context, actor, query)
      return { usage, ...(await ownerWarnings(context, actor, query, usage.rows)) }
    },
  )
  app.patch(
    '/v1/projects/:name',
    {
      schema: {
        operationId: 'updateProject',
        summary: "Change a project's monthly cap or its limits on leases",
        description:
          'A new lease that could exceed the cap gets 429 `cap_reached`. No lease is ended. Null removes a limit, and a missing field is left unchanged.',
        tags,
        params: byName,
        querystring: nothing,
        body: closed({
          monthlyCap: may(orNull(closed({ ...money, amount: Type.Number({ minimum: 0, maximum: 1e9 }) }))),
          maxTtlSeconds: may(orNull(Type.Integer({ minimum: 1, maximum: capSeconds }))),
          allowRetain: may(flag({ description: 'False refuses `keep`, and a release that would retain its box.' })),
        }),
        response: answers({
          200: answer('The project.', {
            project: ref(Project),
            warnings: may(Type.Array(text(), { description: 'One for each reason why a limit may not take effect or last.' })),
          }),
        }),
      },
    },
    async ({ actor, params, body: { monthlyCap, ...limits } }) => {
      if (monthlyCap !== undefined) await setMonthlyCap(context, actor, params.name, monthlyCap)
      const project = await setLeaseLimits(context, actor, params.name, limits)
      const warnings = (await readLimitGaps(context, actor, params.name)).map(warningOf)
      return { project, ...(warnings.length > 0 ? { warnings } : {}) }
    },
  )
}
