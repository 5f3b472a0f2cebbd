/** Least-privilege Roles for one backend. None needs a cluster-wide permission. */
import type { AccessPolicy } from '../contract.ts'
import { claimsResource, ephemeralVolumes } from './claims.ts'
import type { KubernetesConfig } from './config.ts'
import { companionsOf, kinds } from './resources.ts'

type Rules = Record<string, string[]>

/** A Role that allows `get` on namespaces covers only its own. */
const reportRules = ({ podOverlay }: KubernetesConfig): Rules => ({
  namespaces: ['get'],
  ...Object.fromEntries(kinds.map((kind) => [`${kind}s`, ['list']])),
  pods: ['get', 'list'],
  ...(ephemeralVolumes(podOverlay).length > 0 ? { [claimsResource]: ['get'] } : {}),
})

/** Verbs by resource. A WebSocket exec needs `get`, and on newer clusters also `create`. */
export const fullRules = (config: KubernetesConfig): Rules => {
  const companions = companionsOf(config)
  return {
    ...reportRules(config),
    ...Object.fromEntries(['pod', ...companions].map((kind) => [`${kind}s`, ['get', 'list', 'create', 'patch', 'delete']])),
    events: ['list'],
    'pods/exec': ['get', 'create'],
    // Some clusters require this for an owner reference with blockOwnerDeletion.
    ...(companions.length > 0 ? { 'pods/finalizers': ['update'] } : {}),
  }
}

export const policiesOf = (config: KubernetesConfig): AccessPolicy[] => {
  const role = (name: AccessPolicy['name'], description: string, rules: Rules): AccessPolicy => ({
    name,
    description,
    document: {
      apiVersion: 'rbac.authorization.k8s.io/v1',
      kind: 'Role',
      metadata: { name: `leasehold-${name}`, ...(config.namespace === null ? {} : { namespace: config.namespace }) },
      rules: Object.entries(rules).map(([resource, verbs]) => ({ apiGroups: [''], resources: [resource], verbs })),
    },
  })
  return [
    role('report', 'Read-only: sweeps report orphans, and nothing can be created or deleted.', reportRules(config)),
    role('full', 'Also creates, enters and deletes pods in the namespace.', fullRules(config)),
  ]
}
