/** Holds and freezes, which block deletions. */
import { Type } from 'typebox'
import { addFreeze, addHold, listFreezes, listHolds, removeFreeze, removeHold } from '../../engine/admin/index.ts'
import { previewFreezeLift, previewHoldLift } from '../../engine/admin/blocks/lift-preview.ts'
import { liftOutcomes } from '../../model/keeping/lift.ts'
import { answers, type Api, type Wiring } from '../app.ts'
import { byId, byScope, freezeBody, holdBody, unfreezeBody } from '../schemas/admin.ts'
import { answer, closed, flag, may, nothing, oneOf, ref, text, whole, withoutNulls } from '../schemas/kinds.ts'
import { Freeze, Hold } from '../schemas/views.ts'

const liftPreview = answer('What the lift would do, from the records. A keep label that no record shows may still keep a machine.', {
  counts: Type.Object(Object.fromEntries(liftOutcomes.map((outcome) => [outcome, whole()])), {
    description:
      '`deleted`: its deletion resumes. `orphaned`: sweeps handle it again. `blocked`: another hold or freeze remains. `in-use`: nothing has ordered its deletion.',
  }),
  machines: Type.Array(
    Type.Object({ key: text({ description: 'What to pass to `explain`.' }), name: text(), cloudID: text(), outcome: oneOf(liftOutcomes) }),
    { description: 'At most 20, in the order of those outcomes.' },
  ),
})

export const holdRoutes = (app: Api, { context }: Wiring): void => {
  const tags = ['holds']
  app.get(
    '/v1/holds',
    {
      schema: {
        operationId: 'listHolds',
        summary: 'List holds',
        tags,
        querystring: closed({
          all: may(flag({ description: 'Includes removed and expired holds.' })),
          target: may(text({ minLength: 1, description: 'Only holds on this target, or the hold with this id.' })),
        }),
        response: answers({ 200: answer('Newest first.', { holds: Type.Array(ref(Hold)) }) }),
      },
    },
    async ({ actor, query: { all = false, target } }) => {
      const holds = await listHolds(context, actor, all)
      return { holds: holds.filter(({ id, targetID }) => target === undefined || target === targetID || target === id) }
    },
  )
  app.post(
    '/v1/holds',
    {
      schema: {
        operationId: 'addHold',
        summary: 'Protect resources from deletion',
        tags,
        querystring: nothing,
        body: holdBody,
        response: answers({ 201: answer('The hold.', { hold: ref(Hold) }) }),
      },
    },
    async (request, reply) => {
      const hold = await addHold(context, request.actor, withoutNulls(request.body))
      reply.code(201)
      return { hold }
    },
  )
  app.get(
    '/v1/holds/:id/machines',
    {
      schema: {
        operationId: 'previewHoldLift',
        summary: 'List the machines that a hold covers',
        tags,
        params: byId,
        querystring: nothing,
        response: answers({ 200: liftPreview }),
      },
    },
    (request) => previewHoldLift(context, request.actor, request.params.id),
  )
  app.delete(
    '/v1/holds/:id',
    {
      schema: {
        operationId: 'removeHold',
        summary: 'Remove a hold',
        tags,
        params: byId,
        querystring: nothing,
        body: unfreezeBody,
        response: answers({ 200: answer('The removed hold.', { hold: ref(Hold) }) }),
      },
    },
    async (request) => ({ hold: await removeHold(context, request.actor, request.params.id, withoutNulls(request.body).reason) }),
  )
}

export const freezeRoutes = (app: Api, { context }: Wiring): void => {
  const tags = ['freezes']
  app.get(
    '/v1/freezes',
    {
      schema: {
        operationId: 'listFreezes',
        summary: 'List freezes',
        tags,
        querystring: nothing,
        response: answers({ 200: answer('By scope.', { freezes: Type.Array(ref(Freeze)) }) }),
      },
    },
    async (request) => ({ freezes: await listFreezes(context, request.actor) }),
  )
  app.post(
    '/v1/freezes',
    {
      schema: {
        operationId: 'addFreeze',
        summary: 'Freeze removals globally or in one scope',
        tags,
        querystring: nothing,
        body: freezeBody,
        response: answers({ 201: answer('The freeze.', { freeze: ref(Freeze) }) }),
      },
    },
    async (request, reply) => {
      const freeze = await addFreeze(context, request.actor, withoutNulls(request.body))
      reply.code(201)
      return { freeze }
    },
  )
  app.get(
    '/v1/freezes/:scope/machines',
    {
      schema: {
        operationId: 'previewFreezeLift',
        summary: 'List the machines that a freeze covers',
        tags,
        params: byScope,
        querystring: nothing,
        response: answers({ 200: liftPreview }),
      },
    },
    (request) => previewFreezeLift(context, request.actor, request.params.scope),
  )
  app.delete(
    '/v1/freezes/:scope',
    {
      schema: {
        operationId: 'removeFreeze',
        summary: 'Lift a freeze',
        tags,
        params: byScope,
        querystring: nothing,
        body: unfreezeBody,
        response: answers({ 200: answer('The lifted freeze.', { freeze: ref(Freeze) }) }),
      },
    },
    async (request) => ({ freeze: await removeFreeze(context, request.actor, request.params.scope, withoutNulls(request.body).reason) }),
  )
}
