/** Hourly totals, usage and monthly caps. */
import { Type } from 'typebox'
import { setLeaseLimits, setMonthlyCap } from '../../engine/admin/access/projects.ts'
import { readCosts, readUsage } from '../../engine/cost/index.ts'
import { capSeconds } from '../../model/clocks.ts'
import { answers, type Api, type Wiring } from '../app.ts'
import { byName } from '../schemas/admin.ts'
import { money } from '../schemas/cost.ts'
import { answer, closed, flag, may, nothing, orNull, ref, text, textOrNull, time, whole } from '../schemas/kinds.ts'
import { Project } from '../schemas/views.ts'

const tags = ['projects']
const sums = Type.Array(closed(money), { description: 'One sum for each currency.' })
const total = closed({ count: whole(), unknown: whole({ description: 'How many have no price.' }), perHour: sums })
const row = closed({ project: text(), owner: textOrNull(), hours: Type.Number(), unpricedHours: Type.Number(), cost: sums })

export const costRoutes = (app: Api, { context }: Wiring): void => {
  app.get(
    '/v1/costs',
    {
      schema: {
        operationId: 'getCosts',
        summary: 'Show the hourly cost of live leases and open orphans',
        tags,
        querystring: nothing,
        response: answers({ 200: answer("In the token's projects.", { costs: closed({ leases: total, orphans: total }) }) }),
      },
    },
    async ({ actor }) => ({ costs: await readCosts(context, actor) }),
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
        }),
        response: answers({
          200: answer('Sorted by project and owner.', { usage: closed({ from: time(), to: time(), rows: Type.Array(row) }) }),
        }),
      },
    },
    async ({ actor, query }) => ({ usage: await readUsage(context, actor, query) }),
  )
  app.patch(
    '/v1/projects/:name',
    {
      schema: {
        operationId: 'updateProject',
        summary: "Change a project's monthly cap or its limits on leases",
        description:
          'At its cap, a project gets 429 `cap_reached` for new leases. No lease is ended. Null removes a limit, and a missing field is left unchanged.',
        tags,
        params: byName,
        querystring: nothing,
        body: closed({
          monthlyCap: may(orNull(closed({ ...money, amount: Type.Number({ minimum: 0, maximum: 1e9 }) }))),
          maxTtlSeconds: may(orNull(Type.Integer({ minimum: 1, maximum: capSeconds }))),
          allowRetain: may(flag({ description: 'False refuses `keep`, and a release that would retain its box.' })),
        }),
        response: answers({ 200: answer('The project.', { project: ref(Project) }) }),
      },
    },
    async ({ actor, params, body: { monthlyCap, ...limits } }) => {
      if (monthlyCap !== undefined) await setMonthlyCap(context, actor, params.name, monthlyCap)
      return { project: await setLeaseLimits(context, actor, params.name, limits) }
    },
  )
}
