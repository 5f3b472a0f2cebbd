/** Fleets: warm pools of boxes. */
import { Type } from 'typebox'
import { createFleet, deleteFleet, listFleetBoxes, listFleets, replaceFleetBox, scaleFleet } from '../../engine/admin/index.ts'
import { declaredWarnings } from '../../engine/admin/access/limit-gaps.ts'
import { answers, type Api, type Wiring } from '../app.ts'
import { byName, fleetBody, fleetChangeBody, ofProject } from '../schemas/admin.ts'
import { answer, closed, may, ref, nothing, text, withoutNulls } from '../schemas/kinds.ts'
import { Fleet, FleetBox } from '../schemas/views.ts'

export const fleetRoutes = (app: Api, { context }: Wiring): void => {
  const tags = ['fleets']
  app.get(
    '/v1/fleets',
    {
      schema: {
        operationId: 'listFleets',
        summary: 'List fleets',
        tags,
        querystring: ofProject,
        response: answers({ 200: answer('Sorted by project and name. Includes draining fleets.', { fleets: Type.Array(ref(Fleet)) }) }),
      },
    },
    async (request) => ({ fleets: await listFleets(context, request.actor, request.query.project) }),
  )
  app.post(
    '/v1/fleets',
    {
      schema: {
        operationId: 'createFleet',
        summary: 'Create a fleet (a warm pool of boxes)',
        tags,
        querystring: nothing,
        body: fleetBody,
        response: answers({ 201: answer('The fleet.', { fleet: ref(Fleet), warnings: may(Type.Array(text())) }) }),
      },
    },
    async (request, reply) => {
      const { fleet, warnings } = await createFleet(context, request.actor, withoutNulls(request.body))
      reply.code(201)
      return { fleet, ...(warnings.length > 0 ? { warnings } : {}) }
    },
  )
  app.patch(
    '/v1/fleets/:name',
    {
      schema: {
        operationId: 'scaleFleet',
        summary: 'Scale, pause or resume a fleet',
        description: 'Any change except a pause resets the churn breaker.',
        tags,
        params: byName,
        querystring: ofProject,
        body: fleetChangeBody,
        response: answers({
          200: answer('The updated fleet.', {
            fleet: ref(Fleet),
            warnings: may(Type.Array(text(), { description: 'One if the size is declared.' })),
          }),
        }),
      },
    },
    async ({ actor, params, body, query }) => {
      const fleet = await scaleFleet(context, actor, params.name, withoutNulls(body), query.project)
      const warnings = body.size == null ? [] : declaredWarnings(context, 'fleet', fleet.project, fleet.name)
      return { fleet, ...(warnings.length > 0 ? { warnings } : {}) }
    },
  )
  app.get(
    '/v1/fleets/:name/boxes',
    {
      schema: {
        operationId: 'listFleetBoxes',
        summary: "List a fleet's boxes",
        tags,
        params: byName,
        querystring: ofProject,
        response: answers({ 200: answer('Oldest first.', { boxes: Type.Array(ref(FleetBox)) }) }),
      },
    },
    async ({ actor, params, query }) => ({ boxes: await listFleetBoxes(context, actor, params.name, query.project) }),
  )
  app.post(
    '/v1/fleets/:name/replace',
    {
      schema: {
        operationId: 'replaceFleetBox',
        summary: 'Replace one idle box of a fleet',
        description: 'The box is no longer leased, and is deleted when its replacement is ready. Fails with in_use unless it is idle.',
        tags,
        params: byName,
        querystring: ofProject,
        body: closed({ box: text({ minLength: 1, maxLength: 500, description: 'Its name, instance id or cloud id.' }) }),
        response: answers({
          200: answer('The box.', {
            box: ref(FleetBox),
            warnings: Type.Array(text(), { description: 'One if the replacement must wait.' }),
          }),
        }),
      },
    },
    ({ actor, params, body, query }) => replaceFleetBox(context, actor, params.name, body.box, query.project),
  )
  app.delete(
    '/v1/fleets/:name',
    {
      schema: {
        operationId: 'deleteFleet',
        summary: 'Drain and delete a fleet',
        description:
          'Stops creating boxes and deletes the unleased ones. Existing leases continue, and their boxes are deleted when they end.',
        tags,
        params: byName,
        querystring: ofProject,
        response: answers({
          200: answer('The draining fleet.', {
            fleet: ref(Fleet),
            warnings: may(Type.Array(text(), { description: 'One if the fleet is declared.' })),
          }),
        }),
      },
    },
    async ({ actor, params, query }) => {
      const fleet = await deleteFleet(context, actor, params.name, query.project)
      const warnings = declaredWarnings(context, 'fleet', fleet.project, fleet.name)
      return { fleet, ...(warnings.length > 0 ? { warnings } : {}) }
    },
  )
}
