/** Creates the service and the secret, then the pod, and makes the pod their owner. Every step can be repeated with the same attempt token. */
import { readFile } from 'node:fs/promises'
import { errorText } from '../../lib/redact.ts'
import { withBackendTags } from '../cloud/backend-tags.ts'
import { CloudError, hasCode, rejection, wasRefused } from '../cloud/errors.ts'
import { backstopTags, guardTags } from '../cloud/guest-tags.ts'
import { attemptTags, ownerTag } from '../cloud/tags.ts'
import type { CreateContext, CreateOutcome, CreateRequest, ResourceIdentity } from '../contract.ts'
import type { Cluster } from './client.ts'
import type { KubernetesConfig } from './config.ts'
import { podOf, withCpuLimitIfNeeded } from './pod.ts'
import { getObject } from './read.ts'
import { companionsOf, describe, nameAnnotation, nameOf, type Kind, type KubeObject } from './resources.ts'
import { patchMetadata } from './update.ts'

/** The `auths` of a Docker `config.json`. Errors never quote the file. */
export const registryAuth = async (file: string): Promise<string> => {
  let why = 'it has no auths'
  try {
    const { auths } = JSON.parse(await readFile(file, 'utf8')) as { auths?: object }
    if (auths && Object.keys(auths).length > 0) return JSON.stringify({ auths })
  } catch (error) {
    why = (error as NodeJS.ErrnoException).code ?? 'it is not a JSON object'
  }
  const message = `cannot use registryAuthFile ${file}: ${why}. Write it with "docker login", without a credential helper`
  throw new CloudError('refused', 'registry_auth_invalid', message)
}

/** Reads first, because a full quota refuses a create before the server notices that the object exists. */
const ensure = async (cluster: Cluster, kind: Kind, name: string, body: object): Promise<KubeObject> => {
  const existing = await getObject(cluster, kind, name)
  if (existing) return existing
  try {
    return await cluster.send({ verb: 'create', resource: `${kind}s`, body })
  } catch (error) {
    if (!hasCode(error, /^AlreadyExists$/)) throw error
    const made = await getObject(cluster, kind, name).catch(() => null)
    if (!made) throw new Error(`${kind} ${name} was created by another request, and cannot be read`, { cause: error })
    return made
  }
}

const manifestsOf = async (config: KubernetesConfig, request: CreateRequest, limitsCpu: boolean): Promise<Record<Kind, object>> => {
  const { ref, attemptToken, direct, name, choice } = request
  const { ports, registryAuthFile } = config
  const labels = withBackendTags(config, attemptTags(request))
  const metadataOf = (kind: Kind): object => ({ name: nameOf(kind, ref, attemptToken), labels, annotations: { [nameAnnotation]: name } })
  const ending = direct ? guardTags({}, direct.nowMs) : backstopTags(request.maximumLifetimeSeconds)
  return {
    pod: podOf(config, nameOf('pod', ref, attemptToken), {
      ...request,
      machine: { ...request.machine, ...choice },
      labels: { ...labels, ...ending },
      limitsCpu,
      pullSecret: registryAuthFile === null ? null : nameOf('secret', ref, attemptToken),
    }),
    service: {
      metadata: metadataOf('service'),
      spec: { selector: { [ownerTag.attempt]: attemptToken }, ports: ports.map((port) => ({ name: `tcp-${port}`, port: Number(port) })) },
    },
    secret: {
      metadata: metadataOf('secret'),
      type: 'kubernetes.io/dockerconfigjson',
      stringData: registryAuthFile === null ? {} : { '.dockerconfigjson': await registryAuth(registryAuthFile) },
    },
  }
}

export const createPod = async (
  cluster: Cluster,
  config: KubernetesConfig,
  request: CreateRequest,
  { record }: CreateContext,
): Promise<CreateOutcome> => {
  let started = false
  let resource: ResourceIdentity | null = null
  try {
    const manifests = await manifestsOf(config, request, false)
    const scope = await cluster.identify()
    const create = async (kind: Kind, body = manifests[kind]): Promise<ResourceIdentity> => {
      const name = nameOf(kind, request.ref, request.attemptToken)
      const found = describe(scope, kind, await ensure(cluster, kind, name, body))
      if (found.tags.attempt !== request.attemptToken) throw new Error(`${kind} ${name} exists without the labels of this attempt`)
      return found.resource
    }
    started = true
    const companions: ResourceIdentity[] = []
    for (const kind of companionsOf(config)) {
      const companion = await create(kind)
      await record?.(companion)
      companions.push(companion)
    }
    resource = await withCpuLimitIfNeeded(async (limits) =>
      create('pod', limits ? (await manifestsOf(config, request, true)).pod : manifests.pod),
    )
    const owner = { apiVersion: 'v1', kind: 'Pod', name: resource.nativeId, uid: resource.immutableId, blockOwnerDeletion: true }
    for (const companion of companions) await patchMetadata(cluster, companion, { ownerReferences: [owner] })
    return { kind: 'created', resource, ready: false }
  } catch (error) {
    if (!started || (resource === null && wasRefused(error))) return rejection(error)
    return { kind: 'uncertain', message: errorText(error), resource }
  }
}
