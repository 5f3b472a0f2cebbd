/** Applications that are declared in files, under `/v1/prune/…`. */
import { Type } from 'typebox'
import { LeaseholdError } from '../../model/errors.ts'
import { wire } from '../../swarm/wire.ts'
import { answers, untilGone, type Api, type PruneDoor, type Wiring } from '../app.ts'
import { mayApply, mayChangeControllers, mayLetPass, mayPlan, mayRead, seesValues } from '../swarm-access.ts'
import { answer, nothing, ref, withoutNulls } from '../schemas/kinds.ts'
import * as requests from '../schemas/swarm-requests.ts'
import * as schemas from '../schemas/swarm.ts'
import { byKey, explained, letPassBody, passed } from '../schemas/swarm-sweeps.ts'
import { volumeRoutes } from './swarm-volumes.ts'
import { webhookRoute } from './swarm-webhook.ts'
import { maskDiff } from '../../swarm/model/diff/mask.ts'

const tags = ['applications']
/** A plan fetches, renders and lists: more of them at once would only be slower. */
const plansAtOnce = 4

export const pruneRoutes = (app: Api, wiring: Wiring): void => {
  const door = (): PruneDoor => {
    if (wiring.prune !== null) return wiring.prune
    throw new LeaseholdError(
      'applications_disabled',
      'this coordinator has no app set: start it with --appset-file, --appset-dir or --appset-repo, or set one of them in leasehold.yml',
    )
  }
  readRoutes(app, door)
  volumeRoutes(app, door)
  planRoute(app, wiring, door)
  applyRoute(app, door)
  sweepRoutes(app, door)
  controllerRoutes(app, door)
  webhookRoute(app, wiring)
}

type Door = () => PruneDoor

const readRoutes = (app: Api, door: Door): void => {
  app.get(
    '/v1/prune/status',
    {
      schema: {
        operationId: 'pruneStatus',
        summary: 'Read the status of the app set, its applications and their Swarms',
        tags,
        querystring: nothing,
        response: answers({ 200: answer('The status last recorded by the active controller.', { status: ref(schemas.PruneStatus) }) }),
      },
    },
    async ({ actor }) => {
      mayRead(actor)
      return { status: wire(await door().service.status()) }
    },
  )
  app.get(
    '/v1/prune/swarms',
    {
      schema: {
        operationId: 'listSwarms',
        summary: 'List the Swarms and whether this installation may write to them',
        tags,
        querystring: nothing,
        response: answers({ 200: answer('All configured Swarms.', { swarms: Type.Array(ref(schemas.SwarmPlace)) }) }),
      },
    },
    async ({ actor }) => {
      mayRead(actor)
      return { swarms: wire(await door().service.swarms()) }
    },
  )
  app.get(
    '/v1/prune/applications',
    {
      schema: {
        operationId: 'listApplications',
        summary: 'List applications',
        tags,
        querystring: requests.applicationQuery,
        response: answers({ 200: answer('By name.', { applications: Type.Array(ref(schemas.Application)) }) }),
      },
    },
    async ({ actor, query }) => {
      mayRead(actor)
      return { applications: wire(await door().service.applications(query)) }
    },
  )
  app.get(
    '/v1/prune/applications/:name',
    {
      schema: {
        operationId: 'getApplication',
        summary: 'Read one application',
        tags,
        params: requests.byApplication,
        querystring: nothing,
        response: answers({ 200: answer('The application.', { application: ref(schemas.Application) }) }),
      },
    },
    async ({ actor, params }) => {
      mayRead(actor)
      return { application: wire(await door().service.application(params.name)) }
    },
  )
  app.get(
    '/v1/prune/applications/:name/diff',
    {
      schema: {
        operationId: 'diffApplication',
        summary: 'Read the diff from the latest reconciliation',
        tags,
        params: requests.byApplication,
        querystring: nothing,
        response: answers({
          200: answer('The plan from the latest reconciliation. Variables and arguments have values only for a role that may apply it.', {
            diff: ref(schemas.Diff),
          }),
        }),
      },
    },
    async ({ actor, params }) => {
      mayRead(actor)
      const diff = await door().service.diff(params.name)
      return { diff: wire(seesValues(actor) ? diff : maskDiff(diff)) }
    },
  )
  app.get(
    '/v1/prune/applications/:name/history',
    {
      schema: {
        operationId: 'applicationHistory',
        summary: 'List the release revisions of an application, from its Swarm records',
        tags,
        params: requests.byApplication,
        querystring: nothing,
        response: answers({ 200: answer('By release, newest first.', { history: ref(schemas.History) }) }),
      },
    },
    async ({ actor, params }) => {
      mayRead(actor)
      return { history: wire(await door().service.history(params.name)) }
    },
  )
}

const planRoute = (app: Api, { closing }: Wiring, door: Door): void => {
  let underway = 0
  app.post(
    '/v1/prune/plans',
    {
      schema: {
        operationId: 'planApplications',
        summary: 'Plan one application, or all of them, now',
        description:
          'Fetches, renders and compares without writing anything. The plan hash identifies the exact changes. If planning fails, the plan is `failed` and the changes are unknown.',
        tags,
        querystring: nothing,
        body: requests.planBody,
        response: answers({
          200: answer('One plan per application, then one per Swarm that has prune candidates.', {
            plans: Type.Array(schemas.PlanAnswer),
          }),
        }),
      },
    },
    async ({ actor, body }, reply) => {
      mayPlan(actor)
      const { service } = door()
      if (underway >= plansAtOnce)
        throw new LeaseholdError('rate_limited', `${underway} plans are already in progress; retry when one has finished`, {
          retryAfterSeconds: 2,
        })
      underway++
      try {
        const { application } = withoutNulls(body)
        return { plans: wire(await service.plan(application, untilGone(reply, closing))) }
      } finally {
        underway--
      }
    },
  )
}

const applyRoute = (app: Api, door: Door): void => {
  app.post(
    '/v1/prune/applications/:name/apply',
    {
      schema: {
        operationId: 'applyApplication',
        summary: 'Request a sync of an application',
        description:
          'The active controller runs the sync. With `approve`, it applies exactly that plan, or ends as `changed` without applying anything if the plan differs by then. A sync deletes nothing.',
        tags,
        params: requests.byApplication,
        querystring: nothing,
        body: requests.applyBody,
        response: answers({ 202: schemas.applied }),
      },
    },
    async ({ actor, params, body }, reply) => {
      const { approve, pull } = withoutNulls(body)
      mayApply(actor, approve)
      const asked = await door().service.apply(params.name, { actor, pull: pull === true, ...(approve !== undefined && { approve }) })
      reply.code(202)
      return wire(asked)
    },
  )
}

const sweepRoutes = (app: Api, door: Door): void => {
  app.get(
    '/v1/prune/explain/:key',
    {
      schema: {
        operationId: 'explainPrune',
        summary: 'Explain why a resource is or is not pruned',
        tags,
        params: byKey,
        querystring: nothing,
        response: answers({ 200: explained }),
      },
    },
    async ({ actor, params }) => {
      mayRead(actor)
      return { items: wire(await door().service.explain(params.key)) }
    },
  )

  app.post(
    '/v1/prune/applications/:name/let-pass',
    {
      schema: {
        operationId: 'letApplicationPass',
        summary: 'Override the prune block from an application that cannot be planned, or whose commit has not worked',
        description:
          'Lasts for one day, or until the application or its commit changes. The resources it last declared stay protected. Audited.',
        tags,
        params: requests.byApplication,
        querystring: nothing,
        body: letPassBody,
        response: answers({ 200: passed }),
      },
    },
    async ({ actor, params, body }) => {
      mayLetPass(actor)
      return wire(await door().service.letPass(params.name, { actor, reason: body.reason }))
    },
  )
}

const controllerRoutes = (app: Api, door: Door): void => {
  app.post(
    '/v1/prune/controller/reclaim',
    {
      schema: {
        operationId: 'reclaimController',
        summary: 'Reassign the controller id to this installation',
        description:
          'Use only if the key that registered the id is lost. The instance that owns the id must no longer be running. Audited.',
        tags,
        querystring: nothing,
        body: requests.reclaimBody,
        response: answers({ 200: schemas.reclaimed }),
      },
    },
    async ({ actor, body }) => {
      mayChangeControllers(actor)
      const { instance, swarm = '', reason } = withoutNulls(body)
      return door().controllers.reclaim(actor, { instance, swarm, reason })
    },
  )
  app.post(
    '/v1/prune/controller/adopt',
    {
      schema: {
        operationId: 'adoptController',
        summary: 'Adopt the releases of another controller id',
        description: 'Use after changing the id or retiring the other controller. No deployed object is modified. Audited.',
        tags,
        querystring: nothing,
        body: requests.adoptControllerBody,
        response: answers({ 200: schemas.adopted }),
      },
    },
    async ({ actor, body }) => {
      mayChangeControllers(actor)
      const { from, swarm = '', reason } = withoutNulls(body)
      return door().controllers.adopt(actor, { from, swarm, reason })
    },
  )
  app.post(
    '/v1/prune/applications/:name/claim',
    {
      schema: {
        operationId: 'claimRelease',
        summary: 'Restore the ownership labels on the revisions of a declared release',
        description:
          'Applies only to the revisions identified by the fingerprint in the status. Their content and the deployed objects are not modified. Audited.',
        tags,
        params: requests.byApplication,
        querystring: nothing,
        body: requests.claimBody,
        response: answers({ 200: schemas.claimed }),
      },
    },
    async ({ actor, params, body }) => {
      mayChangeControllers(actor)
      return door().controllers.claim(actor, { application: params.name, ...body })
    },
  )
}
