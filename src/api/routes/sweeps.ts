/** Sweeps on demand, sweep reports, and explanations of verdicts. */
import { Type } from 'typebox'
import { dryRunSweep, getSweep, overrideInventoryCheck, listSweeps, requestSweep } from '../../engine/admin/index.ts'
import { explainKey } from '../../engine/explain/index.ts'
import { LeaseholdError } from '../../model/errors.ts'
import { answers, untilGone, type Api, type Wiring } from '../app.ts'
import { answer, defaultLimit, nothing, ref, withoutNulls } from '../schemas/kinds.ts'
import { Explanation, explainKey as keyPath, explainQuery, Sweep, sweepBody, sweepId, sweepQuery } from '../schemas/sweeps.ts'

const tags = ['sweeps']
export const sweepWaitMs = 55_000
const list = (description: string) => answer(description, { sweeps: Type.Array(ref(Sweep)) })

export const sweepRoutes = (app: Api, { context, closing }: Wiring): void => {
  app.post(
    '/v1/sweeps',
    {
      schema: {
        operationId: 'requestSweep',
        summary: 'Sweep one backend, or all backends of a project, now',
        description:
          'Waits up to 55 s for the sweep reports; a longer sweep continues in the background. With `dryRun`, nothing is written and the response is sent when the listing finishes. With `letPass`, an operator overrides one backend’s failed inventory sanity check, which is audited.',
        tags,
        querystring: nothing,
        body: sweepBody,
        response: answers({ 200: list('One report per backend.'), 202: list('Some sweeps are still `pending`: poll them.') }),
      },
    },
    async (request, reply) => {
      const { dryRun = false, letPass, ...input } = withoutNulls(request.body)
      const gone = untilGone(reply, closing)
      if (letPass !== undefined) {
        if (dryRun)
          throw new LeaseholdError('bad_request', 'letPass: cannot be combined with dryRun, because a dry run does not consume an override')
        const { backend, ...rest } = input
        if (backend === undefined)
          throw new LeaseholdError('bad_request', 'letPass: specify the backend whose inventory sanity check to override')
        await overrideInventoryCheck(context, request.actor, { ...rest, backend, reason: letPass })
      }
      if (dryRun) return { sweeps: await dryRunSweep(context, request.actor, input, gone) }
      const sweeps = await requestSweep(context, request.actor, input, sweepWaitMs, gone)
      reply.code(sweeps.some((one) => one.state === 'pending') ? 202 : 200)
      return { sweeps }
    },
  )

  app.get(
    '/v1/sweeps',
    {
      schema: {
        operationId: 'listSweeps',
        summary: 'List sweep reports, newest first',
        tags,
        querystring: sweepQuery,
        response: answers({ 200: list('The sweeps visible to this token.') }),
      },
    },
    async (request) => ({
      sweeps: await listSweeps(context, request.actor, { ...request.query, limit: request.query.limit ?? defaultLimit }),
    }),
  )

  app.get(
    '/v1/sweeps/:id',
    {
      schema: {
        operationId: 'getSweep',
        summary: 'Read a sweep report',
        tags,
        params: sweepId,
        querystring: nothing,
        response: answers({ 200: answer('The sweep.', { sweep: ref(Sweep) }) }),
      },
    },
    async (request) => ({ sweep: await getSweep(context, request.actor, request.params.id) }),
  )

  app.get(
    '/v1/explain/:key',
    {
      schema: {
        operationId: 'explain',
        summary: 'Explain the verdict on a resource',
        description: 'For operators, a resource that is not in the database is looked up live by listing its location. Nothing is written.',
        tags,
        params: keyPath,
        querystring: explainQuery,
        response: answers({ 200: answer('The explanation.', { explanation: ref(Explanation) }) }),
      },
    },
    async (request, reply) => ({
      explanation: await explainKey(context, request.actor, request.params.key, untilGone(reply, closing), request.query),
    }),
  )
}
