/** A real `oidc-provider` on loopback. It issues JWTs with the claims of CI jobs, and signs people in through a form without a password. */
import { generateKeyPairSync, randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { createServer } from 'node:http'
import Provider from 'oidc-provider'
import { onTestFinished } from 'vitest'
import { readOidc } from '../../src/cli/serve/oidc.ts'

export const clientSecret = 'dummy-client-secret'

export const githubJob = {
  repository: 'acme/web',
  repository_id: '101',
  repository_owner: 'acme',
  repository_owner_id: '7',
  event_name: 'push',
  ref: 'refs/heads/main',
  run_id: '9001',
}
export const gitlabJob = { project_path: 'acme/api', project_id: '202', namespace_id: '8', pipeline_source: 'push', job_id: '55' }

const people = {
  ann: { email: 'Ann@example.com', email_verified: true, groups: ['staff', 'platform'] },
  namesake: { email: 'ann@example.com', email_verified: true, groups: [] },
  bob: { email: 'bob@example.org', email_verified: true, groups: [] },
  cat: { email: 'cat@example.com', email_verified: false, groups: [] },
}

export const newKey = (kid = randomUUID()) => ({
  ...generateKeyPairSync('rsa', { modulusLength: 2048 }).privateKey.export({ format: 'jwk' }),
  kid,
})
let sharedKey

/** The options of `createApi` for this value of the setting. */
export const oidcOptions = (setting, publicUrl) =>
  readOidc({ oidc: { value: JSON.stringify(setting), origin: 'test' }, publicUrl: { value: publicUrl } }, { SSO_SECRET: clientSecret })

const newProvider = (url, key, redirectUri, clientAuthMethod) =>
  new Provider(url, {
    jwks: { keys: [key] },
    cookies: { keys: ['dummy'] },
    clientAuthMethods: ['none', clientAuthMethod],
    clientDefaults: { token_endpoint_auth_method: clientAuthMethod },
    clients: [
      { client_id: 'ci', client_secret: clientSecret, grant_types: ['client_credentials'], response_types: [] },
      { client_id: 'leasehold', client_secret: clientSecret, redirect_uris: [redirectUri] },
      { client_id: 'public', token_endpoint_auth_method: 'none', redirect_uris: [redirectUri] },
    ],
    pkce: { required: () => true },
    claims: { email: ['email', 'email_verified'], groups: ['groups'] },
    ttl: { ClientCredentials: 300, AccessToken: 300, IdToken: 300, Interaction: 300, Session: 300, Grant: 300 },
    findAccount: (_, sub) => ({ accountId: sub, claims: () => ({ sub, ...people[sub] }) }),
    extraTokenClaims: (context) => JSON.parse(context.get('x-claims') || '{}'),
    features: {
      devInteractions: { enabled: false },
      clientCredentials: { enabled: true },
      resourceIndicators: { getResourceServerInfo: (_, audience) => ({ audience, scope: '', accessTokenFormat: 'jwt' }) },
    },
  })

const interact = async (provider, request, response) => {
  const accountId = new URL(request.url, provider.issuer).searchParams.get('user')
  if (accountId === null)
    return response.setHeader('content-type', 'text/html').end('<form><label>User <input name="user"></label><button>Continue</button>')
  if (accountId === '') return provider.interactionFinished(request, response, { error: 'access_denied' })
  const { params } = await provider.interactionDetails(request, response)
  const grant = new provider.Grant({ accountId, clientId: params.client_id })
  grant.addOIDCScope(params.scope)
  return provider.interactionFinished(request, response, { login: { accountId }, consent: { grantId: await grant.save() } })
}

/** Stops when the test ends. */
export const startIssuer = async ({ redirectUri = 'https://lh.example/', clientAuthMethod = 'client_secret_basic', path = '' } = {}) => {
  const server = createServer((request, response) => {
    issuer.requests.push(request.url)
    if (issuer.isDown(request.url)) return request.socket.destroy()
    if (request.url.startsWith('/interaction/')) return void interact(provider, request, response)
    void provider.callback()(Object.assign(request, { originalUrl: request.url, url: request.url.slice(path.length) }), response)
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => server.close().closeAllConnections())
  const url = `http://127.0.0.1:${server.address().port}${path}`
  let provider
  const issuer = {
    url,
    key: null,
    requests: [],
    isDown: (_path) => false,
    useKey(key) {
      issuer.key = key
      provider = newProvider(url, key, redirectUri, clientAuthMethod)
    },
    /** Valid for 5 minutes. */
    async jwt(claims, audience = 'https://lh.example') {
      const response = await fetch(`${url}/token`, {
        method: 'POST',
        headers: { authorization: `Basic ${btoa(`ci:${clientSecret}`)}`, 'x-claims': JSON.stringify(claims) },
        body: new URLSearchParams({ grant_type: 'client_credentials', resource: audience }),
      })
      if (!response.ok) throw new Error(await response.text())
      return (await response.json()).access_token
    },
    /** Follows the redirects as a browser would; an empty user cancels. @returns the query string of the redirect URI */
    async authorize(address, user) {
      const cookies = []
      for (let next = new URL(address); ;) {
        if (next.origin !== new URL(url).origin) return next.search
        if (next.pathname.startsWith('/interaction/')) next.searchParams.set('user', user)
        const response = await fetch(next, { redirect: 'manual', headers: { cookie: cookies.join('; ') } })
        if (!response.headers.has('location')) throw new Error(await response.text())
        cookies.unshift(...response.headers.getSetCookie().map((cookie) => cookie.split(';')[0]))
        next = new URL(response.headers.get('location'), next)
      }
    },
  }
  issuer.useKey((sharedKey ??= newKey()))
  return issuer
}
