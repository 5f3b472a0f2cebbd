/** Serves the fake on loopback, with faults, a sign-in service and each VM's metadata service. */
import { execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { createServer } from 'node:http'
import { createServer as createTlsServer } from 'node:https'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { fakeArm, refusal, subscription } from './fake.ts'

export const accessToken = 'dummy-access-token'
export const clientSecret = 'dummy-client-secret'
/** Of a principal with the role Reader. */
export const readerToken = 'dummy-reader-token'
export const dummyToken = async () => ({ token: accessToken, expiresOnTimestamp: Date.now() + 3_600_000 })

const issued = { status: 200, body: { token_type: 'Bearer', access_token: accessToken, expires_in: 3600, expires_on: '4000000000' } }

const signIn = (url, form, secrets) => {
  if (url.pathname.endsWith('/openid-configuration')) {
    const base = `${url.origin}/tenant/oauth2/v2.0`
    return {
      status: 200,
      body: { issuer: base, token_endpoint: `${base}/token`, authorization_endpoint: `${base}/authorize`, jwks_uri: base },
    }
  }
  const wrong = { error: 'invalid_client', error_description: 'AADSTS7000215: Invalid client secret provided.' }
  const given = new URLSearchParams(form)
  const token = given.get('client_assertion') ? accessToken : secrets.get(given.get('client_secret'))
  return token ? { status: 200, body: { ...issued.body, access_token: token } } : { status: 401, body: wrong }
}

/** `/metadata/...` is the metadata service of `azure.guestVm`. */
const metadata = (vm, url, headers) => {
  if (headers.metadata !== 'true' || !vm) return { status: 400 }
  if (url.pathname.endsWith('/token'))
    return vm.identity?.userAssignedIdentities[url.searchParams.get('msi_res_id')] ? issued : { status: 400 }
  if (url.pathname.endsWith('/resourceId')) return { status: 200, body: vm.id }
  return { status: 200, body: Object.entries(vm.tags).map(([name, value]) => ({ name, value })) }
}

const listen = async (server) => (await once(server.listen(0, '127.0.0.1'), 'listening'), server.address().port)

/** @param tls also serve HTTPS, which the sign-in library and the management SDKs require */
export const startAzure = async ({ tls = false } = {}) => {
  const fake = fakeArm()
  const faults = new Set()
  const calls = []
  const handle = async (request, response) => {
    const url = new URL(request.url, `${request.socket.encrypted ? 'https' : 'http'}://${request.headers.host}`)
    const { method, headers } = request
    const sent = await text(request).catch(() => '')
    const respond = async () => {
      if (url.pathname.startsWith('/tenant/')) return signIn(url, sent, azure.secrets)
      if (url.pathname === '/managed-identity') return headers['x-identity-header'] === 'dummy' ? issued : { status: 401 }
      if (url.pathname.startsWith('/metadata/')) return metadata(azure.guestVm, url, headers)
      const isReader = headers.authorization === `Bearer ${readerToken}`
      if (isReader && method !== 'GET') return refusal(403, 'AuthorizationFailed')
      if (!isReader && headers.authorization !== `Bearer ${accessToken}`)
        return refusal(401, 'InvalidAuthenticationToken', 'The token is not valid.')
      const parsed = () => (sent ? JSON.parse(sent) : undefined)
      const call = {
        method,
        path: url.pathname,
        line: `${method} ${url.pathname}`,
        version: url.searchParams.get('api-version'),
        body: parsed(),
      }
      calls.push(call)
      const forward = () => fake.answer(method, url, parsed(), headers)
      for (const fault of faults) {
        const faulty = await fault(call, forward)
        if (faulty) return faulty
      }
      return forward()
    }
    const answer = await respond()
    if (answer === 'drop') return void response.destroy()
    const isText = typeof answer.body === 'string'
    response.writeHead(answer.status, { 'content-type': isText ? 'text/plain' : 'application/json', ...answer.headers })
    response.end(isText ? answer.body : JSON.stringify(answer.body))
  }
  const listener = (request, response) => void handle(request, response)
  const servers = [createServer(listener)]
  const folder = mkdtempSync(join(tmpdir(), 'lh-azure-'))
  const [key, cert] = [join(folder, 'key'), join(folder, 'cert')]
  if (tls) {
    const names = ['-subj', '/CN=test', '-addext', 'subjectAltName=IP:127.0.0.1,DNS:cloud.test']
    execFileSync('openssl', ['req', '-x509', '-newkey', 'ed25519', '-nodes', '-keyout', key, '-out', cert, ...names], { stdio: 'ignore' })
    servers.push(createTlsServer({ key: readFileSync(key), cert: readFileSync(cert) }, listener))
  }
  const [port, tlsPort] = await Promise.all(servers.map(listen))
  const [url, tlsUrl] = [`http://127.0.0.1:${port}`, `https://127.0.0.1:${tlsPort}`]
  /** @param fault returns an answer, `drop` to close the connection, or nothing to let the request through. @returns its undo */
  const inject = (fault) => (faults.add(fault), () => void faults.delete(fault))
  const azure = {
    fake,
    calls,
    port,
    url,
    tlsUrl,
    cert,
    guestVm: undefined,
    /** The access token that each client secret gets. */
    secrets: new Map([[clientSecret, accessToken]]),
    useNewAccount: () => fake.useNewAccount(),
    peakMachines: () => fake.peakMachines,
    settings: { endpoint: url, metadataUrl: url, visibilitySeconds: 0, pollMilliseconds: 8 },
    /** For a child process: a service principal of the loopback authority. */
    env: {
      AZURE_TENANT_ID: 'tenant',
      AZURE_CLIENT_ID: 'client',
      AZURE_CLIENT_SECRET: clientSecret,
      AZURE_SUBSCRIPTION_ID: subscription,
      AZURE_AUTHORITY_HOST: tlsUrl,
      AZURE_POD_IDENTITY_AUTHORITY_HOST: url,
      NODE_EXTRA_CA_CERTS: cert,
      NO_PROXY: '127.0.0.1',
    },
    inject,
    /** Refuses the requests whose method and path match. */
    refuse: (pattern, ...error) => inject(({ line }) => pattern.test(line) && refusal(...error)),
    /** The names of all VMs, NICs, public IPs and disks. */
    leftovers: () =>
      [...fake.resources.values()]
        .flatMap(({ type, name }) => (/virtualNetworks|SecurityGroups/.test(type) ? [] : [String(name)]))
        .toSorted(),
    deletes: () => calls.filter(({ method }) => method === 'DELETE').map(({ path }) => path.split('/').at(-1)),
    stop: async () => {
      for (const server of servers) server.close().closeAllConnections()
      rmSync(folder, { recursive: true })
    },
  }
  return azure
}

/** The members of a VM's group, in deletion order. */
export const groupOf = (name) => ['', '-nic', '-pip', '-osdisk'].map((suffix) => name + suffix)
