/** The push webhook of git hosts. It triggers a fetch of the configured repositories; its payload is ignored. */
import { Type } from 'typebox'
import { LeaseholdError } from '../../model/errors.ts'
import { answers, type Api, type Wiring } from '../app.ts'
import { answer, nothing } from '../schemas/kinds.ts'
import { isAuthentic } from '../webhook-signature.ts'

/** GitHub and GitLab send at most 25 MB. */
const largestPayload = 25 * 1024 * 1024

async function* limited(body: AsyncIterable<Buffer>): AsyncIterable<Buffer> {
  let size = 0
  for await (const chunk of body) {
    size += chunk.length
    if (size > largestPayload) throw new LeaseholdError('bad_request', 'the webhook payload is larger than 25 MiB')
    yield chunk
  }
}

export const webhookRoute = (app: Api, { prune }: Wiring): void =>
  void app.register(async (scope) => {
    // The signature covers the raw bytes, whatever their content type.
    scope.removeAllContentTypeParsers()
    scope.addContentTypeParser('*', (_request, _payload, done) => done(null))
    scope.post(
      '/v1/prune/webhook',
      {
        config: { access: 'public' },
        schema: {
          operationId: 'pushWebhook',
          summary: 'Fetch the app set and all applications now',
          description:
            'For GitHub, GitLab and Gitea. Needs X-Hub-Signature-256, X-Gitea-Signature, X-Gitlab-Token or webhook-signature instead of a token.',
          tags: ['applications'],
          security: [],
          querystring: nothing,
          response: answers({ 202: answer('The fetch was scheduled.', { accepted: Type.Boolean() }) }),
        },
      },
      async ({ headers, raw }, reply) => {
        if (prune?.webhookSecret == null)
          throw new LeaseholdError('not_found', 'the webhook is off: start the coordinator with an app set and --webhook-secret-file')
        if (!(await isAuthentic(prune.webhookSecret, headers, limited(raw.iterator({ destroyOnReturn: false })))))
          throw new LeaseholdError('unauthorized', 'the webhook signature is missing or wrong: check the secret on the git host')
        await prune.service.pushed()
        return reply.code(202).send({ accepted: true })
      },
    )
  })
