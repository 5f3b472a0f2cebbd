/** Serves the fake Compute Engine on loopback, with a token endpoint, permissions, faults and one machine's metadata. */
import { execFile } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { promisify } from 'node:util'
import { forRelease, serviceOr } from '../services/skip.ts'
import { fakeCompute, project, refusal } from './compute.ts'

export const guardAccount = `guard@${project}.iam.gserviceaccount.com`
export const machineToken = 'dummy-machine-token'
const gcloudProgram = join(import.meta.dirname, '../../../.tmp/gcp/bin/gcloud')

export const withGcloud = forRelease(serviceOr('gcloud', existsSync(gcloudProgram), 'npm run test:release'))

/** The permissions that Google's reference lists for a request. */
const permissionsOf = ({ method, path, body }) => {
  const [, , area, ...parts] = path.split('/')
  if (area === 'aggregated') return [`${parts[0]}.list`]
  if (area === 'regions') return [`${parts[1] ?? area}.get`]
  const [collection, key, verb] = area === 'zones' ? parts.slice(1) : parts
  if (collection === undefined) return ['zones.list']
  if (collection === 'images') return []
  if (collection === 'operations') return [area === 'zones' ? 'zoneOperations.get' : 'globalOperations.get']
  if (key !== undefined) return [`${collection}.${verb ?? method.toLowerCase()}`]
  if (collection === 'firewalls') return ['firewalls.create', 'networks.updatePolicy']
  return [
    ...['create', 'setLabels', 'setMetadata', 'setTags'].map((name) => `instances.${name}`),
    ...(body.serviceAccounts?.length > 0 ? ['instances.setServiceAccount'] : []),
    ...(body.networkInterfaces[0].accessConfigs?.length > 0 ? ['subnetworks.useExternalIp'] : []),
    'disks.create',
    'disks.setLabels',
    'subnetworks.use',
  ]
}

export const startGcp = async () => {
  const folder = mkdtempSync(join(tmpdir(), 'lh-gcp-'))
  const server = createServer(
    (request, response) =>
      void text(request).then(
        (body) => serve(request, body, response),
        () => {},
      ),
  )
  server.keepAliveTimeout = 0
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const { port } = server.address()
  const url = `http://127.0.0.1:${port}`
  const compute = fakeCompute(url)
  const faults = new Set()

  // Application default credentials of the one kind that lets a test choose the token endpoint.
  const credentials = { type: 'external_account', audience: 'test', subject_token_type: 'urn:ietf:params:oauth:token-type:jwt' }
  const source = { token_url: `${url}/token`, credential_source: { file: join(folder, 'subject') } }
  writeFileSync(join(folder, 'subject'), 'dummy-subject')
  writeFileSync(join(folder, 'credentials.json'), JSON.stringify({ ...credentials, ...source }))
  const env = {
    GOOGLE_APPLICATION_CREDENTIALS: join(folder, 'credentials.json'),
    GOOGLE_CLOUD_PROJECT: project,
    METADATA_SERVER_DETECTION: 'none',
    NO_PROXY: '127.0.0.1',
    CLOUDSDK_API_ENDPOINT_OVERRIDES_COMPUTE: `${url}/compute/v1/`,
    CLOUDSDK_API_ENDPOINT_OVERRIDES_CLOUDRESOURCEMANAGER: url,
    CLOUDSDK_API_ENDPOINT_OVERRIDES_IAM: url,
  }

  const gcp = Object.assign(compute, {
    url,
    port,
    env,
    settings: { endpoint: url, guestEndpoint: url, metadataUrl: url, visibilitySeconds: 0 },
    calls: [] as { method: string; path: string; query: URLSearchParams; body: unknown; token?: string; answer?: object }[],
    /** What the caller may do; null allows everything. */
    permissions: null,
    /** The instance that the metadata server describes. */
    machine: undefined,
    /** Awaited between the creation of an instance and the answer. */
    onInsert: async (_instance) => {},
    /** `fault` may return an answer to send instead, or 'lose-answer'. @returns a function that removes it */
    inject: (fault) => (faults.add(fault), () => void faults.delete(fault)),
    /** Runs `gcloud compute` against this server and parses its output. */
    async gcloud(...words) {
      const settings = {
        CONFIG: join(folder, 'gcloud'),
        CORE_CHECK_GCE_METADATA: 'false',
        AUTH_ACCESS_TOKEN: 'dummy-token',
        CORE_PROJECT: project,
        CORE_DISABLE_USAGE_REPORTING: 'true',
        COMPONENT_MANAGER_DISABLE_UPDATE_CHECK: 'true',
        API_ENDPOINT_OVERRIDES_COMPUTE: `${url}/compute/v1/`,
      }
      const own = Object.fromEntries(Object.entries(settings).map(([key, value]) => [`CLOUDSDK_${key}`, value]))
      const options = { env: { PATH: `${join(gcloudProgram, '..')}:${process.env.PATH}`, HOME: folder, ...own }, maxBuffer: 1 << 26 }
      const { stdout } = await promisify(execFile)(gcloudProgram, ['--quiet', '--format=json', 'compute', ...words], options)
      return JSON.parse(stdout || 'null')
    },
    async stop() {
      server.closeAllConnections()
      await once(server.close(), 'close')
      rmSync(folder, { recursive: true, force: true })
    },
  })

  const metadata = ({ method, headers }, path, body) => {
    // Guests poll even in tests that have chosen no machine.
    if (gcp.machine === undefined) return undefined
    const { id, serviceAccounts = [], metadata: own } = gcp.machine
    const attribute = (key) => own.items?.find((item) => item.key === key)?.value
    if (headers['metadata-flavor'] !== 'Google') return undefined
    if (path === 'id') return id
    if (path === 'service-accounts/default/token') return serviceAccounts[0] && JSON.stringify({ access_token: machineToken })
    if (method !== 'PUT') return attribute(path.replace('attributes/', ''))
    return attribute('enable-guest-attributes') && compute.reports.set(id, body) && ''
  }

  const answerTo = (call) => {
    const may = (permission) => call.token === machineToken || (gcp.permissions?.includes(permission) ?? true)
    if (!['dummy-token', machineToken].includes(call.token)) return refusal(401, 'authError', 'Invalid Credentials')
    if (call.path.endsWith(':testIamPermissions')) return { status: 200, body: { permissions: call.body.permissions.filter(may) } }
    if (call.path.endsWith(':getEffectiveOrgPolicy')) {
      const enforced = compute.constraints.has(call.body.constraint.split('.')[1])
      const policy = call.body.constraint.endsWith('Access')
        ? { listPolicy: { allValues: enforced ? 'DENY' : 'ALLOW' } }
        : { booleanPolicy: enforced ? { enforced } : {} }
      return may('orgpolicy.policy.get') ? { status: 200, body: policy } : refusal(403, 'forbidden', 'The caller does not have permission')
    }
    const missing = permissionsOf(call).find((name) => !may(`compute.${name}`))
    return missing ? refusal(403, 'forbidden', `Required 'compute.${missing}' permission for '${call.path}'`) : compute.answer(call)
  }

  const serve = async (request, raw, response) => {
    const { pathname, searchParams: query } = new URL(request.url, url)
    const send = ({ status, body, headers }) =>
      response
        .writeHead(status, { 'content-type': 'application/json', ...headers })
        .end(typeof body === 'string' ? body : JSON.stringify(body))
    if (pathname === '/token') return send({ status: 200, body: { access_token: 'dummy-token', token_type: 'Bearer', expires_in: 3600 } })
    if (pathname.startsWith('/computeMetadata/v1/instance/')) {
      const value = metadata(request, pathname.replace('/computeMetadata/v1/instance/', ''), raw)
      return send({ status: value === undefined ? 404 : 200, body: value ?? '' })
    }
    const path = pathname.replace(/^(\/compute)?\/v1\//, '')
    const token = request.headers.authorization?.replace('Bearer ', '')
    const call = { method: request.method, path, query, body: raw ? JSON.parse(raw) : undefined, token }
    gcp.calls.push(call)
    const fault = [...faults].map((one) => one(call)).find(Boolean)
    if (fault?.status) return send(fault)
    const before = compute.created
    const answer = answerTo(call)
    if (compute.created > before) await gcp.onInsert(compute.instances.get(answer.body.targetId))
    call.answer = answer
    return fault === 'lose-answer' ? response.destroy() : send(answer)
  }
  return gcp
}

export const isInsert = ({ method, path }) => method === 'POST' && path.endsWith('/instances')
export const userDataOf = ({ metadata }) => metadata.items.find(({ key }) => key === 'user-data').value
