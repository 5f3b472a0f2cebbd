/** The manifest of a box. Its labels and scripts reach the container as files through the downward API, so it needs no credentials. */
import { hex } from '../../lib/ids.ts'
import { errorText } from '../../lib/redact.ts'
import { CloudError, hasCode } from '../cloud/errors.ts'
import { firstProcess } from '../cloud/first-process.ts'
import { guestScript } from '../cloud/guest-script.ts'
import type { Tags } from '../cloud/tags.ts'
import type { CreateRequest } from '../contract.ts'
import { imageFormat, typeFormat, type KubernetesConfig } from './config.ts'
import { merged } from './overlay.ts'
import { container, nameAnnotation } from './resources.ts'
import { guardMessage } from './status.ts'

const filesFolder = '/.leasehold'
export const stateFolder = '/.leasehold-state'
const exitFolder = '/.leasehold-exit'

/** A user id that the image lacks gets `/` as its home, and `nobody` gets a folder that does not exist. */
export const ensureHome = `[ -w "$HOME" ] || [ -d "\${HOME%/}" ] || { export HOME=${stateFolder}/home; mkdir -p "$HOME"; }`

/**
 * A container that a webhook injects would keep the pod on its node after the box has ended. The pod has no credentials, so the box
 * overfills a small volume as it exits, and the kubelet evicts whatever still runs.
 * Unless its guard ended it, the box exits with a failure, because the kubelet drops an eviction's reason from a pod that succeeded.
 */
const atExit = `trap "printf '%2000000s' '' > ${exitFolder}/full; [ -s /dev/termination-log ] || exit 143" EXIT`

/** Set in the container, so that a command can check that it reached the right pod. */
export const uidVariable = '_lh_pod_uid'

/** `$1`: the seconds between reads of the labels; `$2`: the grace period. The guard is restarted if a command kills it. */
const mainScript = firstProcess(`for program in grep sed sleep sort tail timeout; do
  command -v "$program" > /dev/null && continue
  echo "the image has no $program" > /dev/termination-log
  exit 1
done
${ensureHome}
[ ! -s ${filesFolder}/setup ] || /bin/sh ${filesFolder}/setup &
while [ -z "$ending" ]; do
  STATE_DIRECTORY=${stateFolder} LEASEHOLD_POLL_SECONDS=$1 /bin/sh ${filesFolder}/guard &
  guard=$!
  while [ -z "$ending" ] && kill -0 "$guard"; do wait "$guard"; done
  [ -n "$ending" ] || sleep 1
done
${atExit}
`)

const scriptsOf = ({ direct, setup }: PodRequest): Tags => ({
  ...(setup ? { setup: setup.program } : {}),
  guard: guestScript({ grantTo: null, direct: direct ? { guard: direct.guard, provider: 'kubernetes' } : null }),
  'read-tags': String.raw`sed 's/="\(.*\)"$/=\1/' ${filesFolder}/labels`,
  'self-delete': `echo '${guardMessage}' > /dev/termination-log || true; kill -TERM 1`,
})

const resourcesOf = (type: string, diskGB: number | null, limitsCpu: boolean): object => {
  const [, cpu, gigabytes] = typeFormat[0].exec(type) ?? []
  if (cpu === undefined) throw new CloudError('refused', 'UnknownType', `"${type}" is not a type. Use ${typeFormat[1]}`)
  const memory = `${Math.ceil(Number(gigabytes) * 1024)}Mi`
  const limits = { memory, ...(limitsCpu ? { cpu } : {}), ...(diskGB === null ? {} : { 'ephemeral-storage': `${diskGB}Gi` }) }
  return { requests: { cpu, ...limits }, limits }
}

/** Meets the `restricted` Pod Security Standard. */
const unprivileged = (user: number): object => ({
  runAsUser: user,
  runAsGroup: user,
  runAsNonRoot: true,
  capabilities: { drop: ['ALL'] },
  allowPrivilegeEscalation: false,
})

export interface PodRequest extends Pick<CreateRequest, 'machine' | 'direct' | 'name' | 'setup'> {
  labels: Tags
  pullSecret: string | null
  /** Sets a CPU limit that equals the request. */
  limitsCpu: boolean
}

export const podOf = (config: KubernetesConfig, podName: string, request: PodRequest): object => {
  const { machine, setup, name, labels, pullSecret, limitsCpu } = request
  const { folder, serviceAccount, runtimeClass, runAsUser, graceSeconds, pollSeconds } = config
  const image = machine.image ?? config.image
  if (!imageFormat[0].test(image)) throw new CloudError('refused', 'UnknownImage', `"${image}" is not an image. Use ${imageFormat[1]}`)
  const scripts = Object.entries(scriptsOf(request)).map(([path, text]) => ({ path, text, key: `leasehold_${path}` }))
  const files = [
    { path: 'labels', fieldRef: { fieldPath: 'metadata.labels' } },
    ...scripts.map(({ path, key }) => ({ path, fieldRef: { fieldPath: `metadata.annotations['${key}']` } })),
  ]
  const annotations = {
    [nameAnnotation]: name,
    'cluster-autoscaler.kubernetes.io/safe-to-evict': 'false',
    'karpenter.sh/do-not-disrupt': 'true',
    ...Object.fromEntries(scripts.map(({ key, text }) => [key, text])),
  }
  const box = {
    name: container,
    image,
    // Kubernetes expands $(NAME) in a command, and reads $$ as $.
    command: ['/bin/sh', '-c', mainScript.split('$').join('$$'), 'leasehold', String(pollSeconds), String(graceSeconds)],
    workingDir: folder,
    env: [{ name: uidVariable, valueFrom: { fieldRef: { fieldPath: 'metadata.uid' } } }],
    resources: resourcesOf(machine.type ?? config.types[0] ?? '', machine.diskGB ?? config.diskGB, limitsCpu),
    securityContext: { seccompProfile: { type: 'RuntimeDefault' }, ...(runAsUser === null ? {} : unprivileged(runAsUser)) },
    volumeMounts: [
      { name: 'work', mountPath: folder },
      { name: 'files', mountPath: filesFolder },
      { name: 'state', mountPath: stateFolder },
      { name: 'leasehold-exit', mountPath: exitFolder },
      ...(setup ? [{ name: 'leasehold-setup', mountPath: setup.folder }] : []),
    ],
  }
  const spec = {
    containers: [box],
    volumes: [
      { name: 'work', emptyDir: {} },
      { name: 'files', downwardAPI: { items: files } },
      { name: 'state', emptyDir: {} },
      { name: 'leasehold-exit', emptyDir: { sizeLimit: '1Mi' } },
      ...(setup ? [{ name: 'leasehold-setup', emptyDir: {} }] : []),
    ],
    restartPolicy: 'Never',
    terminationGracePeriodSeconds: graceSeconds,
    enableServiceLinks: false,
    automountServiceAccountToken: serviceAccount !== null,
    serviceAccountName: serviceAccount,
    runtimeClassName: runtimeClass,
    nodeSelector: Object.fromEntries(config.nodeSelector.map((entry) => entry.split('=') as [string, string])),
    imagePullSecrets: pullSecret === null ? [] : [{ name: pullSecret }],
  }
  return merged(
    { apiVersion: 'v1', kind: 'Pod', metadata: { name: podName, labels, annotations }, spec },
    config.podOverlay ?? {},
  ) as object
}

/** A pod with the backend's defaults, for checks. */
export const samplePod = (config: KubernetesConfig, limitsCpu = false): object =>
  podOf(config, `lh-doctor-${hex(4)}`, { machine: {}, name: 'doctor', labels: config.tags, pullSecret: null, limitsCpu })

/** Sends a pod without a CPU limit, and again with one if a ResourceQuota or LimitRange needs that. */
export const withCpuLimitIfNeeded = <T>(send: (limitsCpu: boolean) => Promise<T>): Promise<T> =>
  send(false).catch((error: unknown) => {
    if (hasCode(error, /^admission_denied$/) && /limits\.cpu|cpu (?:\w+ )?limit|cpu usage/i.test(errorText(error))) return send(true)
    throw error
  })
