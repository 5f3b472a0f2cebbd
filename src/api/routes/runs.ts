import { recordRun } from '../../engine/leases/runs.ts'
import { answers, type Api, type Wiring } from '../app.ts'
import { answer, closed, may, nothing, text, whole, wholeOrNull } from '../schemas/kinds.ts'
import { leaseKey } from '../schemas/leases.ts'

const name = (description: string) => text({ pattern: '^[\\w.:+@-]{1,100}$', description })

export const runRoutes = (app: Api, { context }: Wiring): void => {
  app.post(
    '/v1/leases/:id/runs',
    {
      config: { access: 'lease' },
      schema: {
        operationId: 'recordRun',
        summary: 'Record a command as an event',
        description: 'Writes `run.ended`, or without `ended`, `run.detached`. The coordinator cannot verify the report.',
        tags: ['leases'],
        params: leaseKey,
        querystring: nothing,
        body: closed({
          program: name('The file name of the program, without arguments.'),
          job: may(name('The name of the job in .leasehold.yml.')),
          ended: may(
            closed({
              durationMs: whole({ minimum: 0, maximum: Number.MAX_SAFE_INTEGER }),
              exitStatus: wholeOrNull({ minimum: 0, maximum: 255, description: 'Null if it is unknown.' }),
            }),
          ),
        }),
        response: answers({ 200: answer('Recorded.', {}) }),
      },
    },
    async ({ actor, params, body }) => (await recordRun(context, actor, params.id, body), {}),
  )
}
