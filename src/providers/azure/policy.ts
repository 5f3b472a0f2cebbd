/** Least-privilege custom roles for one backend. */
import type { AccessPolicy } from '../contract.ts'
import { subscriptionOf, type AzureConfig } from './config.ts'
import { kinds, members } from './resources.ts'

const network = 'Microsoft.Network'
const joinSubnet = `${network}/virtualNetworks/subnets/join/action`
const joinGroup = `${network}/networkSecurityGroups/join/action`
const each = (type: string, ...verbs: string[]): string[] => verbs.map((verb) => `${type}/${verb}`)

const listing = ['Microsoft.Resources/subscriptions/resourceGroups/read', ...kinds.map((kind) => `${members[kind].type}/read`)]

const groupOf = (config: AzureConfig): string =>
  `/subscriptions/${subscriptionOf(config) ?? 'SUBSCRIPTION_ID'}/resourceGroups/${config.resourceGroup}`

/** The actions of the `full` role, by the resource id on which they are needed. The resource group comes first. */
export const neededActions = (config: AzureConfig): [scope: string, actions: string[]][] => {
  const created = kinds.filter((kind) => kind !== 'public-ip' || !config.privateAddress).map((kind) => members[kind].type)
  const inGroup = [
    ...listing,
    ...created.flatMap((type) => each(type, 'write', 'delete', ...(type.startsWith(network) ? ['join/action'] : []))),
    'Microsoft.Resources/tags/write',
    ...(config.subnets.length > 0 ? [] : [...each(`${network}/virtualNetworks`, 'read', 'write'), joinSubnet]),
    ...(config.securityGroups.length > 0
      ? []
      : [...each(`${network}/networkSecurityGroups`, 'read', 'write', 'securityRules/write'), joinGroup]),
  ]
  const on = (entries: readonly (string | null)[], action: (id: string) => string): [string, string[]][] =>
    entries.flatMap((entry) => (entry?.includes('/') ? [[entry.replace(/^[^/]*/, ''), [action(entry)]]] : []))
  const readImage = (id: string): string => `Microsoft.Compute/${/\/galleries\//i.test(id) ? 'galleries/images/versions' : 'images'}/read`
  return [
    [groupOf(config), inGroup],
    ...on(config.subnets, () => joinSubnet),
    ...on(config.securityGroups, () => joinGroup),
    ...on([config.backstopIdentity], () => 'Microsoft.ManagedIdentity/userAssignedIdentities/assign/action'),
    ...on([config.image, ...config.allowedImages], readImage),
  ]
}

/** Without these a lease still works, but learns of a failed operation only from the resource's state. */
const polling = ['Microsoft.Compute', network].map((namespace) => `${namespace}/locations/operations/read`)

/** Only `doctor` needs this, to compare the identity's permissions with the role. */
const listPermissions = 'Microsoft.Authorization/permissions/read'

export const policiesOf = (config: AzureConfig): AccessPolicy[] => {
  const role = (name: AccessPolicy['name'], description: string, needed: [string, string[]][]): AccessPolicy => ({
    name,
    description,
    document: {
      Name: `Leasehold ${name} (${config.resourceGroup})`,
      IsCustom: true,
      Description: description,
      Actions: [...new Set(needed.flatMap(([, actions]) => actions))],
      AssignableScopes: [...new Set(needed.map(([scope]) => scope.replace(/\/providers\/.*/i, '')))],
    },
  })
  return [
    role('report', 'Read-only: sweeps report orphans, and nothing can be created or deleted.', [[groupOf(config), listing]]),
    role('full', 'Also creates and deletes VMs, network interfaces, public IPs and disks in the resource group.', [
      ...neededActions(config),
      [groupOf(config), [...polling, listPermissions]],
    ]),
  ]
}
