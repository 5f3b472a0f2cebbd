/** Resolving and dismissing findings. The list is in `reads.ts`. */
import { reviewFinding } from '../../engine/admin/index.ts'
import { answers, type Api, type Wiring } from '../app.ts'
import { answer, closed, nothing, ref, text } from '../schemas/kinds.ts'
import { reason } from '../schemas/removals.ts'
import { Finding } from '../schemas/views.ts'

const effects = {
  resolve: ['Resolve a finding', 'The finding opens again if its condition is seen again.'],
  dismiss: ['Dismiss a finding', 'The finding is listed as resolved until its evidence changes.'],
} as const

export const findingRoutes = (app: Api, { context }: Wiring): void => {
  for (const action of ['resolve', 'dismiss'] as const) {
    const [summary, effect] = effects[action]
    app.post(
      `/v1/findings/:id/${action}`,
      {
        schema: {
          operationId: `${action}Finding`,
          summary,
          description: `For approvers and admins. ${effect} No resource is deleted or protected by this.`,
          tags: ['reads'],
          params: closed({ id: text({ minLength: 1, maxLength: 64 }) }),
          querystring: nothing,
          body: closed({ reason: reason() }),
          response: answers({ 200: answer('The finding.', { finding: ref(Finding) }) }),
        },
      },
      async ({ actor, params, body }) => ({ finding: await reviewFinding(context, actor, params.id, { action, reason: body.reason }) }),
    )
  }
}
