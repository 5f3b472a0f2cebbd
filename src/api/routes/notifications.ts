/** The state of notification targets, and a test of them. Targets come from the configuration; no route adds one or shows its address. */
import { Type } from 'typebox'
import { requireGlobalAdmin } from '../../engine/actor.ts'
import { targetTypes } from '../../model/notify/targets.ts'
import { answers, type Api, type Wiring } from '../app.ts'
import { answer, closed, described, may, nothing, oneOf, orNull, text, textOrNull, time, timeOrNull, whole } from '../schemas/kinds.ts'

const common = { tags: ['service'], querystring: nothing }
export const testResult = closed({ name: text(), type: oneOf(targetTypes), error: textOrNull() })
export const target = closed({
  ...testResult.properties,
  events: Type.Array(text()),
  projects: orNull(Type.Array(text())),
  failures: whole({ description: 'Consecutive failures for the oldest undelivered event.' }),
  deliveredAt: timeOrNull(),
  retryAt: timeOrNull(),
  setAside: described(
    orNull(closed({ count: whole(), at: time(), error: text() })),
    'The events that the receiver refused permanently, with the time and reason of the latest; null: none.',
  ),
})

export const notificationRoutes = (app: Api, { outbox }: Wiring): void => {
  app.get(
    '/v1/notifications',
    {
      schema: {
        ...common,
        operationId: 'listNotificationTargets',
        summary: 'List notification targets and their delivery state',
        response: answers({ 200: answer('In the order of the configuration.', { targets: Type.Array(target) }) }),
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
        response: answers({ 200: answer('`error` is null where the receiver accepted it.', { results: Type.Array(testResult) }) }),
      },
    },
    async ({ actor, body }) => ({ results: await outbox.test(actor, body.name) }),
  )
}
