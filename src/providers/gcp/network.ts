/** The network of a machine and its SSH firewall rule. Both are shared between machines and are never deleted. */
import { sha256 } from '../../lib/sha256.ts'
import { hasCode } from '../cloud/errors.ts'
import type { CallContext } from '../contract.ts'
import { change, orMissing, type Gcp } from './client.ts'
import type { GcpConfig } from './config.ts'

export const rulePrefix = 'leasehold-ssh-'

export interface Firewall {
  sourceRanges?: string[]
  disabled?: boolean
}

/** Names both the rule and its target tag. Backends with different CIDR blocks never edit each other's rules. */
export const ruleName = ({ network, sshCidrs }: GcpConfig): string =>
  `${rulePrefix}${sha256([network, ...sshCidrs.toSorted()].join()).slice(0, 12)}`

export const managesRule = ({ networkTags }: GcpConfig): boolean => networkTags.length === 0

export const interfaceOf = ({ config }: Gcp, region: string): object => {
  const host = `projects/${config.networkProject ?? config.project}`
  return {
    network: `${host}/global/networks/${config.network}`,
    ...(config.subnet === null ? {} : { subnetwork: `${host}/regions/${region}/subnetworks/${config.subnet}` }),
    accessConfigs: config.privateAddress ? [] : [{ type: 'ONE_TO_ONE_NAT', name: 'External NAT' }],
  }
}

export const readRule = (gcp: Gcp, name: string, context: CallContext): Promise<Firewall | null> =>
  orMissing<Firewall>(gcp, { permission: 'compute.firewalls.get', path: `${gcp.root}/global/firewalls/${name}` }, context)

/** Creates the rule if it is missing. A rule that an operator has edited or disabled is returned as it is. */
export const ensureRule = async (gcp: Gcp, context: CallContext): Promise<Firewall> => {
  const { config, root } = gcp
  const name = ruleName(config)
  const existing = await readRule(gcp, name, context)
  if (existing) return existing
  const body = {
    name,
    description: 'SSH access to Leasehold machines',
    network: `${root}/global/networks/${config.network}`,
    direction: 'INGRESS',
    allowed: [{ IPProtocol: 'tcp', ports: ['22'] }],
    sourceRanges: config.sshCidrs,
    targetTags: [name],
  }
  const request = { permission: 'compute.firewalls.create', method: 'POST', path: `${root}/global/firewalls`, body } as const
  await change(gcp, null, request, context).catch((error: unknown) => {
    if (!hasCode(error, /^(?:alreadyExists|RESOURCE_ALREADY_EXISTS|resourceNotReady)$/)) throw error
  })
  return body
}
