/** Plans of removals, and their approval. */
import { Type } from 'typebox'
import { approvePlan, dropPlan, getPlan, listPlans, makePlans } from '../../engine/admin/index.ts'
import { answers, untilGone, type Api, type Wiring } from '../app.ts'
import { answer, defaultLimit, nothing, ref, withoutNulls } from '../schemas/kinds.ts'
import { approveBody, cancelBody, Plan, planBody, planId, planQuery } from '../schemas/plans.ts'

const tags = ['sweeps']
const many = (description: string) => answer(description, { plans: Type.Array(ref(Plan)) })
const one = (description: string) => answer(description, { plan: ref(Plan) })

export const planRoutes = (app: Api, { context, closing }: Wiring): void => {
  app.post(
    '/v1/plans',
    {
      schema: {
        operationId: 'makePlans',
        summary: 'Create deletion plans without deleting anything',
        description:
          'Lists each backend and plans the deletion of orphans whose quarantine has ended, regardless of the sweep mode and limits. The plans wait for approval.',
        tags,
        querystring: nothing,
        body: planBody,
        response: answers({ 200: many('One plan per backend that has resources to delete.') }),
      },
    },
    async (request, reply) => ({
      plans: await makePlans(context, request.actor, withoutNulls(request.body), untilGone(reply, closing)),
    }),
  )

  app.get(
    '/v1/plans',
    {
      schema: {
        operationId: 'listPlans',
        summary: 'List plans, newest first',
        tags,
        querystring: planQuery,
        response: answers({ 200: many('The plans visible to this token.') }),
      },
    },
    async (request) => ({
      plans: await listPlans(context, request.actor, { ...request.query, limit: request.query.limit ?? defaultLimit }),
    }),
  )

  app.get(
    '/v1/plans/:id',
    {
      schema: {
        operationId: 'getPlan',
        summary: 'Read a plan with the evidence for each removal',
        tags,
        params: planId,
        querystring: nothing,
        response: answers({ 200: one('The plan.') }),
      },
    },
    async (request) => ({ plan: await getPlan(context, request.actor, request.params.id) }),
  )

  app.post(
    '/v1/plans/:id/approve',
    {
      schema: {
        operationId: 'approvePlan',
        summary: 'Approve a plan',
        description:
          'For approvers and admins. Requests a sweep, which starts removing the targets that are unchanged since the plan was created. Changed targets are dropped, and none are added.',
        tags,
        params: planId,
        querystring: nothing,
        body: approveBody,
        response: answers({ 200: one('The approved plan.') }),
      },
    },
    async (request) => ({
      plan: await approvePlan(context, request.actor, request.params.id, request.body.reason.trim(), request.body.only),
    }),
  )

  app.post(
    '/v1/plans/:id/drop',
    {
      schema: {
        operationId: 'dropPlan',
        summary: 'Cancel a plan',
        description:
          'For approvers and admins. Pending removals never start. Started removals that have not called the provider yet are closed; their resources become orphans again and restart their quarantine.',
        tags,
        params: planId,
        querystring: nothing,
        body: cancelBody,
        response: answers({ 200: one('The plan after the cancellation.') }),
      },
    },
    async (request) => ({
      plan: await dropPlan(context, request.actor, request.params.id, request.body.reason.trim()),
    }),
  )
}
