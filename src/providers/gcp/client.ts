/** Sends REST requests to Google with application default credentials. Only reads and requests with a rejected token are retried. */
import type { GoogleAuth } from 'google-auth-library'
import { setTimeout as sleep } from 'node:timers/promises'
import { withDeadline } from '../../lib/deadline.ts'
import { errorText } from '../../lib/redact.ts'
import type { OperationClass } from '../../model/budget.ts'
import type { ScopeId } from '../../model/ids.ts'
import { CloudError, hasCode } from '../cloud/errors.ts'
import { connectionProblem, directAgent, outboundAgent, outboundFetch } from '../cloud/outbound.ts'
import { createReadRetry, retryRejectedToken } from '../cloud/retry.ts'
import { lazySdk } from '../cloud/sdk.ts'
import { isOutage, signInOutage } from '../cloud/sign-in.ts'
import type { CallContext } from '../contract.ts'
import { regionOf, regionsOf, type GcpConfig } from './config.ts'
import { gcpError, signInAdvice } from './errors.ts'

const loadSdk = lazySdk('Google Cloud', ['google-auth-library'], async () => {
  const sdk = await import('google-auth-library')
  // The library asks the metadata server through this shared client, which would otherwise send the token through the proxy.
  sdk.gaxios.instance.defaults.agent = ({ protocol }) => (protocol === 'http:' ? directAgent : outboundAgent)(protocol)
  return sdk
})

export interface Request {
  /** The permission that the request needs. */
  permission: string
  method?: 'POST' | 'PATCH' | 'DELETE'
  /** The part after `v1/`. */
  path: string
  query?: Record<string, string | undefined>
  body?: object
  /** Default: Compute Engine. */
  service?: 'cloudresourcemanager' | 'iam' | 'cloudbilling'
}

export interface Operation {
  name: string
  status: string
  targetId?: string
  httpErrorStatusCode?: number
  error?: { errors?: { code?: string; message?: string }[] }
}

export interface Gcp {
  config: GcpConfig
  /** `projects/ID` */
  root: string
  scope: ScopeId
  /** @throws CloudError */
  send<T>(request: Request, context: CallContext): Promise<T>
  /** The project that the environment or the credentials name. */
  defaultProject(): Promise<string>
}

interface Answer {
  kind?: string
  error?: { message?: string; status?: string; errors?: { reason?: string }[] }
}

const classOf = ({ method, permission }: Request): OperationClass =>
  method === 'DELETE' ? 'delete' : permission.endsWith('.create') ? 'create' : 'read'

const isRead = ({ method, path }: Request): boolean => method === undefined || /\/wait$|:(?:get|test)\w+$/.test(path)

/** Honours the variables that redirect `gcloud`. */
const originOf = (service: string): string =>
  new URL(process.env[`CLOUDSDK_API_ENDPOINT_OVERRIDES_${service.toUpperCase()}`] || `https://${service}.googleapis.com`).origin

const answerOf = async (response: Response, { permission, service }: Request): Promise<Answer> => {
  const body = (await response.json().catch(() => null)) as Answer | null
  // Every answer of Compute Engine names its kind. Anything else may be a proxy's page, which proves nothing whatever its status.
  if (response.ok && body && (service !== undefined || body.kind?.startsWith('compute#'))) return body
  if (response.ok || typeof body?.error?.message !== 'string') {
    const message = `${permission} got HTTP ${response.status} with a body that is not from Google. Check the endpoint and any proxy`
    throw new CloudError('failed', 'InvalidResponse', message, permission)
  }
  const { message, errors, status = 'unknown' } = body.error
  const retryAfterMs = 1000 * Number(response.headers.get('retry-after')) || null
  throw gcpError(response.status, errors?.[0]?.reason ?? status, message, permission, retryAfterMs)
}

export const connect = (config: GcpConfig): Gcp => {
  const project = config.project ?? (process.env['GOOGLE_CLOUD_PROJECT'] || process.env['CLOUDSDK_CORE_PROJECT'])
  // Dropped after a failure, so that new credentials take effect without a restart.
  let auth: GoogleAuth | undefined
  const signIn = async (): Promise<{ auth: GoogleAuth; headers: Headers }> => {
    const sdk = await loadSdk()
    const current = (auth ??= new sdk.GoogleAuth({
      scopes: 'https://www.googleapis.com/auth/cloud-platform',
      clientOptions: { transporterOptions: { agent: ({ protocol }) => outboundAgent(protocol) } },
      ...(project ? { projectId: project } : {}),
      ...(config.credentialsFile === null ? {} : { keyFilename: config.credentialsFile }),
    }))
    try {
      return { auth: current, headers: await current.getRequestHeaders() }
    } catch (error) {
      auth = undefined
      // A parser's message quotes the file.
      const cause = error instanceof SyntaxError ? 'the credentials file is not JSON' : (errorText(error).split('. ')[0] ?? '')
      if (isOutage(error)) throw signInOutage('Google', cause)
      throw new CloudError('credentials', 'NoCredentials', `no usable Google credentials were found (${cause}). ${signInAdvice}`)
    }
  }
  const once = async <T>(request: Request, { signal, charge }: CallContext): Promise<T> => {
    const { permission, method = 'GET', path, query = {}, body, service } = request
    const { headers } = await withDeadline('signing in to Google', config.callDeadlineSeconds * 1000, signal, signIn)
    const zone = /\/zones\/([^/]+)/.exec(path)?.[1]
    await charge?.(classOf(request), zone === undefined ? (regionsOf(config)[0] ?? '') : regionOf(zone))
    const origin =
      (service === 'cloudbilling' ? config.priceEndpoint : config.endpoint)?.replace(/\/$/, '') ?? originOf(service ?? 'compute')
    const url = new URL(`${origin}/${service === undefined ? 'compute/' : ''}v1/${path}`)
    for (const [key, value] of Object.entries(query)) if (value !== undefined) url.searchParams.set(key, value)
    if (body) headers.set('content-type', 'application/json')
    const options = { method, headers, signal, ...(body ? { body: JSON.stringify(body) } : {}) } as const
    const response = await outboundFetch(url, options).catch((error: unknown) => {
      throw new CloudError('failed', 'Unreachable', `${permission} got no answer from ${url.host}: ${connectionProblem(error)}`, permission)
    })
    if (response.status === 401) auth = undefined
    return (await answerOf(response, request)) as T
  }
  const retry = createReadRetry()
  return {
    config,
    root: `projects/${config.project}`,
    scope: `gcp:${config.project}` as ScopeId,
    async defaultProject() {
      return (await signIn()).auth.getProjectId().catch(() => {
        throw new CloudError('refused', 'NoProject', 'no Google Cloud project is set. Set GOOGLE_CLOUD_PROJECT, or pass --set project=ID')
      })
    },
    send<T>(request: Request, context: CallContext): Promise<T> {
      const send = (): Promise<T> => retryRejectedToken(() => once<T>(request, context))
      return isRead(request) ? retry(context.signal, send) : send()
    },
  }
}

/** Null only if Google says that exactly this resource does not exist. A missing project is also a 404. */
export const orMissing = <T>(gcp: Gcp, request: Request, context: CallContext): Promise<T | null> =>
  gcp.send<T>(request, context).catch((error: unknown) => {
    if (hasCode(error, /^(?:notFound|UnknownNetwork)$/) && errorText(error).includes(`'${request.path}'`)) return null
    throw error
  })

/** An operation that is `DONE` may still have failed. */
export const failureOf = ({ error, httpErrorStatusCode = 500 }: Operation, permission: string): CloudError | null => {
  if (!error) return null
  const { code = 'unknown', message = 'the operation failed' } = error.errors?.[0] ?? {}
  return gcpError(httpErrorStatusCode, code, message, permission, null)
}

/** Waits until an operation is `DONE`. Google's `wait` may return earlier, even at once. */
export const finished = async (gcp: Gcp, zone: string | null, started: Operation, context: CallContext): Promise<Operation> => {
  const path = `${gcp.root}/${zone === null ? 'global' : `zones/${zone}`}/operations/${started.name}/wait`
  const permission = `compute.${zone === null ? 'global' : 'zone'}Operations.get`
  let operation = started
  for (let round = 0; operation.status !== 'DONE'; round++) {
    if (round > 0) await sleep(Math.min(2000, 25 * 2 ** round), undefined, { signal: context.signal })
    operation = await gcp.send<Operation>({ permission, method: 'POST', path }, context)
  }
  return operation
}

/** Sends a change and waits for its result. */
export const change = async (gcp: Gcp, zone: string | null, request: Request, context: CallContext): Promise<void> => {
  const failure = failureOf(await finished(gcp, zone, await gcp.send<Operation>(request, context), context), request.permission)
  if (failure) throw failure
}
