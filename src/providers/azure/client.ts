/** Requests to Azure Resource Manager, with pinned API versions and without redirects. Only reads and requests with a rejected token are retried. */
import type { Client } from '@azure-rest/core-client'
import { errorText } from '../../lib/redact.ts'
import type { ScopeId } from '../../model/ids.ts'
import { CloudError, hasCode } from '../cloud/errors.ts'
import { connectionProblem, outboundAgent } from '../cloud/outbound.ts'
import { pagesOf } from '../cloud/pages.ts'
import { createReadRetry, retryRejectedToken } from '../cloud/retry.ts'
import { lazySdk } from '../cloud/sdk.ts'
import type { CallContext } from '../contract.ts'
import { subscriptionOf, type AzureConfig } from './config.ts'
import { cachedTokens, connectionOptions, packages, type TokenSource } from './credentials.ts'
import { armError, challengeError, type ArmError } from './errors.ts'

const loadClient = lazySdk('Azure', packages, () => import('@azure-rest/core-client'))

type Method = 'get' | 'put' | 'patch' | 'delete'

export interface Answer<T> {
  status: number
  body: T
  /** The signed URL of a long-running operation. Keep it out of messages. */
  operation: string | undefined
}

/** One call's access to a backend's resource group. Every method throws `CloudError`. */
export interface Arm {
  config: AzureConfig
  scope: ScopeId
  subscription: string
  /** The resource id of the resource group. */
  group: string
  /** The region whose request budget is charged, and where resources are created. */
  location: string
  signal: AbortSignal
  /** @param target a resource id, or a URL that Azure returned */
  send<T>(method: Method, target: string, body?: object, headers?: Record<string, string>): Promise<Answer<T>>
}

const apiVersions: readonly [RegExp, string][] = [
  [/^Microsoft\.\w+$/i, '2021-04-01'],
  [/^Microsoft\.Compute\/skus/i, '2021-07-01'],
  [/^Microsoft\.Compute\/disks/i, '2026-03-02'],
  [/^Microsoft\.Compute\//i, '2026-03-01'],
  [/^Microsoft\.Network\//i, '2025-07-01'],
  [/^Microsoft\.Authorization\//i, '2022-04-01'],
  [/^Microsoft\.Resources\/(?:tags|subscriptions\/resourceGroups)/i, '2021-04-01'],
]
export const apiVersionOf = (type: string): string => apiVersions.find(([pattern]) => pattern.test(type))?.[1] ?? '2022-12-01'

/** The resource type in a path, such as `Microsoft.Network/virtualNetworks/subnets`. */
const typeOf = (path: string): string => {
  const at = path.lastIndexOf('/providers/')
  const [namespace, ...rest] = (at < 0 ? `Microsoft.Resources${path}` : path.slice(at + '/providers/'.length)).split('/')
  return [namespace, ...rest.filter((_, index) => index % 2 === 0)].join('/')
}

const urlOf = ({ endpoint }: AzureConfig, subscription: string, target: string): URL => {
  const url = new URL(target, endpoint)
  if (target.startsWith('/')) url.searchParams.set('api-version', apiVersionOf(typeOf(url.pathname)))
  const inSubscription = target.startsWith('/') || url.pathname.toLowerCase().startsWith(`/subscriptions/${subscription}`)
  if (url.origin === endpoint && inSubscription) return url
  throw new CloudError(
    'failed',
    'ForeignLink',
    `a link to ${url.origin} was not followed: it is outside the backend's endpoint or subscription`,
  )
}

export type Connection = ((context: CallContext, location: string) => Arm) & { signOut(): void }

export const connect = (config: AzureConfig, source: TokenSource): Connection => {
  const tokens = cachedTokens(config, source)
  let client: Client | undefined
  const options = { retryOptions: { maxRetries: 0 }, redirectOptions: { maxRetries: 0 }, allowInsecureConnection: true }
  const retry = createReadRetry()
  const open = ({ signal, charge }: CallContext, location: string): Arm => {
    const subscription = subscriptionOf(config) ?? ''
    const once = async <T>(method: Method, url: URL, body: object | undefined, headers: object): Promise<Answer<T>> => {
      const action = `${typeOf(url.pathname)}/${method === 'get' ? 'read' : method === 'delete' ? 'delete' : 'write'}`
      client ??= (await loadClient()).getClient(config.endpoint, { ...options, ...connectionOptions(outboundAgent(url.protocol)) })
      const token = await tokens.get(signal)
      const authorization = `Bearer ${token}`
      await charge?.(method === 'put' ? 'create' : method === 'delete' ? 'delete' : 'read', location)
      let response
      try {
        signal.throwIfAborted()
        response = await client.pathUnchecked(url.href)[method]({ body, headers: { ...headers, authorization }, abortSignal: signal })
      } catch (error) {
        const message = `${action} got no answer from ${url.origin}: ${connectionProblem(error)}`
        throw new CloudError('failed', 'NoAnswer', message, action)
      }
      const status = Number(response.status)
      if (status < 300)
        return { status, body: response.body as T, operation: response.headers['azure-asyncoperation'] ?? response.headers['location'] }
      if (status === 401) tokens.forget()
      const challenge =
        status === 401 ? challengeError(response.headers['www-authenticate'], { endpoint: config.endpoint, action, token }) : null
      if (challenge) throw challenge
      const error = (response.body as { error?: ArmError } | undefined)?.error
      // Without an Azure error code the answer may be a proxy's error page, which proves nothing whatever its status.
      if (typeof error?.code !== 'string') {
        const message = `${action} got HTTP ${status} with a body that is not from Azure. Check the endpoint and any proxy`
        throw new CloudError('failed', 'InvalidResponse', message, action)
      }
      throw armError(status, error, action, Number(response.headers['retry-after']) * 1000 || null)
    }
    const send = async <T>(method: Method, target: string, body?: object, headers = {}): Promise<Answer<T>> => {
      const url = urlOf(config, subscription, target)
      const request = (): Promise<Answer<T>> => retryRejectedToken(() => once<T>(method, url, body, headers))
      return method === 'get' ? retry(signal, request) : request()
    }
    const scope = `azure:${subscription}:${config.resourceGroup.toLowerCase()}` as ScopeId
    const group = `/subscriptions/${subscription}/resourceGroups/${config.resourceGroup}`
    return { config, scope, subscription, group, location, signal, send }
  }
  return Object.assign(open, { signOut: () => tokens.forget() })
}

/** Null only for a not-found that names this resource. A missing resource group or subscription throws. */
export const getExact = async <T>(arm: Arm, id: string, query = ''): Promise<T | null> => {
  try {
    const { body } = await arm.send<T | undefined>('get', id + query)
    if (typeof body !== 'object' || body === null)
      throw new CloudError('failed', 'InvalidResponse', `the answer for ${id} is not from Azure`)
    return body
  } catch (error) {
    if (isNotFound(error, id)) return null
    throw error
  }
}

/** A deleted disk answers `NotFound`, and the other kinds `ResourceNotFound`. */
export const isNotFound = (error: unknown, id: string): boolean =>
  hasCode(error, /^(?:Resource)?NotFound$/) &&
  errorText(error)
    .toLowerCase()
    .includes(id.slice(id.lastIndexOf('/') + 1).toLowerCase())

export const listPages = <T>(arm: Arm, path: string): AsyncGenerator<T[]> =>
  pagesOf(async (link) => {
    const { body } = await arm.send<{ value?: T[]; nextLink?: string } | undefined>('get', link === undefined ? path : new URL(link).href)
    if (!Array.isArray(body?.value)) throw new CloudError('failed', 'InvalidResponse', `the listing of ${typeOf(path)} is not from Azure`)
    return { items: body.value, next: body.nextLink }
  })
