/** Finds the cluster and the credentials, from a kubeconfig or a pod's service account. The official client reads the files. */
import { existsSync, readFileSync, statSync } from 'node:fs'
import type { RequestOptions } from 'node:https'
import { homedir } from 'node:os'
import { delimiter, dirname, join, resolve } from 'node:path'
import { bareHost } from '../../lib/proxy.ts'
import { errorText } from '../../lib/redact.ts'
import { CloudError } from '../cloud/errors.ts'
import { outboundAgent } from '../cloud/outbound.ts'
import { lazySdk } from '../cloud/sdk.ts'
import { namespaceFormat, type Target } from './config.ts'
import { pluginRunner, type Plugin, type PluginCluster } from './plugin.ts'

interface Named {
  name: string
}

interface User extends Named {
  token?: string | undefined
  exec?: Plugin | undefined
  tokenFile?: string
}

/** The part of the client's `KubeConfig` that is used here. Its own types include the whole API, which slows type checks. */
export interface KubeConfig {
  clusters: (Named & PluginCluster)[]
  contexts: (Named & { cluster: string; user: string; namespace?: string })[]
  users: User[]
  currentContext: string | undefined
  loadFromFile(file: string): void
  loadFromCluster(): void
  getCurrentCluster(): unknown
  applyToHTTPSOptions(options: RequestOptions): Promise<void>
}

export const clientPackage = '@kubernetes/client-node'
const sdk = lazySdk('Kubernetes', [clientPackage], () => import(clientPackage) as Promise<{ KubeConfig: new () => KubeConfig }>)

export interface Credentials {
  kube: KubeConfig
  server: string
  /** Null with in-cluster credentials. */
  context: string | null
  namespace: string
}

/** @param server prefer a context for this server to the current one, if none has the name `context`, instead of failing */
export type Wanted = Target & { server?: string }

export const signInAdvice = 'Check that "kubectl get pods" works with the same kubeconfig and context, and sign in again if it does not'

const unusable = (message: string): CloudError => new CloudError('credentials', 'NoCredentials', message)

const filesOf = ({ kubeconfig }: Target): string[] => {
  if (kubeconfig !== null) return [kubeconfig]
  const listed = process.env['KUBECONFIG'] || join(homedir(), '.kube', 'config')
  return listed.split(delimiter).filter((file) => existsSync(file))
}

/** Changes when a kubeconfig is rewritten. */
export const revisionOf = (target: Target): string =>
  filesOf(target)
    .map((file) => `${file} ${statSync(file, { throwIfNoEntry: false })?.mtimeMs}`)
    .join()

/** The client ignores `tokenFile`, and does not resolve a plugin's relative path against the file. */
const completeUsers = async ({ users }: KubeConfig, file: string): Promise<void> => {
  const text = readFileSync(file, 'utf8')
  type Written = { users?: (Named & { user?: { tokenFile?: string } })[] }
  const written = text.includes('tokenFile') ? ((await import('yaml')).parse(text) as Written).users : []
  for (const user of users) {
    const tokenFile = written?.find(({ name }) => name === user.name)?.user?.tokenFile
    if (tokenFile) user.tokenFile = resolve(dirname(file), tokenFile)
    if (user.exec?.command.includes('/')) user.exec.command = resolve(dirname(file), user.exec.command)
  }
}

const loadFile = async (kube: KubeConfig, file: string): Promise<KubeConfig> => {
  try {
    kube.loadFromFile(file)
    await completeUsers(kube, file)
    return kube
  } catch (error) {
    // A parse error quotes the file, which holds secrets.
    const why = (error as NodeJS.ErrnoException).code ?? 'it is not a valid kubeconfig'
    throw unusable(`cannot read ${file}: ${why}. Check it with "kubectl config view --kubeconfig ${file}"`)
  }
}

const isInCluster = ({ hostname }: URL): boolean =>
  /^kubernetes\.default(?:\.svc(?:\..+)?)?$/.test(hostname) || bareHost(hostname) === process.env['KUBERNETES_SERVICE_HOST']

/** For a request without a signal of its own. */
const pluginDeadlineMs = 120_000

/** Adds plugins, token files and the proxy variables to `applyToHTTPSOptions`, which the client's WebSockets use too. */
const extend = (kube: KubeConfig, cluster: PluginCluster, user: User | undefined): void => {
  const apply = kube.applyToHTTPSOptions.bind(kube)
  const issue = user?.exec && !user.token && !user.tokenFile ? pluginRunner(user.exec, cluster) : undefined
  if (user) user.exec = undefined
  const url = new URL(cluster.server)
  kube.applyToHTTPSOptions = async (options) => {
    const issued = await issue?.(options.signal ?? AbortSignal.timeout(pluginDeadlineMs))
    if (user && issued) user.token = issued.token
    if (user?.tokenFile) user.token = readFileSync(user.tokenFile, 'utf8').trim()
    if (issued?.clientKeyData) Object.assign(options, { cert: issued.clientCertificateData, key: issued.clientKeyData })
    await apply(options)
    if (!cluster.proxyUrl && !isInCluster(url)) options.agent = outboundAgent(url.protocol)
  }
}

/** Never falls back to an address that nobody configured, as the client's own default loader does. */
export const loadCredentials = async (wanted: Wanted): Promise<Credentials> => {
  const files = filesOf(wanted)
  const inCluster = files.length === 0
  if (inCluster && !process.env['KUBERNETES_SERVICE_HOST'])
    throw unusable(
      'no kubeconfig was found, and this process does not run in a pod. Set KUBECONFIG, or create ~/.kube/config for the cluster',
    )
  const { KubeConfig } = await sdk()
  const kube = new KubeConfig()
  if (inCluster) kube.loadFromCluster()
  // As with kubectl, the first file that defines a name wins.
  for (const one of await Promise.all(files.map((file) => loadFile(new KubeConfig(), file)))) {
    kube.clusters.push(...one.clusters)
    kube.contexts.push(...one.contexts)
    kube.users.push(...one.users)
    kube.currentContext ||= one.currentContext
  }
  const clusterOf = (cluster: string | undefined): PluginCluster | undefined => kube.clusters.find(({ name }) => name === cluster)
  const named = (name: string | null | undefined): KubeConfig['contexts'] => kube.contexts.filter((one) => one.name === name)
  const [given, current] = [named(wanted.context), named(kube.currentContext)]
  const forServer = [...given, ...current, ...kube.contexts].filter((one) => clusterOf(one.cluster)?.server === wanted.server)
  const [context] = wanted.server === undefined ? (wanted.context === null ? current : given) : [...forServer, ...given, ...current]
  const cluster = clusterOf(context?.cluster)
  if (!context || !cluster) {
    const what = wanted.context === null ? 'no current context' : `no context "${wanted.context}"`
    throw unusable(`${files.join(', ') || 'the service account'} has ${what} with a cluster. List them with "kubectl config get-contexts"`)
  }
  kube.currentContext = context.name
  const namespace = wanted.namespace ?? context.namespace?.trim() ?? 'default'
  if (!namespaceFormat[0].test(namespace))
    throw unusable(`the namespace of context ${context.name} is invalid. Set the backend's namespace`)
  extend(
    kube,
    cluster,
    kube.users.find(({ name }) => name === context.user),
  )
  return { kube, server: cluster.server, context: inCluster ? null : context.name, namespace }
}

/** The options of an authenticated request. A credential plugin may run for them. */
export const authenticate = async ({ kube }: Credentials, signal: AbortSignal): Promise<RequestOptions> => {
  const options: RequestOptions = { signal }
  try {
    await kube.applyToHTTPSOptions(options)
    return options
  } catch (error) {
    // A syntax error of a legacy auth provider quotes its output, which may be a token.
    const why = error instanceof SyntaxError ? 'the auth provider printed no JSON' : errorText(error).trim()
    throw unusable(`cannot get Kubernetes credentials: ${why}. ${signInAdvice}`)
  }
}
