/** The coordinator about itself: alive, ready, its state, what the doctor says, and this API's own description. */
import { Type } from 'typebox'
import { databaseTrouble, readStatus, runDoctor } from '../../engine/admin/index.ts'
import { readCosts } from '../../engine/cost/index.ts'
import { withDeadline } from '../../lib/deadline.ts'
import { errorText } from '../../lib/redact.ts'
import { rolloutFailure } from '../../swarm/model/rollout/failure.ts'
import { readCleanupHealth } from '../../store/cleanup-health.ts'
import { answers, type Api, type Wiring } from '../app.ts'
import { apiDocument } from '../openapi.ts'
import { answer, anything, nothing, oneOf, ref } from '../schemas/kinds.ts'
import { Check, Status } from '../schemas/status.ts'
import { ErrorAnswer } from '../schemas/views.ts'

const tags = ['service']
const readyDeadlineMs = 3_000

export const serviceRoutes = (app: Api, { context, engine, version, metrics, dataFolder, closing, prune, outbox }: Wiring): void => {
  app.get(
    '/v1/health',
    {
      config: { access: 'public' },
      schema: {
        operationId: 'health',
        summary: 'Liveness check',
        tags,
        security: [],
        querystring: nothing,
        response: answers({ 200: answer('It does.', { status: oneOf(['ok']) }) }),
      },
    },
    async () => ({ status: 'ok' }),
  )

  const trouble = async (): Promise<{ error: string; message: string } | null> => {
    const database = await withDeadline('the database', readyDeadlineMs, closing, () => databaseTrouble(context)).catch(errorText)
    if (database !== null) return { error: 'database_unavailable', message: 'the database is unavailable' }
    return (await engine.ready())
      ? null
      : { error: 'not_ready', message: 'the pipelines are not running: the coordinator is starting or stopping' }
  }

  app.get(
    '/v1/ready',
    {
      config: { access: 'public' },
      schema: {
        operationId: 'ready',
        summary: 'Readiness check of the database and the pipelines',
        tags,
        security: [],
        querystring: nothing,
        response: answers({ 200: answer('The coordinator is ready.', { status: oneOf(['ready']) }), 503: ref(ErrorAnswer) }),
      },
    },
    async (_request, reply) => {
      const found = await trouble()
      if (found === null) return { status: 'ready' }
      reply.code(503).header('retry-after', '2')
      return found
    },
  )

  app.get(
    '/v1/status',
    {
      schema: {
        operationId: 'status',
        summary: 'Read the coordinator status',
        tags,
        querystring: nothing,
        response: answers({ 200: answer('The coordinator status.', { status: ref(Status) }) }),
      },
    },
    async ({ actor }) => {
      const notificationTroubles = await outbox.troubles(actor)
      const applications = prune !== null && actor.project === null ? await prune.service.applications() : []
      const applicationTroubles = applications.flatMap((one) => {
        const message = (one.failures > 0 ? one.error : null) ?? rolloutFailure(one)
        return message === null ? [] : [{ application: one.name, message }]
      })
      const expiryPaused = engine.liveness.paused()
      return { status: await readStatus(context, actor, { version, expiryPaused, notificationTroubles, applicationTroubles }) }
    },
  )

  app.get(
    '/v1/doctor',
    {
      schema: {
        operationId: 'doctor',
        summary: 'Run diagnostic checks and suggest fixes',
        tags,
        querystring: nothing,
        response: answers({ 200: answer('One entry per check.', { checks: Type.Array(ref(Check)) }) }),
      },
    },
    async ({ actor }) => ({ checks: await runDoctor(context, actor, dataFolder, outbox.troubles) }),
  )

  app.get(
    '/metrics',
    {
      schema: {
        operationId: 'metrics',
        summary: 'Read Prometheus metrics',
        description: 'Per-process and application metrics require a token for all projects.',
        tags,
        querystring: nothing,
        response: answers({ 200: anything({ description: 'Prometheus text exposition format' }) }),
      },
    },
    async ({ actor }, reply) => {
      const status = await readStatus(context, actor, { version, expiryPaused: engine.liveness.paused() })
      reply.type(metrics.contentType).serializer((body: unknown) => body as string)
      const service = actor.project === null ? prune?.service : undefined
      const cleanup = await context.store.read((session) => readCleanupHealth(session, actor.project, Date.parse(status.now)))
      const notifications = actor.project === null ? await outbox.targets() : []
      return metrics.render(
        { status, cleanup, costs: await readCosts(context, actor), notifications },
        actor.project === null,
        service && { status: await service.status(), pruned: await service.pruned() },
      )
    },
  )

  let document: string | undefined
  app.get(
    '/openapi.json',
    {
      config: { access: 'public' },
      schema: {
        operationId: 'openapi',
        summary: 'Read this OpenAPI document',
        tags,
        security: [],
        querystring: nothing,
        response: answers({ 200: anything({ description: 'OpenAPI 3.1' }) }),
      },
    },
    async (_request, reply) => {
      document ??= apiDocument(app)
      reply.type('application/json; charset=utf-8').serializer((body: unknown) => body as string)
      return document
    },
  )
}
