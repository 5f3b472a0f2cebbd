/** The audit trail, the verification of its chain, and deletion receipts. */
import { Type } from 'typebox'
import { readAudit, verifyAudit } from '../../engine/admin/index.ts'
import { readReceipt } from '../../engine/receipt/index.ts'
import { answers, untilGone, type Api, type Wiring } from '../app.ts'
import { AuditRecord, auditQuery, AuditVerification, defaultVerifyLimit, Receipt, receiptKey, verifyQuery } from '../schemas/audit.ts'
import { answer, defaultLimit, nothing, ref } from '../schemas/kinds.ts'

const tags = ['audit']

export const auditRoutes = (app: Api, { context, closing }: Wiring): void => {
  app.get(
    '/v1/admin/audit',
    {
      schema: {
        operationId: 'listAudit',
        summary: 'List audit records, newest first',
        tags,
        querystring: auditQuery,
        response: answers({
          200: answer('Deletion intents, outcomes, verifications and operator actions.', { records: Type.Array(ref(AuditRecord)) }),
        }),
      },
    },
    async (request) => ({
      records: await readAudit(context, request.actor, { ...request.query, limit: request.query.limit ?? defaultLimit }),
    }),
  )

  app.get(
    '/v1/admin/audit/verify',
    {
      schema: {
        operationId: 'verifyAudit',
        summary: 'Verify the audit hash chain',
        description:
          'Recomputes the hashes of up to `limit` records. Unless `complete` is true, continue with `from` set to `to`. A broken chain is not an HTTP error: check `ok`.',
        tags,
        querystring: verifyQuery,
        response: answers({ 200: answer('The verification result.', { verification: ref(AuditVerification) }) }),
      },
    },
    async (request, reply) => ({
      verification: await verifyAudit(
        context,
        request.actor,
        { ...request.query, limit: request.query.limit ?? defaultVerifyLimit },
        untilGone(reply, closing),
      ),
    }),
  )

  app.get(
    '/v1/receipts/:key',
    {
      schema: {
        operationId: 'getReceipt',
        summary: 'Read the audit trail of a deletion',
        tags,
        params: receiptKey,
        querystring: nothing,
        response: answers({ 200: answer('The receipt.', { receipt: ref(Receipt) }) }),
      },
    },
    async (request) => ({ receipt: await readReceipt(context, request.actor, request.params.key) }),
  )
}
