/**
 * Enforces a policy in the proxy, because moto ignores conditions. The independent evaluator iam-simulate decides. This file only splits
 * each request into the checks that EC2 makes: one for each resource that it names or creates, and one for each set of tags on creation.
 */
import { createRequire } from 'node:module'
import { EC2 } from '@aws-sdk/client-ec2'
import type { AwsProxy, Call } from './proxy.ts'
import { errorReply, listOf, tagsAt, tagsFor } from './query.ts'

/** The evaluator is under the AGPL, so `scripts/test-services.sh` installs it apart from the project's dependencies. */
const requireService = createRequire(new URL('../../../.tmp/iam/', import.meta.url))

export interface Check {
  action: string
  resource: string
  context: Record<string, string>
}

/** By the prefix of an id. */
const resourceTypes = {
  i: 'instance',
  vol: 'volume',
  eni: 'network-interface',
  key: 'key-pair',
  sir: 'spot-instances-request',
  eipalloc: 'elastic-ip',
  sg: 'security-group',
  subnet: 'subnet',
  vpc: 'vpc',
  ami: 'image',
  snap: 'snapshot',
  h: 'dedicated-host',
}

const createdBy = {
  RunInstances: ['instance', 'volume', 'network-interface'],
  ImportKeyPair: ['key-pair'],
  AllocateAddress: ['elastic-ip'],
  AllocateHosts: ['dedicated-host'],
  CreateSecurityGroup: ['security-group'],
}

const prefixed = (source: string, tags: Record<string, string>) =>
  Object.fromEntries(Object.entries(tags).map(([key, value]) => [`aws:${source}/${key}`, value]))

/** A resource that does not exist has no tags. */
const tagsOf = async (ec2: EC2, id: string): Promise<Record<string, string>> => {
  const by = (Name: string) => ({ Filters: [{ Name, Values: [id] }] })
  const readers = {
    eni: async () => (await ec2.describeNetworkInterfaces(by('network-interface-id'))).NetworkInterfaces[0]?.TagSet,
    key: async () => (await ec2.describeKeyPairs()).KeyPairs.find((one) => one.KeyPairId === id)?.Tags,
    sir: async () => (await ec2.describeSpotInstanceRequests(by('spot-instance-request-id'))).SpotInstanceRequests[0]?.Tags,
    h: async () => (await ec2.describeHosts()).Hosts.find((one) => one.HostId === id)?.Tags,
  }
  const tags = readers[id.split('-')[0]] ? await readers[id.split('-')[0]]() : (await ec2.describeTags(by('resource-id'))).Tags
  return Object.fromEntries((tags ?? []).map(({ Key, Value }) => [Key, Value]))
}

const checksOf = async (proxy: AwsProxy, { action: name, region, params }: Call): Promise<Check[]> => {
  const check = (type: string, id: string, context = {}, action = name): Check => ({
    action: `ec2:${action}`,
    resource: `arn:aws:ec2:${region}:${type === 'image' || type === 'snapshot' ? '' : proxy.account}:${type}/${id}`,
    context: { 'aws:RequestedRegion': region, ...context },
  })
  if (name === 'DescribeInstanceAttribute') return [check('instance', params.get('InstanceId'))]
  if (name.startsWith('Describe')) return [{ action: `ec2:${name}`, resource: '*', context: { 'aws:RequestedRegion': region } }]

  const ec2 = new EC2({ region, endpoint: proxy.url, credentials: { accessKeyId: 'console', secretAccessKey: 'dummy' }, maxAttempts: 1 })
  const checks: Check[] = []
  for (const [key, id] of params) {
    const type = key.startsWith('Tag') ? undefined : resourceTypes[/^(\w+)-[0-9a-f]{8,17}$/.exec(id)?.[1]]
    // AWS's authorization reference lists no host among the resources of a launch.
    if (type === undefined || key === 'Placement.HostId') continue
    const existing = prefixed('ResourceTag', await tagsOf(ec2, id))
    checks.push(check(type, id, { ...existing, ...prefixed('RequestTag', tagsAt(params, 'Tag')) }))
  }
  if (name === 'RunInstances') {
    if (params.has('KeyName')) checks.push(check('key-pair', params.get('KeyName')))
    if (!params.has('NetworkInterface.1.SubnetId')) checks.push(check('subnet', 'default'))
  }
  const tagged = listOf(params, 'TagSpecification', '.ResourceType')
  for (const type of new Set([...(createdBy[name] ?? []), ...tagged])) {
    const requested = prefixed('RequestTag', tagsFor(params, type))
    checks.push(check(type, 'new', requested))
    if (tagged.includes(type)) checks.push(check(type, 'new', { ...requested, 'ec2:CreateAction': name }, 'CreateTags'))
  }
  if (checks.length === 0) throw new Error(`the resources of ${name} are unknown`)
  return checks
}

/** @throws if the policy is malformed, or if the action does not take such a resource */
export const isAllowed = async (policy: object, accountId: string, { action, resource, context }: Check): Promise<boolean> => {
  const request = {
    principal: `arn:aws:iam::${accountId}:role/leasehold`,
    action,
    resource: { resource, accountId },
    contextVariables: context,
  }
  const policies = { identityPolicies: [{ name: 'leasehold', policy }], serviceControlPolicies: [], resourceControlPolicies: [] }
  // The default policy of a KMS key leaves the decision to the account's identity policies.
  const delegation = { Effect: 'Allow', Principal: { AWS: `arn:aws:iam::${accountId}:root` }, Action: 'kms:*', Resource: '*' }
  const resourcePolicy = action.startsWith('kms:') ? { Version: '2012-10-17', Statement: [delegation] } : undefined
  const { runSimulation } = requireService('@cloud-copilot/iam-simulate')
  const result = await runSimulation({ request, resourcePolicy, ...policies }, {})
  if (result.resultType === 'error') throw new Error(`${action} on ${resource}: ${JSON.stringify(result.errors)}`)
  return result.overallResult === 'Allowed'
}

/** @returns the checks that were denied so far, each as `ACTION on RESOURCE` */
export const enforce = (proxy: AwsProxy, policy: object): string[] => {
  const denied: string[] = []
  proxy.inject(async (call) => {
    if (call.accessKey === 'console' || call.action === 'GetCallerIdentity') return undefined
    for (const check of await checksOf(proxy, call)) {
      if (await isAllowed(policy, proxy.account, check)) continue
      denied.push(`${check.action} on ${check.resource.split(':').at(-1)}`)
      return errorReply(call.action, 403, 'UnauthorizedOperation')
    }
    return undefined
  })
  return denied
}
