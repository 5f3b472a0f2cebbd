/** The state of notification targets, and a test of them. Targets come from the configuration; no route adds one or shows its address. */
import { Type } from 'typebox'
import { requireGlobalAdmin } from '../../engine/actor.ts'
import { targetTypes } from '../../model/notify/targets.ts'
import { answers, type Api, type Wiring } from '../app.ts'
import { answer, closed, may, nothing, oneOf, orNull, text, textOrNull, time, timeOrNull, whole } from '../schemas/kinds.ts'

const common = { tags: ['service'], querystring: nothing }
const result = { name: text(), type: oneOf(targetTypes), error: textOrNull() }
const state = {
  events: Type.Array(text()),
  projects: orNull(Type.Array(text())),
  failures: whole(),
  deliveredAt: timeOrNull(),
  retryAt: timeOrNull(),
  setAside: orNull(closed({ count: whole(), at: time(), error: text() })),
}

export const notificationRoutes = (app: Api, { outbox }: Wiring): void => {
  app.get(
    '/v1/notifications',
    {
      schema: {
        ...common,
        operationId: 'listNotificationTargets',
        summary: 'List notification targets and their delivery state',
        response: answers({ 200: answer('In the order of the configuration.', { targets: Type.Array(closed({ ...result, ...state })) }) }),
      },
    },
    async ({ actor }) => {
      requireGlobalAdmin(actor)
      return { targets: await outbox.targets() }
    },
  )
  app.post(
    '/v1/notifications/test',
    {
      schema: {
        ...common,
        operationId: 'testNotificationTargets',
        summary: 'Send a test notification',
        body: closed({ name: may(text({ minLength: 1, maxLength: 63, description: 'Default: every target.' })) }),
        response: answers({ 200: answer('`error` is null where the receiver accepted it.', { results: Type.Array(closed(result)) }) }),
      },
    },
    async ({ actor, body }) => ({ results: await outbox.test(actor, body.name) }),
  )
}
