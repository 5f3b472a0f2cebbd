/** Calls Daytona through its official client. That client's errors and responses contain the API key, so none leaves this file. */
import type { ApiKeyList, ApiKeysApi, ConfigApi, SandboxApi, SnapshotsApi } from '@daytona/api-client'
import { readFile } from 'node:fs/promises'
import { redact } from '../../lib/redact.ts'
import type { OperationClass } from '../../model/budget.ts'
import type { ScopeId } from '../../model/ids.ts'
import { CloudError } from '../cloud/errors.ts'
import { connectionProblem, outboundAgent, outboundFetch } from '../cloud/outbound.ts'
import { createReadRetry } from '../cloud/retry.ts'
import { lazySdk } from '../cloud/sdk.ts'
import type { CallContext } from '../contract.ts'
import { fallbackRegion, type DaytonaConfig } from './config.ts'
import { daytonaError, keyAdvice } from './errors.ts'

// The version is exact because the client's parameters are positional, and move between releases.
const loadSdk = lazySdk('Daytona', ['@daytona/api-client@0.230.0'], () => import('@daytona/api-client'))

interface Apis {
  sandboxes: SandboxApi
  keys: ApiKeysApi
  snapshots: SnapshotsApi
  service: ConfigApi
  /** For the toolbox API, which the client does not cover. */
  post: (url: string, body: object) => ReturnType<Request<unknown>>
}

type Request<T> = (apis: Apis) => Promise<{ status: number; headers: object; data: T }>
type Send = <T>(operation: OperationClass | 'write', request: Request<T>) => Promise<T>

/** The requests of one provider call. All use the same key, so all reach the organization in `scope`. */
export interface Daytona {
  config: DaytonaConfig
  scope: ScopeId
  /** @throws CloudError */
  send: Send
}

export const scopeOf = (organizationId: string): ScopeId => `daytona:${organizationId}` as ScopeId

const permissions = { read: 'read access', create: 'write:sandboxes', write: 'write:sandboxes', delete: 'delete:sandboxes' }

/** Read for each call, so that a rotated key needs no restart. The prefix keeps a wrong reference from sending another secret. */
const readKey = async ({ apiKeyFile, apiKeyVariable }: DaytonaConfig): Promise<string> => {
  const text = apiKeyFile === null ? process.env[apiKeyVariable] : await readFile(apiKeyFile, 'utf8').catch(() => '')
  const key = text?.trim() ?? ''
  if (/^dtn_[\w-]+$/.test(key)) return key
  const source = apiKeyFile ?? apiKeyVariable
  const cause = key ? 'does not contain a Daytona API key, which starts with dtn_' : apiKeyFile ? 'is empty or unreadable' : 'is not set'
  const advice = `${keyAdvice}, and put it in ${source} where the coordinator or the direct command runs`
  throw new CloudError('credentials', 'NoCredentials', `${source} ${cause}. ${advice}`)
}

const sender = async (config: DaytonaConfig, key: string, { signal, charge }: CallContext): Promise<Send> => {
  const sdk = await loadSdk()
  const basePath = (config.endpoint ?? (process.env['DAYTONA_API_URL'] || 'https://app.daytona.io/api')).replace(/\/$/, '')
  const agents = { proxy: false, httpAgent: outboundAgent('http:'), httpsAgent: outboundAgent('https:') }
  const baseOptions = { signal, maxRedirects: 0, validateStatus: null, ...agents }
  const settings = new sdk.Configuration({ basePath, accessToken: key, baseOptions })
  const apis: Apis = {
    sandboxes: new sdk.SandboxApi(settings),
    keys: new sdk.ApiKeysApi(settings),
    snapshots: new sdk.SnapshotsApi(settings),
    service: new sdk.ConfigApi(settings),
    async post(url, body) {
      if (basePath.startsWith('https:') && !url.startsWith('https:')) throw new Error('the toolbox URL does not use TLS')
      const headers = { authorization: `Bearer ${key}`, 'content-type': 'application/json' }
      const response = await outboundFetch(url, { method: 'POST', headers, body: JSON.stringify(body), signal })
      return { status: response.status, headers: {}, data: await response.json() }
    },
  }
  const clean = (text: unknown): string => redact(String(text).replaceAll(key, '[redacted]'))
  return async (operation, request) => {
    await charge?.(operation === 'write' ? 'read' : operation, config.regions[0] ?? fallbackRegion)
    const { status, headers, data } = await request(apis).catch((error: unknown) => {
      const why = connectionProblem(error, "Check the network and the backend's endpoint")
      throw new CloudError('failed', 'Unreachable', clean(`no answer from ${basePath}: ${why}`))
    })
    const body = typeof data === 'object' ? (data as { statusCode?: number; message?: unknown } | null) : null
    if (status < 300 && body) return data
    // Any other body may be a proxy's page, which proves nothing whatever its status.
    if (body?.statusCode !== status && status !== 429) {
      const said = `got HTTP ${status} with a body that is not from Daytona. Check the backend's endpoint and any proxy`
      throw new CloudError('failed', 'InvalidResponse', said)
    }
    // Each of Daytona's rate limits has its own header, such as Retry-After-sandbox-create.
    const wait = Object.entries(headers).find(([name]) => name.startsWith('retry-after'))
    throw daytonaError(status, clean(body?.message ?? 'no reason given'), permissions[operation], 1000 * Number(wait?.[1]) || null)
  }
}

const selfHosted =
  "the server did not name the API key's organization, as a self-hosted one never does. Set the endpoint to https://app.daytona.io/api, because only the hosted service is supported"

export const describeKey = (send: Send): Promise<ApiKeyList> => send('read', ({ keys }) => keys.getCurrentApiKey())

export const connect = (config: DaytonaConfig): ((context: CallContext) => Promise<Daytona>) => {
  const retryRead = createReadRetry()
  // A key belongs to one organization for life.
  let known: { key: string; scope: ScopeId } | undefined
  return async (context) => {
    context.signal.throwIfAborted()
    const key = await readKey(config)
    const once = await sender(config, key, context)
    const send: Send = (operation, request) =>
      operation === 'read' ? retryRead(context.signal, () => once(operation, request)) : once(operation, request)
    if (known?.key !== key) {
      const { organizationId } = await describeKey(send)
      if (!organizationId) throw new Error(selfHosted)
      known = { key, scope: scopeOf(organizationId) }
    }
    return { config, scope: known.scope, send }
  }
}
