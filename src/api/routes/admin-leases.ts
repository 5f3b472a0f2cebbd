/** Leases as administrators see them. */
import { Type } from 'typebox'
import { adminDelete, adminRelease, auditLeases } from '../../engine/admin/index.ts'
import { requireAdmin } from '../../engine/actor.ts'
import { listLeases } from '../../engine/leases/index.ts'
import { answers, untilGone, type Api, type Wiring } from '../app.ts'
import { answer, countUnknown, defaultLimit, nothing, ref, unknownCount, withoutNulls } from '../schemas/kinds.ts'
import { adminReleaseBody, debtQuery, Lease, leaseKey, leaseQuery } from '../schemas/leases.ts'
import { Audit } from '../schemas/views.ts'

const tags = ['admin']
const waitMs = 55_000
const oneLease = (description: string) => answer(description, { lease: ref(Lease) })

export const adminLeaseRoutes = (app: Api, { context, closing }: Wiring): void => {
  app.get(
    '/v1/admin/leases',
    {
      schema: {
        operationId: 'adminListLeases',
        summary: 'List the leases of every owner',
        tags,
        querystring: leaseQuery,
        response: answers({ 200: answer('Newest first.', { leases: Type.Array(ref(Lease)), unknown: unknownCount() }) }),
      },
    },
    async (request) => {
      requireAdmin(request.actor)
      const leases = await listLeases(context, request.actor, { ...request.query, limit: request.query.limit ?? defaultLimit })
      return { leases, unknown: countUnknown(leases) }
    },
  )

  app.get(
    '/v1/admin/lease-audit',
    {
      schema: {
        operationId: 'auditLeases',
        summary: 'List leases with pending cleanup and their provider status',
        description:
          'Without `state`, lists leases that still have a resource to delete, live ones first. A failed provider read gives `cloudStatus: error`.',
        tags,
        querystring: debtQuery,
        response: answers({ 200: answer('One row per lease.', { audits: Type.Array(ref(Audit)) }) }),
      },
    },
    async (request) => ({
      audits: await auditLeases(context, request.actor, { ...request.query, limit: request.query.limit ?? defaultLimit }),
    }),
  )

  app.post(
    '/v1/admin/leases/:id/release',
    {
      schema: {
        operationId: 'adminReleaseLease',
        summary: 'Release a lease of any owner',
        tags,
        params: leaseKey,
        querystring: nothing,
        body: adminReleaseBody,
        response: answers({ 200: oneLease('The released lease.') }),
      },
    },
    async (request) => ({ lease: await adminRelease(context, request.actor, request.params.id, withoutNulls(request.body).delete) }),
  )

  app.post(
    '/v1/admin/leases/:id/delete',
    {
      schema: {
        operationId: 'adminDeleteLease',
        summary: 'Release a lease of any owner and wait up to 55 s for its box to be deleted',
        tags,
        params: leaseKey,
        querystring: nothing,
        body: nothing,
        response: answers({
          200: oneLease('Deletion of the box was verified.'),
          202: oneLease('The removal is still in progress: see `cleanup`.'),
        }),
      },
    },
    async (request, reply) => {
      const lease = await adminDelete(context, request.actor, request.params.id, waitMs, untilGone(reply, closing))
      reply.code(lease.cleanup.state === 'gone' ? 200 : 202)
      return { lease }
    },
  )
}
