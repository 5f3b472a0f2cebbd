/** Checks the namespace, the version, each permission of the `full` Role, and a dry run of a pod. Nothing is stored in the cluster. */
import type { DoctorCheck } from '../../model/wire/index.ts'
import { tagWarnings } from '../cloud/backend-tags.ts'
import { checksOf } from '../cloud/checks.ts'
import { isFailure } from '../cloud/errors.ts'
import type { Cluster } from './client.ts'
import type { KubernetesConfig } from './config.ts'
import { registryAuth } from './create.ts'
import { roleAdvice } from './errors.ts'
import { samplePod, withCpuLimitIfNeeded } from './pod.ts'
import { fullRules } from './policy.ts'

const checks = checksOf('kubernetes')
const { ok, problem, failed } = checks

export const describeTarget = async (cluster: Cluster): Promise<string> => {
  const { namespace, server } = await cluster.credentials()
  return `Kubernetes namespace ${namespace} at ${server}`
}

const checkVersion = async (cluster: Cluster): Promise<DoctorCheck> => {
  const { gitVersion } = await cluster.send<{ gitVersion: string }>({ verb: 'get', resource: 'version', path: '/version' })
  return /^v1\.[12]?\d\./.test(gitVersion)
    ? problem('error', 'version', `Kubernetes ${gitVersion} cannot close the input of a command`, 'upgrade the cluster to 1.30 or later')
    : ok('version', `Kubernetes ${gitVersion}`)
}

const checkPermissions = async (cluster: Cluster, config: KubernetesConfig): Promise<DoctorCheck> => {
  const { namespace } = await cluster.credentials()
  const path = '/apis/authorization.k8s.io/v1/selfsubjectaccessreviews'
  const missing: string[] = []
  for (const [name, verbs] of Object.entries(fullRules(config)))
    for (const verb of verbs) {
      const [resource, subresource] = name.split('/')
      const body = { spec: { resourceAttributes: { namespace, verb, resource, subresource } } }
      const review = await cluster.send<{ status: { allowed: boolean } }>({ verb: 'create', resource: 'access reviews', path, body })
      if (!review.status.allowed) missing.push(`${verb} ${name}`)
    }
  if (missing.length === 0) return ok('permissions', 'every permission of the full Role is granted')
  // A coordinator runs no commands, sweeps and deletions continue without companions or claims, and events only explain a wait.
  const isOptional = missing.every((one) => /^list (?:secrets|services|events)$|^get persistentvolumeclaims$| pods\//.test(one))
  return problem(isOptional ? 'warning' : 'error', 'permissions', `missing permissions: ${missing.join(', ')}`, roleAdvice)
}

const checkAdmission = async (cluster: Cluster, config: KubernetesConfig): Promise<DoctorCheck> => {
  try {
    await withCpuLimitIfNeeded((limits) =>
      cluster.send({ verb: 'create', resource: 'pods', query: { dryRun: 'All' }, body: samplePod(config, limits) }),
    )
    return ok('pod', 'a dry run of a pod was admitted; the image and free capacity were not checked')
  } catch (error) {
    return { ...failed('pod', error), level: isFailure(error, 'quota') ? 'warning' : 'error' }
  }
}

export const checkBackend = async (
  cluster: Cluster,
  config: KubernetesConfig,
  policyLabels?: readonly string[],
): Promise<DoctorCheck[]> => {
  try {
    await cluster.identify()
  } catch (error) {
    return [failed('cluster', error)]
  }
  const { context } = await cluster.credentials()
  const { registryAuthFile: file } = config
  const started = {
    version: checkVersion(cluster),
    permissions: checkPermissions(cluster, config),
    pod: checkAdmission(cluster, config),
    ...(file === null ? {} : { registry: registryAuth(file).then(() => ok('registry', `${file} has registry credentials`)) }),
  }
  const results = Promise.all(Object.entries(started).map(([name, check]) => check.catch((error: unknown) => failed(name, error))))
  const through = context === null ? 'the service account of this pod' : `context ${context}`
  return [
    ok('cluster', `reached ${await describeTarget(cluster)} through ${through}`),
    ...(await results),
    ...tagWarnings(checks, config, policyLabels),
  ]
}
