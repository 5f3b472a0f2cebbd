/** Dashboard sign-in with OIDC. The provider redirects to the dashboard's own page, which posts the result here. */
import { Type } from 'typebox'
import { approveLogin, oidcSession } from '../../engine/admin/access/sessions.ts'
import { LeaseholdError } from '../../model/errors.ts'
import { answers, type Api, type Wiring } from '../app.ts'
import { tokenIn } from '../authenticate.ts'
import type { SignInFlow } from '../oidc/people.ts'
import { answer, closed, flag, nothing, text, textOrNull, time } from '../schemas/kinds.ts'

const config = { access: 'sign-in' as const }
const common = { tags: ['sessions'], querystring: nothing, security: [] }
const issuer = text({ minLength: 1, maxLength: 30, description: 'The name of an issuer.' })
const login = closed({
  hash: text({ pattern: '^[0-9a-f]{64}$', description: 'The SHA-256 of the secret that `leasehold login` has made.' }),
})

export const oidcRoutes = (app: Api, { context, oidc, publicUrl, refuseSignIn }: Wiring): void => {
  const flowOf = (name: string): SignInFlow => {
    const flow = oidc?.flows.get(name)
    if (!flow) throw new LeaseholdError('not_found', `no OIDC issuer "${name}" is configured for the dashboard; reload the page`)
    return flow
  }

  app.get(
    '/v1/oidc/issuers',
    {
      config,
      schema: {
        ...common,
        operationId: 'listOidcIssuers',
        summary: 'List the OIDC issuers that sign people in',
        response: answers({ 200: answer('In the configured order.', { issuers: Type.Array(closed({ name: text(), label: text() })) }) }),
      },
    },
    async () => ({ issuers: [...(oidc?.flows.values() ?? [])].map(({ issuer: { name, label } }) => ({ name, label })) }),
  )

  app.post(
    '/v1/oidc/start',
    {
      config,
      schema: {
        ...common,
        operationId: 'startOidcSignIn',
        summary: 'Start a sign-in with OIDC',
        body: closed({ issuer }),
        response: answers({ 200: answer('Keep `flow` secret, and send the browser to `url`.', { url: text(), flow: text() }) }),
      },
    },
    async ({ body, headers: { origin } }) => {
      const flow = flowOf(body.issuer)
      const { redirectUri, label } = flow.issuer
      // The browser can read the flow secret only at the origin that stored it.
      if (origin !== undefined && origin !== new URL(redirectUri).origin)
        throw new LeaseholdError('bad_request', `to sign in with ${label}, open the dashboard at ${redirectUri}`)
      return flow.start()
    },
  )

  app.post(
    '/v1/oidc/session',
    {
      config,
      schema: {
        ...common,
        operationId: 'finishOidcSignIn',
        summary: "Exchange the OIDC provider's response for a session",
        body: closed({
          issuer,
          flow: text({ minLength: 1, maxLength: 200 }),
          query: text({ maxLength: 16_000, description: 'The query string with which the provider redirected the browser.' }),
        }),
        response: answers({ 201: answer('Send `secret` as a bearer token. It lasts 12 hours.', { secret: text(), expiresAt: time() }) }),
      },
    },
    async (request, reply) => {
      const { body } = request
      const issued = await flowOf(body.issuer)
        .finish(body.flow, body.query)
        .catch((error: unknown) => {
          throw refuseSignIn(request, error)
        })
      reply.code(201)
      return issued
    },
  )

  app.get(
    '/v1/logins/:hash',
    {
      config,
      schema: {
        ...common,
        operationId: 'getLogin',
        summary: 'Poll the sign-in of a terminal',
        params: login,
        response: answers({ 200: answer('Once approved, the secret is a bearer token.', { approved: flag(), publicUrl: textOrNull() }) }),
      },
    },
    async ({ params }) => ({
      approved: (await context.store.read((session) => oidcSession(session, params.hash))) !== undefined,
      publicUrl,
    }),
  )

  app.post(
    '/v1/logins/:hash',
    {
      config: { access: 'reader' },
      schema: {
        tags: common.tags,
        querystring: nothing,
        operationId: 'approveLogin',
        summary: "Approve the sign-in of a terminal with the caller's OIDC session",
        params: login,
        body: nothing,
        response: answers({ 200: answer('The terminal is signed in until it signs out or this session would expire.', {}) }),
      },
    },
    async ({ headers, params }) => {
      await approveLogin(context, tokenIn(headers.authorization), params.hash)
      return {}
    },
  )
}
