/** The coordinator's part of `backend test`. */
import { Type } from 'typebox'
import { checkBackendBox } from '../../engine/admin/backends/checks.ts'
import { failureClasses } from '../../model/backend-test/failures.ts'
import { answers, untilGone, type Api, type Wiring } from '../app.ts'
import { byName, ofProject } from '../schemas/admin.ts'
import { answer, closed, flag, may, oneOf, text } from '../schemas/kinds.ts'

const check = Type.Object({
  result: oneOf(['ok', 'skipped', 'failed']),
  detail: text(),
  verdict: may(text({ description: 'The reason code of a verdict that would spare an orphan.' })),
  failure: may(oneOf(failureClasses, { description: 'The class of a failure.' })),
})

export const backendChecks = answer('Whether cleanup would work for the box.', {
  lookup: check,
  sweep: check,
  timer: Type.Object({
    state: oneOf(['armed', 'unarmed', 'none', 'in-guest', 'unreported', 'unreadable'], {
      description: 'The backstop or guard, as the provider reports it. none: it has none; in-guest: only the box can tell.',
    }),
    detail: text({ description: 'The deadline of an armed timer, or the reason why it is unarmed or unreadable.' }),
  }),
  isMovable: flag({ description: 'The provider can move the deadline.' }),
  mayLag: flag({ description: "The box is younger than the provider's consistency window, so a failed check may still pass." }),
})

export const backendCheckRoutes = (app: Api, { context, closing }: Wiring): void => {
  app.get(
    '/v1/backends/:name/checks',
    {
      schema: {
        operationId: 'checkBackendBox',
        summary: "Check that crash recovery and sweeps would find a lease's box",
        description: 'Changes nothing. Lists the whole account, as a sweep does.',
        tags: ['backends'],
        params: byName,
        querystring: closed({ ...ofProject.properties, lease: text({ minLength: 1, maxLength: 100, description: 'Its id.' }) }),
        response: answers({ 200: backendChecks }),
      },
    },
    ({ actor, params, query }, reply) => checkBackendBox(context, actor, { ...query, backend: params.name }, untilGone(reply, closing)),
  )
}
