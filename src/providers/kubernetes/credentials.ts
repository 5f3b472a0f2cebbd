/** Finds the cluster and the credentials, from a kubeconfig or a pod's service account. The official client does the authentication. */
import { existsSync, statSync } from 'node:fs'
import type { RequestOptions } from 'node:https'
import { homedir } from 'node:os'
import { delimiter, join } from 'node:path'
import { errorText } from '../../lib/redact.ts'
import { CloudError } from '../cloud/errors.ts'
import { lazySdk } from '../cloud/sdk.ts'
import { namespaceFormat, type Target } from './config.ts'

interface Named {
  name: string
}

/** The part of the client's `KubeConfig` that is used here. Its own types include the whole API, which slows type checks. */
export interface KubeConfig {
  clusters: (Named & { server: string })[]
  contexts: (Named & { cluster: string; namespace?: string })[]
  users: Named[]
  currentContext: string | undefined
  loadFromFile(file: string): void
  loadFromCluster(): void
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

const loadFile = (kube: KubeConfig, file: string): KubeConfig => {
  try {
    kube.loadFromFile(file)
    return kube
  } catch (error) {
    // A parse error quotes the file, which holds secrets.
    const why = (error as NodeJS.ErrnoException).code ?? 'it is not a valid kubeconfig'
    throw unusable(`cannot read ${file}: ${why}. Check it with "kubectl config view --kubeconfig ${file}"`)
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
  for (const one of files.map((file) => loadFile(new KubeConfig(), file))) {
    kube.clusters.push(...one.clusters)
    kube.contexts.push(...one.contexts)
    kube.users.push(...one.users)
    kube.currentContext ||= one.currentContext
  }
  const serverOf = (cluster: string | undefined): string | undefined => kube.clusters.find(({ name }) => name === cluster)?.server
  const named = (name: string | null | undefined): KubeConfig['contexts'] => kube.contexts.filter((one) => one.name === name)
  const [given, current] = [named(wanted.context), named(kube.currentContext)]
  const forServer = [...given, ...current, ...kube.contexts].filter(({ cluster }) => serverOf(cluster) === wanted.server)
  const [context] = wanted.server === undefined ? (wanted.context === null ? current : given) : [...forServer, ...given, ...current]
  const server = serverOf(context?.cluster)
  if (!context || server === undefined) {
    const what = wanted.context === null ? 'no current context' : `no context "${wanted.context}"`
    throw unusable(`${files.join(', ') || 'the service account'} has ${what} with a cluster. List them with "kubectl config get-contexts"`)
  }
  kube.currentContext = context.name
  const namespace = wanted.namespace ?? context.namespace?.trim() ?? 'default'
  if (!namespaceFormat[0].test(namespace))
    throw unusable(`the namespace of context ${context.name} is invalid. Set the backend's namespace`)
  return { kube, server, context: inCluster ? null : context.name, namespace }
}

/** The options of an authenticated request. A credential plugin may run for them. */
export const authenticate = async ({ kube }: Credentials): Promise<RequestOptions> => {
  const options: RequestOptions = {}
  try {
    await kube.applyToHTTPSOptions(options)
    return options
  } catch (error) {
    // A syntax error quotes the plugin's output, which may be a token.
    const why = error instanceof SyntaxError ? 'the credential plugin printed no JSON' : errorText(error).trim()
    throw unusable(`cannot get Kubernetes credentials: ${why}. ${signInAdvice}`)
  }
}
