/** What is there and what happened: instances, findings, events. */
import { Type } from 'typebox'
import { createFeedWatch, getInstance, listFindings, listInstances, readFeed } from '../../engine/admin/index.ts'
import { readActivity } from '../../engine/admin/health/activity.ts'
import { readReviewGroups } from '../../engine/admin/health/review-groups.ts'
import { getFinding } from '../../engine/admin/sweeps/findings.ts'
import { withOrphanForecasts } from '../../engine/explain/list-forecasts.ts'
import { errorText } from '../../lib/redact.ts'
import { LeaseholdError } from '../../model/errors.ts'
import { dispositions } from '../../model/reports/disposition.ts'
import { answers, untilGone, type Api, type Wiring } from '../app.ts'
import { byId, waitSeconds } from '../schemas/admin.ts'
import {
  answer,
  closed,
  countUnknown,
  defaultLimit,
  described,
  expected,
  flag,
  limit,
  may,
  nothing,
  numberOrNull,
  oneOf,
  ref,
  reportFilters,
  text,
  time,
  unknownCount,
  whole,
} from '../schemas/kinds.ts'
import { reviewGroup } from '../schemas/status.ts'
import { findingFilters } from '../schemas/sweeps.ts'
import { Event, Finding, Instance, instanceStates } from '../schemas/views.ts'

const tags = ['reads']
const project = may(text({ minLength: 1, description: 'Filter by project.' }))
const after = may(
  text({
    pattern: '^(newest|\\d{1,15})$',
    [expected]: 'the number of an event, or "newest"',
    description: 'Return events after this one; `newest`: only future events. Default: from the beginning.',
  }),
)
const before = may(
  text({
    pattern: '^(newest|\\d{1,15})$',
    [expected]: 'the number of an event, or "newest"',
    description:
      'Page backwards: return the latest events before this one, oldest first; `newest`: the latest events overall. Does not wait, and cannot be combined with `after`.',
  }),
)
const code = may(
  Type.Array(text({ minLength: 1 }), { description: 'Filter by event codes or prefixes such as `lease.*`, comma-separated.' }),
)
const level = may(oneOf(['info', 'warning', 'error']))
const target = may(text({ minLength: 1, description: 'Filter by subject id or name, including deleted subjects.' }))

const seconds = numberOrNull({ description: 'From the order to delete until its verification; null without deletions.' })
export const hour = closed(
  {
    from: time(),
    leasesCreated: whole(),
    deletions: whole(),
    meanDeletionSeconds: seconds,
    longestDeletionSeconds: seconds,
  },
  { description: 'One hour.' },
)

export const readRoutes = (app: Api, { context, closing }: Wiring): void => {
  const watch = createFeedWatch(context.store, (error) =>
    context.log.warn({ error: errorText(error) }, 'failed to poll the event feed; retrying'),
  )

  app.get(
    '/v1/instances',
    {
      schema: {
        operationId: 'listInstances',
        summary: 'List instances, newest first',
        tags,
        querystring: closed({ state: may(oneOf(instanceStates)), project, ...reportFilters, limit: limit() }),
        response: answers({
          200: answer('The instances visible to this token.', { instances: Type.Array(ref(Instance)), unknown: unknownCount() }),
        }),
      },
    },
    async (request) => {
      const instances = await listInstances(context, request.actor, { ...request.query, limit: request.query.limit ?? defaultLimit })
      return { instances, unknown: countUnknown(instances) }
    },
  )

  app.get(
    '/v1/instances/:id',
    {
      schema: {
        operationId: 'getInstance',
        summary: 'Read an instance, by id or ref',
        tags,
        params: closed({ id: text({ minLength: 1, description: 'An id or a ref.' }) }),
        querystring: nothing,
        response: answers({ 200: answer('The instance.', { instance: ref(Instance) }) }),
      },
    },
    async (request) => ({ instance: await getInstance(context, request.actor, request.params.id) }),
  )

  app.get(
    '/v1/findings',
    {
      schema: {
        operationId: 'listFindings',
        summary: 'List findings, last seen first',
        tags,
        querystring: closed({
          state: may(oneOf(['open', 'resolved', 'dismissed'], { description: '`dismissed`: the resolved ones whose cause remains.' })),
          disposition: may(described(oneOf([...dispositions]), 'Only the open findings with this disposition.')),
          ...findingFilters,
          ...reportFilters,
          project,
          forecast: may(flag({ description: 'Add the forecasts of orphans, from the records alone.' })),
          limit: limit(),
        }),
        response: answers({
          200: answer('Findings that are waiting or need manual review.', { findings: Type.Array(ref(Finding)), unknown: unknownCount() }),
        }),
      },
    },
    async (request) => {
      const { forecast, ...query } = request.query
      const findings = await listFindings(context, request.actor, { limit: defaultLimit, ...query })
      return {
        findings: forecast ? await withOrphanForecasts(context, request.actor, findings) : findings,
        unknown: countUnknown(findings),
      }
    },
  )

  app.get(
    '/v1/review',
    {
      schema: {
        operationId: 'getReview',
        summary: 'List what needs review, most expensive first',
        tags,
        querystring: nothing,
        response: answers({ 200: answer('The findings that `status.review` counts.', { groups: Type.Array(reviewGroup) }) }),
      },
    },
    async ({ actor }) => ({ groups: await readReviewGroups(context, actor) }),
  )

  app.get(
    '/v1/findings/:id',
    {
      schema: {
        operationId: 'getFinding',
        summary: 'Read a finding',
        tags,
        params: byId,
        querystring: nothing,
        response: answers({ 200: answer('The finding.', { finding: ref(Finding) }) }),
      },
    },
    async ({ actor, params }) => ({ finding: await getFinding(context, actor, params.id) }),
  )

  app.get(
    '/v1/activity',
    {
      schema: {
        operationId: 'getActivity',
        summary: 'Count leases and deletions by hour',
        tags,
        querystring: closed({ hours: may(whole({ minimum: 1, maximum: 168, default: 24 })), project }),
        response: answers({ 200: answer('Oldest first, up to the current hour.', { activity: Type.Array(hour) }) }),
      },
    },
    async ({ actor, query }) => ({ activity: await readActivity(context, actor, query.hours ?? 24, query.project) }),
  )

  app.get(
    '/v1/events',
    {
      schema: {
        operationId: 'listEvents',
        summary: 'Read the event feed, oldest first',
        description:
          'Continue with `after` set to `next`. With `waitSeconds`, the response is sent at the first event, or empty on timeout.',
        tags,
        querystring: closed({ after, before, limit: limit(), target, project, code, level, waitSeconds }),
        response: answers({
          200: answer('Events and the cursor for the next request.', { events: Type.Array(ref(Event)), next: whole() }),
        }),
      },
    },
    async (request, reply) => {
      const { after: from = '0', before: until, limit: most = defaultLimit, waitSeconds: wait = 0, ...filter } = request.query
      if (until !== undefined && request.query.after !== undefined)
        throw new LeaseholdError('bad_request', 'before: cannot be combined with after')
      const backwards = until === undefined ? {} : { before: until === 'newest' ? ('newest' as const) : Number(until) }
      const waiting = { waitMs: wait * 1000, signal: wait > 0 ? untilGone(reply, closing) : closing }
      return readFeed(context, watch, request.actor, {
        ...filter,
        ...waiting,
        ...backwards,
        after: from === 'newest' ? from : Number(from),
        limit: most,
      })
    },
  )
}
