/** Pods in one Kubernetes namespace. Importing this module loads no SDK and contacts nothing; the first call for a backend does. */
import { errorText } from '../../lib/redact.ts'
import { collect } from '../../lib/remote/marks.ts'
import { quote } from '../../lib/shell-variables.ts'
import { hasCode, isFailure } from '../cloud/errors.ts'
import { cloudBackends, cloudProvider } from '../cloud/provider.ts'
import type { CallContext, Config, Provider } from '../contract.ts'
import { connect, type Cluster } from './client.ts'
import { defaultTiming, labelProblem, location, parseKubernetesConfig, type KubernetesConfig } from './config.ts'
import { createPod } from './create.ts'
import { checkBackend, describeTarget } from './doctor.ts'
import { execIn } from './exec.ts'
import { checkOverlay } from './overlay.ts'
import { samplePod } from './pod.ts'
import { policiesOf } from './policy.ts'
import { findPods, inspectGroup, listNamespace, listPage, readResource } from './read.ts'
import { pollDeletion, removeObject } from './remove.ts'
import { container, kinds, topology, type Kind } from './resources.ts'
import { livePod, rearm, relabel } from './update.ts'

const parse = (given: unknown): KubernetesConfig => {
  const config = parseKubernetesConfig(given)
  if (config.podOverlay) checkOverlay(samplePod({ ...config, podOverlay: null }), config.podOverlay, container)
  return config
}

export const createKubernetesProvider = (): Provider => {
  const { timing, configOf, clientOf } = cloudBackends(defaultTiming, parse, connect)
  const open = (given: Config, context: CallContext): Cluster => clientOf(given)(context)

  return cloudProvider(timing, {
    name: 'kubernetes',
    ownerKind: 'pod',
    kinds,
    locations: [location],
    backstop: 'destroys',
    backstopReadsLabels: true,
    exec: true,
    runsSetup: true,
    createIsRepeatable: true,
    writesMac: true,
    writesLabels: true,
    countsRequests: true,

    parseConfig: (given) => ({ ...configOf(given) }),
    async completeConfig(given, call) {
      const cluster = open(given, call)
      await cluster.identify()
      const { context, namespace } = await cluster.credentials()
      return { ...given, context, namespace }
    },
    async scope(given, context) {
      const cluster = open(given, context)
      try {
        return { kind: 'known', scope: await cluster.identify(), description: await describeTarget(cluster) }
      } catch (error) {
        if (hasCode(error, /^namespace_missing$/)) return { kind: 'unknown', error: errorText(error), missing: 'namespace_missing' }
        throw error
      }
    },
    doctor: (given, context) => checkBackend(open(given, context), configOf(given), context.policyLabels),
    policy: (given) => policiesOf(configOf(given)),

    machineChoices(given) {
      const { types, allowedTypes, image, allowedImages, diskGB, maxDiskGB } = configOf(given)
      return { types: [...types, ...allowedTypes], images: [image, ...allowedImages], maxDiskGB: Math.max(diskGB ?? 0, maxDiskGB) }
    },
    placements: ({ type }, given) =>
      (type === undefined ? configOf(given).types : [type]).map((one) => ({ location, choice: { type: one } })),
    labelProblem,
    create: (request, context) => createPod(open(request.config, context), configOf(request.config), request, context),
    find: async (ref, given, context, attempt) => ({
      kind: 'complete',
      found: await findPods(open(given, context), ref, attempt?.attemptToken),
      contradictions: [],
    }),
    read: (resource, given, context) => readResource(open(given, context), configOf(given), resource, context),

    topology: () => topology,
    inspect: async (group, given, context) => ({
      kind: 'complete',
      members: await inspectGroup(open(given, context), configOf(given), group),
    }),
    remove: (resource, given, context, precondition) => removeObject(open(given, context), configOf(given), resource, precondition),
    poll: (resource, _operation, given, context) => pollDeletion(open(given, context), configOf(given), resource),
    manualRemoval({ kind, nativeId }, given) {
      const { context, namespace } = configOf(given)
      return `kubectl delete ${kind} ${nativeId} --wait=false --namespace ${namespace}${context === null ? '' : ` --context ${quote(context)}`}`
    },
    list: (_locations, given, context) => listNamespace(open(given, context), context),
    async mayList(_location, kind, given, context) {
      try {
        await listPage(open(given, context), kind as Kind, { limit: '1' })
        return true
      } catch (error) {
        if (isFailure(error, 'denied')) return false
        throw error
      }
    },

    async outputOf({ nativeId, immutableId }, words, given, context) {
      const exec = await execIn(await open(given, context).credentials(), nativeId, immutableId)
      return (await collect(await exec(words, false), '', context.signal)).output
    },
    refreshAccess: (resource, given, context) => livePod(open(given, context), resource).then(() => ({ warning: null })),
    rearm: (resource, seconds, given, context) => rearm(open(given, context), resource, seconds, context),
    relabel: (resource, request, given, context) => relabel(open(given, context), resource, request),
  })
}
