/** Least-privilege custom roles for one backend, in the format of `gcloud iam roles create --file`. */
import type { AccessPolicy } from '../contract.ts'
import type { GcpConfig } from './config.ts'
import { managesRule } from './network.ts'

const compute = (...names: string[]): string[] => names.map((name) => `compute.${name}`)

const reportPermissions = compute('zones.list', 'instances.list', 'instances.get', 'disks.list', 'disks.get')

/** On the backend's project. A Shared VPC's subnet and the guard's service account need grants of their own. */
export const fullPermissions = (config: GcpConfig): string[] => [
  ...reportPermissions,
  ...compute('instances.create', 'instances.delete', 'instances.setLabels', 'instances.setMetadata', 'instances.setTags'),
  ...compute('disks.create', 'disks.delete', 'disks.setLabels', 'zoneOperations.get', 'machineTypes.get'),
  ...([config.image, ...config.allowedImages].some((image) => image.includes('/')) ? compute('images.get', 'images.useReadOnly') : []),
  ...(config.networkProject === null ? compute('subnetworks.use', ...(config.privateAddress ? [] : ['subnetworks.useExternalIp'])) : []),
  ...(managesRule(config) ? compute('firewalls.get', 'firewalls.create', 'networks.updatePolicy', 'globalOperations.get') : []),
  ...(config.guardServiceAccount === null ? [] : compute('instances.setServiceAccount', 'instances.getGuestAttributes')),
]

/** Leases work without these. `doctor` reads quotas, the network and organization policies with them. */
const doctorPermissions = [...compute('regions.get', 'networks.get', 'subnetworks.get'), 'orgpolicy.policy.get']

const role = (name: AccessPolicy['name'], description: string, permissions: string[]): AccessPolicy => ({
  name,
  description,
  document: { title: `Leasehold (${name})`, description, stage: 'GA', includedPermissions: permissions.toSorted() },
})

export const policiesOf = (config: GcpConfig): AccessPolicy[] => [
  role('report', 'Read-only: sweeps report orphans, and nothing can be created or deleted.', reportPermissions),
  role('full', 'Also creates and deletes instances and disks. A role cannot be limited by labels.', [
    ...fullPermissions(config),
    ...doctorPermissions,
  ]),
]
