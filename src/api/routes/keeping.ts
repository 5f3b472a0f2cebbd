/** What keeps a group from being deleted, and an approver's decision to delete it anyway. */
import { Type } from 'typebox'
import { discardKept, getKeeping } from '../../engine/admin/index.ts'
import { answers, untilGone, type Api, type Wiring } from '../app.ts'
import { answer, closed, nothing, text } from '../schemas/kinds.ts'
import { explainKey as params } from '../schemas/sweeps.ts'

const sign = Type.Object({
  code: text(),
  text: text(),
  remedy: text({ description: 'How to lift it.' }),
  discardable: Type.Boolean({ description: 'A discard overrides it.' }),
})
export const keeping = Type.Object({
  instanceID: text({ description: "The box record's id." }),
  name: text(),
  members: Type.Array(text(), { description: 'Each existing member, as `KIND NATIVE-ID`.' }),
  signs: Type.Array(sign),
  remaining: Type.Array(sign, { description: 'If a single resource was named: the signs of the others, which stay in force.' }),
  deletes: Type.Array(text(), { description: 'What a discard deletes, once no remaining sign keeps the group.' }),
  fingerprint: text({ description: 'Identifies exactly these members and signs.' }),
  isOrphan: Type.Boolean({
    description: 'A sweep deletes the group, in `delete` mode and after a quarantine. Otherwise its removal does, at once.',
  }),
  warning: Type.Optional(text({ description: 'Set for an orphan that no sweep will delete, because of the sweep mode.' })),
})
const body = closed({
  fingerprint: text({ minLength: 64, maxLength: 64, description: 'From the read of the same group.' }),
  reason: text({ minLength: 1, maxLength: 500, description: 'The reason, recorded in the audit log.' }),
})

export const keepingRoutes = (app: Api, { context, closing }: Wiring): void => {
  const common = { tags: ['removals'], params, querystring: nothing, response: answers({ 200: answer('The group.', { keeping }) }) }
  app.get(
    '/v1/keeping/:key',
    { schema: { ...common, operationId: 'keeping', summary: 'Read what keeps a box, disk or address from being deleted' } },
    async (request, reply) => ({ keeping: await getKeeping(context, request.actor, request.params.key, untilGone(reply, closing)) }),
  )
  app.post(
    '/v1/keeping/:key/discard',
    {
      schema: {
        ...common,
        operationId: 'discard',
        summary: 'Approve the deletion of a group despite its keep labels, flags and lost tags',
        body,
      },
    },
    async (request, reply) => ({
      keeping: await discardKept(context, request.actor, request.params.key, request.body, untilGone(reply, closing)),
    }),
  )
}
