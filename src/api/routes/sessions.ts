/** Browser sign-in. A session is a bearer secret and never a cookie, which a browser would also send to other ports of this host. */
import { createSignInLink, endSession, startSession } from '../../engine/admin/access/sessions.ts'
import { roles } from '../../model/wire/index.ts'
import { answers, type Api, type Wiring } from '../app.ts'
import { tokenIn } from '../authenticate.ts'
import { answer, closed, flag, may, nothing, oneOf, text, textOrNull, time } from '../schemas/kinds.ts'

const common = { tags: ['sessions'], querystring: nothing }
export const session = closed({
  name: text(),
  role: oneOf(roles, { description: 'A reader can change nothing.' }),
  project: textOrNull(),
  owner: may(text({ description: "The owner of the caller's leases, if that is not `name`, as after single sign-on." })),
})

export const sessionRoutes = (app: Api, { context, forgetTokens, publicUrl, refuseSignIn }: Wiring): void => {
  app.post(
    '/v1/sign-in-links',
    {
      config: { access: 'reader' },
      schema: {
        ...common,
        operationId: 'createSignInLink',
        summary: 'Create a one-time link that signs a browser in',
        body: closed({ readOnly: may(flag({ description: "Grant the role reader instead of the token's." })) }),
        response: answers({
          201: answer('Append `fragment` to the address of the dashboard. It works once, within 60 s.', {
            fragment: text(),
            publicUrl: textOrNull({ description: 'The address of the dashboard, if one is configured.' }),
            expiresAt: time(),
          }),
        }),
      },
    },
    async ({ headers, body }, reply) => {
      const { secret, expiresAt } = await createSignInLink(context, tokenIn(headers.authorization), body.readOnly === true)
      reply.code(201)
      return { fragment: `#/sign-in?code=${secret}`, publicUrl, expiresAt }
    },
  )

  app.post(
    '/v1/session',
    {
      config: { access: 'sign-in' },
      schema: {
        ...common,
        operationId: 'startSession',
        summary: 'Exchange the code of a sign-in link, or a token, for a session',
        security: [],
        body: closed({ secret: text({ minLength: 1, maxLength: 200 }) }),
        response: answers({ 201: answer('Send `secret` as a bearer token. It lasts 12 hours.', { secret: text(), expiresAt: time() }) }),
      },
    },
    async (request, reply) => {
      const issued = await startSession(context, request.body.secret).catch((error: unknown) => {
        throw refuseSignIn(request, error)
      })
      reply.code(201)
      return issued
    },
  )

  app.get(
    '/v1/session',
    {
      schema: {
        ...common,
        operationId: 'getSession',
        summary: 'Read the name, role and project of the caller',
        response: answers({ 200: answer('The caller.', { session }) }),
      },
    },
    async ({ actor: { name, role, project, owner } }) => ({ session: { name, role, project, ...(owner ? { owner } : {}) } }),
  )

  app.delete(
    '/v1/session',
    {
      config: { access: 'reader' },
      schema: {
        ...common,
        operationId: 'endSession',
        summary: 'Sign this browser out',
        response: answers({ 200: answer('The session has ended. An API token is not affected.', {}) }),
      },
    },
    async ({ headers }) => {
      await endSession(context, tokenIn(headers.authorization))
      forgetTokens()
      return {}
    },
  )
}
