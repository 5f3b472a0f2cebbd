/** Leases as their holders see them. */
import { postponeForRetention } from '../../engine/backstop/warnings.ts'
import type { FastifyReply, FastifyRequest } from 'fastify'
import { Type } from 'typebox'
import { engineWarnings } from '../../engine/leases/access.ts'
import {
  accessTo,
  addLabels,
  cancelCreate,
  createHeartbeat,
  createLease,
  extendLease,
  getLease,
  listLeaseFields,
  listLeases,
  putLease,
  releaseLease,
  settledLease,
  resolveForStop,
  type Created,
} from '../../engine/leases/index.ts'
import { accessIfStopped } from '../../engine/leases/stopped.ts'
import { inHaste } from '../../lib/turns.ts'
import { cappedFields } from '../../model/lease/clocks.ts'
import { withLeaseForecasts } from '../../engine/explain/list-forecasts.ts'
import { LeaseholdError } from '../../model/errors.ts'
import { isLeaseId } from '../../model/ids.ts'
import { isCleaningUp } from '../../model/removal/state.ts'
import type { LeaseAnswer, LeaseView } from '../../model/wire/index.ts'
import { preferredWaitMs, wantsNoWait } from '../prefer.ts'
import { answers, untilGone, type Api, type Wiring } from '../app.ts'
import {
  answer,
  closed,
  countUnknown,
  defaultLimit,
  flag,
  may,
  nothing,
  oneOf,
  ref,
  text,
  texts,
  unknownCount,
  withoutNulls,
} from '../schemas/kinds.ts'
import {
  accessAnswer,
  capped,
  cancelBody,
  createBody,
  heartbeatBody,
  Lease,
  leaseId,
  leaseKey,
  leaseQuery,
  putBody,
  releaseBody,
} from '../schemas/leases.ts'

const tags = ['leases']
/** A create returns 201 if the lease is active within this time, otherwise 202. */
const waitMs = 55_000
const stepMs = 1_000

const oneLease = (description: string) => answer(description, { lease: ref(Lease) })
const created = (description: string) =>
  answer(description, {
    lease: ref(Lease),
    leaseToken: text({ description: 'Can only read, renew and release this lease, and read its connection details.' }),
    reused: may(flag({ description: '`reuse` named this existing lease.' })),
    warnings: may(Type.Array(text())),
    capped: may(Type.Array(capped, { description: 'The warnings about caps, as data.' })),
    started: may(
      Type.Object(
        { outcome: Type.Enum(['restarted', 'resumed', 'repaired']), holdID: may(text()), warning: text() },
        { description: 'The warning that the reused box was started again, as data.' },
      ),
    ),
  })
const createAnswers = answers({
  200: created('The request repeats an earlier one, or reuses a lease; the lease is active.'),
  201: created('Created and active.'),
  202: created('Created and still provisioning: poll the lease.'),
})

/** Waits in steps, so that a closing server answers with the latest state. */
const settled = async (
  { context, closing }: Wiring,
  reply: FastifyReply,
  lease: LeaseView,
  ms: number,
  isSettled: (view: LeaseView) => boolean,
): Promise<LeaseView> => {
  if (ms === 0) return lease
  const [end, gone] = [performance.now() + ms, untilGone(reply, closing)]
  for (let known = lease; ;) {
    const left = end - performance.now()
    if (isSettled(known) || left <= 0 || gone.aborted) return known
    known = await settledLease(context, lease.id, Math.min(stepMs, left), isSettled)
  }
}

/** A create whose lease has ended meanwhile: the lease comes with the error. */
const refuseEnded = (lease: LeaseView, replayed: boolean): never => {
  if (lease.state === 'failed')
    throw new LeaseholdError('create_failed', `failed to create ${lease.id}: ${lease.failureError ?? 'no reason recorded'}`, {
      failureCode: lease.failureCode,
      lease,
    })
  if (replayed)
    throw new LeaseholdError(
      'lease_ended',
      `this request already created ${lease.id}, which is now ${lease.state}; send a new request to get another lease`,
      { lease },
    )
  throw new LeaseholdError('lease_state_changed', `${lease.id} was ${lease.state} before it was ready`, { lease })
}

export const leaseRoutes = (app: Api, wiring: Wiring): void => {
  const { context } = wiring
  const beat = createHeartbeat(context)

  const answerCreate = async (request: FastifyRequest, reply: FastifyReply, made: Created): Promise<LeaseAnswer> => {
    // A repeated request does not wait, because its sender polls.
    const lease =
      made.replayed || wantsNoWait(request.headers['prefer'])
        ? made.lease
        : await settled(wiring, reply, made.lease, waitMs, ({ state }) => state !== 'provisioning')
    if (lease.state !== 'active' && lease.state !== 'provisioning') refuseEnded(lease, made.replayed)
    reply.code(lease.state === 'provisioning' ? 202 : made.replayed || made.reused ? 200 : 201)
    const capped = cappedFields(request.body ?? {})
    const warnings = [...made.warnings, ...(made.reused ? [] : await engineWarnings(context, lease))]
    return {
      lease,
      leaseToken: made.leaseToken,
      ...(made.reused && { reused: true }),
      ...(warnings.length > 0 && { warnings }),
      ...(capped.length > 0 && { capped }),
      ...(made.started && { started: made.started }),
    }
  }

  app.post(
    '/v1/leases',
    {
      schema: {
        operationId: 'createLease',
        summary: 'Create a lease',
        description:
          'Waits up to 55 s for the box, or returns at once with `Prefer: respond-async`. A `create_failed` error includes failureCode and the lease.',
        tags,
        querystring: nothing,
        body: createBody,
        response: createAnswers,
      },
    },
    async (request, reply) => answerCreate(request, reply, await createLease(context, request.actor, withoutNulls(request.body))),
  )

  app.put(
    '/v1/leases/:id',
    {
      schema: {
        operationId: 'putLease',
        summary: 'Create a lease with a client-chosen id',
        description: 'Idempotent by id: the same request returns the same lease, and a different one fails with lease_id_conflict.',
        tags,
        params: leaseId,
        querystring: nothing,
        body: putBody,
        response: createAnswers,
      },
    },
    async (request, reply) => {
      const { id } = request.params
      if (!isLeaseId(id))
        throw new LeaseholdError('bad_request', `id: must be lh_ and 12 lower-case hex digits, not ${JSON.stringify(id.slice(0, 60))}`)
      return answerCreate(request, reply, await putLease(context, request.actor, id, withoutNulls(request.body)))
    },
  )

  app.get(
    '/v1/leases',
    {
      schema: {
        operationId: 'listLeases',
        summary: 'List leases, newest first',
        tags,
        querystring: leaseQuery,
        response: answers({
          200: answer('The leases visible to this token.', { leases: Type.Array(ref(Lease)), unknown: unknownCount() }),
        }),
      },
    },
    async (request) => {
      const { fields, forecast, limit = defaultLimit, ...filter } = request.query
      const input = { ...filter, limit }
      const leases = await (fields?.length
        ? listLeaseFields(context, request.actor, input, fields)
        : listLeases(context, request.actor, input))
      return { leases: forecast ? await withLeaseForecasts(context, request.actor, leases) : leases, unknown: countUnknown(leases) }
    },
  )

  app.get(
    '/v1/leases/:id',
    {
      config: { access: 'lease' },
      schema: {
        operationId: 'getLease',
        summary: 'Read a lease',
        tags,
        params: leaseKey,
        querystring: closed({
          for: may(Type.Enum(['stop'], { description: 'Resolves a slug as a release would, with its refusals and warnings.' })),
        }),
        response: answers({ 200: answer('The lease.', { lease: ref(Lease), warnings: may(Type.Array(text())) }) }),
      },
    },
    async ({ actor, params, query }) => {
      const { id, warnings } = query.for ? await resolveForStop(context, actor, params.id) : { id: params.id, warnings: [] }
      return { lease: await getLease(context, actor, id), ...(warnings.length > 0 && { warnings }) }
    },
  )

  app.post(
    '/v1/leases/:id/heartbeat',
    {
      config: { access: 'lease' },
      schema: {
        operationId: 'heartbeat',
        summary: 'Renew a lease (heartbeat)',
        description: 'Fails once the lease has expired: an ended lease cannot be renewed.',
        tags,
        params: leaseKey,
        querystring: nothing,
        body: heartbeatBody,
        response: answers({ 200: oneLease('The renewed lease.') }),
      },
    },
    async (request) => ({ lease: await inHaste(() => beat(request.actor, request.params.id, withoutNulls(request.body))) }),
  )

  app.post(
    '/v1/leases/:id/extend',
    {
      schema: {
        operationId: 'extendLease',
        summary: "Extend a lease's TTL",
        description:
          "Moves the box's backstop first, and also renews the lease. Safe to repeat only with `fromTtlSeconds`. A lease token cannot use it.",
        tags,
        params: leaseKey,
        querystring: nothing,
        body: closed({
          bySeconds: Type.Integer({ minimum: 1, maximum: 1e9 }),
          fromTtlSeconds: may(
            Type.Integer({ minimum: 1, description: 'Refuse with `cannot_extend` unless the lease still has this TTL.' }),
          ),
        }),
        response: answers({ 200: oneLease('The extended lease.') }),
      },
    },
    async ({ actor, params, body }) => ({ lease: await extendLease(context, actor, params.id, body.bySeconds, body.fromTtlSeconds) }),
  )

  app.post(
    '/v1/leases/:id/labels',
    {
      schema: {
        operationId: 'addLeaseLabels',
        summary: 'Add labels to a lease',
        description: 'Idempotent. Existing labels cannot change, and the box is not relabelled. A lease token cannot use it.',
        tags,
        params: leaseKey,
        querystring: nothing,
        body: closed({ labels: texts() }),
        response: answers({ 200: oneLease('The lease.') }),
      },
    },
    async ({ actor, params, body }) => ({ lease: await addLabels(context, actor, params.id, body.labels) }),
  )

  app.post(
    '/v1/leases/:id/release',
    {
      config: { access: 'lease' },
      schema: {
        operationId: 'releaseLease',
        summary: 'Release a lease',
        description:
          'Idempotent. Returns without waiting for the deletion, with the state of the removal in `cleanup`. With `Prefer: wait=SECONDS` it first waits, for up to 55 s, until the removal has finished, failed or is blocked.',
        tags,
        params: leaseKey,
        querystring: nothing,
        body: releaseBody,
        response: answers({ 200: answer('The released lease.', { lease: ref(Lease), warnings: may(Type.Array(text())) }) }),
      },
    },
    async (request, reply) => {
      const { id, warnings } = await resolveForStop(context, request.actor, request.params.id)
      const released = await releaseLease(context, request.actor, id, withoutNulls(request.body))
      const warning = await postponeForRetention(context, released)
      const ms = Math.min(waitMs, preferredWaitMs(request.headers['prefer']))
      const lease = await settled(wiring, reply, released, ms, ({ cleanup }) => !isCleaningUp(cleanup.state))
      if (warning !== null) warnings.push(warning)
      return { lease, ...(warnings.length > 0 && { warnings }) }
    },
  )

  app.post(
    '/v1/leases/:id/cancel-create',
    {
      schema: {
        operationId: 'cancelCreate',
        summary: 'Cancel a create request',
        description: 'Works before, during or after the create request. A create request that arrives later has no effect.',
        tags,
        params: leaseId,
        querystring: nothing,
        body: cancelBody,
        response: answers({
          200: answer('Permanently cancelled.', {
            canceledCreate: Type.Object({
              version: Type.Integer(),
              requestedLeaseID: text(),
              createAttemptID: text(),
              state: oneOf(['canceled']),
            }),
            lease: may(ref(Lease)),
          }),
        }),
      },
    },
    async (request) => cancelCreate(context, request.actor, request.params.id, request.body.createAttemptID),
  )

  app.get(
    '/v1/leases/:id/access',
    {
      config: { access: 'lease' },
      schema: {
        operationId: 'accessLease',
        summary: 'Read the connection details of the box',
        tags,
        params: leaseKey,
        querystring: closed({
          refresh: may(
            flag({
              description:
                "Asks the provider first, which updates the address and the lease's `accessWarning`. If the machine is gone, the lease fails.",
            }),
          ),
          renew: may(flag({ description: "Also replaces the box's access token, if it has one. Use it after a refused login." })),
          ifStopped: may(
            Type.Enum(['start', 'read'], {
              description:
                'For a stopped Docker or process box. `start` starts a container again; `read` gives access to its files until its deletion begins.',
            }),
          ),
        }),
        response: answers({
          200: accessAnswer,
        }),
      },
    },
    async ({ actor, params: { id }, query }) =>
      query.ifStopped ? accessIfStopped(context, actor, id, query.ifStopped) : accessTo(context, actor, id, query.refresh, query.renew),
  )
}
