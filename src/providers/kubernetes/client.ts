/** Requests to one namespace. Only reads are retried. */
import type { IncomingMessage } from 'node:http'
import { text } from 'node:stream/consumers'
import { parseJson } from '../../lib/mapping.ts'
import type { ScopeId } from '../../model/ids.ts'
import { CloudError, isFailure } from '../cloud/errors.ts'
import { connectionProblem } from '../cloud/outbound.ts'
import { createReadRetry } from '../cloud/retry.ts'
import type { CallContext } from '../contract.ts'
import { location } from './config.ts'
import { authenticate, loadCredentials, revisionOf, type Credentials, type Wanted } from './credentials.ts'
import { statusError, type Status } from './errors.ts'

const methods = { get: 'GET', list: 'GET', create: 'POST', patch: 'PATCH', delete: 'DELETE' } as const

export interface Call {
  verb: keyof typeof methods
  /** In the plural, as RBAC names it. */
  resource: string
  name?: string
  /** For a resource that is not in the namespace. */
  path?: string
  query?: Record<string, string>
  body?: object
}

export interface Cluster {
  credentials(): Promise<Credentials>
  /** @returns null only if the call names an object and the server says that exactly this object does not exist */
  lookUp<T>(call: Call): Promise<T | null>
  send<T>(call: Call): Promise<T>
  /** Reads the namespace's UID, which also identifies the cluster. */
  identify(): Promise<ScopeId>
  /** Throws unless the credentials lead to this scope. A missing namespace has no objects, so a not-found proves nothing without this. */
  confirm(scope: string): Promise<void>
  /** The result of the last `identify`. */
  lastScope(): ScopeId | null
  /** The server's clock at its last answer, in ms. */
  serverTime(): number
}

/** Reads of secrets ask for metadata only, so that their contents never enter this process. */
const acceptOf = ({ resource, verb }: Call): string =>
  resource === 'secrets' && verb !== 'delete'
    ? `application/json;as=PartialObjectMetadata${verb === 'list' ? 'List' : ''};g=meta.k8s.io;v=v1`
    : 'application/json'

interface Answer {
  status: number
  date: number
  /** Null unless it is a JSON object. */
  body: object | null
}

const parse = (body: string): object | null => {
  const value = parseJson(body)
  return typeof value === 'object' ? value : null
}

const exchange = async (credentials: Credentials, call: Call, signal: AbortSignal): Promise<Answer> => {
  const { server, namespace } = credentials
  const { verb, resource, name, query, body } = call
  const path = call.path ?? `/api/v1/namespaces/${namespace}/${resource}${name === undefined ? '' : `/${encodeURIComponent(name)}`}`
  const url = `${server}${path}${query ? `?${new URLSearchParams(query).toString()}` : ''}`
  const options = await authenticate(credentials, signal)
  const sent = body && JSON.stringify(body)
  const type = verb === 'patch' ? 'application/merge-patch+json' : 'application/json'
  const content = sent === undefined ? {} : { 'content-type': type, 'content-length': Buffer.byteLength(sent) }
  const headers = Object.assign({ accept: acceptOf(call), 'user-agent': 'leasehold' }, content, options.headers)
  try {
    signal.throwIfAborted()
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      const { request } = server.startsWith('http:') ? process.getBuiltinModule('node:http') : process.getBuiltinModule('node:https')
      request(url, { ...options, method: methods[verb], headers, signal }, resolve)
        .on('error', reject)
        .end(sent)
    })
    return { status: response.statusCode ?? 0, date: Date.parse(response.headers.date ?? ''), body: parse(await text(response)) }
  } catch (error) {
    const why = connectionProblem(signal.aborted ? signal.reason : error, 'Check the network and the kubeconfig')
    throw new CloudError('failed', 'cluster_unreachable', `no answer from ${server}: ${why}`)
  }
}

export const connect = (wanted: Wanted): ((context: CallContext) => Cluster) => {
  let loaded: { revision: string; credentials: Promise<Credentials> } | null = null
  let scope: ScopeId | null = null
  let time = NaN
  const retryRead = createReadRetry()
  const forget = (stale: Promise<Credentials>): void => {
    if (loaded?.credentials === stale) loaded = null
  }
  /** Concurrent calls share one set of credentials, and so one run of a plugin. */
  const credentials = (): Promise<Credentials> => {
    const revision = revisionOf(wanted)
    if (loaded?.revision === revision) return loaded.credentials
    const loading = loadCredentials(wanted)
    loading.catch(() => forget(loading))
    return (loaded = { revision, credentials: loading }).credentials
  }

  return ({ signal, charge }) => {
    const once = async <T>(call: Call, mayBeAbsent: boolean): Promise<T | null> => {
      const { verb, resource, name } = call
      await charge?.(verb === 'create' || verb === 'delete' ? verb : 'read', location)
      const loading = credentials()
      const current = await loading
      const { status, date, body } = await exchange(current, call, signal)
      time = date
      if (status >= 200 && status < 300 && body) return body as T
      const said: Status = body ?? {}
      if (mayBeAbsent && status === 404 && said.details?.kind === resource && said.details.name === name) return null
      const error = statusError(status, said, `${verb} ${resource}`, current.namespace)
      // A plugin's token or certificate is cached with the credentials.
      if (isFailure(error, 'credentials')) forget(loading)
      throw error
    }
    const perform = <T>(call: Call, mayBeAbsent: boolean): Promise<T | null> =>
      methods[call.verb] === 'GET' ? retryRead(signal, () => once<T>(call, mayBeAbsent)) : once(call, mayBeAbsent)
    const send = async <T>(call: Call): Promise<T> => (await perform<T>(call, false)) as T
    const identify = async (): Promise<ScopeId> => {
      const { namespace, server } = await credentials()
      const path = `/api/v1/namespaces/${namespace}`
      const { metadata } = await send<{ metadata?: { uid?: string } }>({ verb: 'get', resource: 'namespaces', path })
      if (!metadata?.uid) throw new Error(`${server} is not a Kubernetes API server. Check the kubeconfig`)
      return (scope = `kubernetes:${namespace}:${metadata.uid}` as ScopeId)
    }
    return {
      credentials,
      send,
      identify,
      lookUp: (call) => perform(call, true),
      lastScope: () => scope,
      serverTime: () => time || Date.now(),
      async confirm(expected) {
        const actual = await identify()
        if (actual === expected) return
        const cause = 'This is another cluster, or the namespace was created again; check the context of the kubeconfig'
        throw new Error(`${(await credentials()).server} has ${actual}, not ${expected}. ${cause}`)
      },
    }
  }
}
