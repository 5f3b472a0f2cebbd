/** Removals, and operator actions on one that has stopped. */
import { Type, type TSchema } from 'typebox'
import { acknowledgeAbsence, closeRemoval, getRemoval, listRemovals, resolveRemoval } from '../../engine/admin/index.ts'
import { answers, type Api, type Wiring } from '../app.ts'
import { answer, defaultLimit, nothing, ref } from '../schemas/kinds.ts'
import { acknowledgeBody, closeBody, Removal, removalId, removalQuery } from '../schemas/removals.ts'

const tags = ['removals']
const one = (description: string) => answer(description, { removal: ref(Removal) })

/** Registers an operator action on one removal. */
const word = <Body extends TSchema>(
  body: Body,
  { answered, ...said }: { operationId: string; summary: string; description: string; answered: string },
) => ({
  schema: { ...said, tags, params: removalId, querystring: nothing, body, response: answers({ 200: one(answered) }) },
})

export const removalRoutes = (app: Api, { context }: Wiring): void => {
  app.get(
    '/v1/removals',
    {
      schema: {
        operationId: 'listRemovals',
        summary: 'List unfinished removals',
        tags,
        querystring: removalQuery,
        response: answers({
          200: answer('Removals that are neither verified nor closed: stuck ones first, then the oldest.', {
            removals: Type.Array(ref(Removal)),
          }),
        }),
      },
    },
    async (request) => ({
      removals: await listRemovals(context, request.actor, { ...request.query, limit: request.query.limit ?? defaultLimit }),
    }),
  )

  app.get(
    '/v1/removals/:id',
    {
      schema: {
        operationId: 'getRemoval',
        summary: 'Read a removal with its members and its next step',
        tags,
        params: removalId,
        querystring: nothing,
        response: answers({ 200: one('The removal.') }),
      },
    },
    async ({ actor, params }) => {
      const id = await resolveRemoval(context, actor, params.id)
      return { removal: await getRemoval(context, actor, id) }
    },
  )

  app.post(
    '/v1/removals/:id/acknowledge-absence',
    word(acknowledgeBody, {
      operationId: 'acknowledgeAbsence',
      summary: 'Acknowledge missing resources and resume the removal',
      description:
        'For approvers and admins. Fails if the removal no longer matches the fingerprint. Each missing resource is checked again before anything else is deleted.',
      answered: 'The resumed removal.',
    }),
    async ({ actor, params, body }) => {
      const id = await resolveRemoval(context, actor, params.id)
      return { removal: await acknowledgeAbsence(context, actor, id, body) }
    },
  )

  app.post(
    '/v1/removals/:id/close',
    word(closeBody, {
      operationId: 'closeRemoval',
      summary: 'Close a removal that has exhausted its retries, is blocked, needs manual review or cannot reach its account',
      description:
        'For approvers and admins. A removal started by a sweep can also be closed before its first provider call. In an unreachable account, the id may also name an instance that no lease uses. Closing does not verify deletion. Remaining resources are deleted only if a sweep finds them as a complete group.',
      answered: 'The closed removal and the resources it leaves behind.',
    }),
    async ({ actor, params, body }) => {
      const id = await resolveRemoval(context, actor, params.id)
      return { removal: await closeRemoval(context, actor, id, body) }
    },
  )
}
