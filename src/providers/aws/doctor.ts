/** Tries every permission of the `full` policy. Each request that could change something has `DryRun` set. */
import { errorText } from '../../lib/redact.ts'
import type { DoctorCheck } from '../../model/wire/index.ts'
import { ownerTag } from '../cloud/tags.ts'
import type { CallContext } from '../contract.ts'
import type { Account, Action, Ec2 } from './client.ts'
import { inRegion, type AwsConfig } from './config.ts'
import { launchRequest, placementsOf, tagged } from './create.ts'
import { AwsError, hasCode } from './errors.ts'
import { resolveImage } from './image.ts'
import { findGroup, groupRequest, ruleRequest, vpcOf } from './network.ts'
import { createdKinds } from './policy.ts'
import { idPrefixes, taggedPages } from './read.ts'
import { deletions } from './remove.ts'
import { kinds, tagList, type Kind } from './resources.ts'

const ok = (name: string, message: string): DoctorCheck => ({ name: `aws: ${name}`, level: 'ok', message, remedy: null })
const problem = (level: 'warning' | 'error', name: string, message: string, remedy: string): DoctorCheck => ({
  name: `aws: ${name}`,
  level,
  message,
  remedy,
})

/** Error messages end with their next step, which becomes the remedy. */
const failed = (name: string, error: unknown): DoctorCheck => {
  const text = errorText(error)
  const [, message = text, remedy = 'check the network and the settings of the backend'] = /^(.*)\. ([A-Z].*)$/s.exec(text) ?? []
  return problem('error', name, message, remedy)
}

const sampleKey = 'ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA'
const placeholder = (prefix: string): string => `${prefix}-${prefix === 'sir' ? '00000000' : '0123456789abcdef0'}`

const checkRegion = async (ec2: Ec2, installation: string, context: CallContext): Promise<DoctorCheck[]> => {
  const { config, region } = ec2
  const denied = new Set<string>()
  const unconfirmed = new Set<string>()
  const errors = new Map<string, unknown>()
  const attempt = <T>(work: Promise<T>): Promise<T | undefined> =>
    work.catch((error: unknown) => {
      if (error instanceof AwsError && error.failure === 'denied') denied.add(error.action)
      else errors.set(error instanceof AwsError && error.failure === 'failed' ? error.code : errorText(error), error)
      return undefined
    })
  // A policy that depends on tags cannot allow a request for a placeholder id, so a refusal of one proves nothing.
  const dryRun = (action: Action, input: object, target: 'real' | 'placeholder' = 'real'): Promise<unknown> =>
    attempt(
      ec2.send(action as 'DeleteKeyPair', { ...input, DryRun: true }, context).catch((error: unknown) => {
        if (hasCode(error, /^DryRunOperation$/)) return
        const isInconclusive =
          error instanceof AwsError && (error.failure === 'refused' || (error.failure === 'denied' && target !== 'real'))
        if (!isInconclusive) throw error
        unconfirmed.add(`ec2:${action}`)
      }),
    )

  const samples = new Map<Kind, string>()
  await Promise.all(
    kinds.map(async (kind) => {
      const page = await attempt(taggedPages(ec2, kind, context).next())
      const own = page && !page.done ? page.value.find(({ tags }) => tags.installation === installation) : undefined
      if (own) samples.set(kind, own.resource.immutableId)
    }),
  )
  const idOf = (kind: Kind): string => samples.get(kind) ?? placeholder(idPrefixes[kind])
  const on = (...needed: Kind[]) => (needed.every((kind) => samples.has(kind)) ? 'real' : 'placeholder')
  const tags = { [ownerTag.ref]: 'doctor' }
  const retag = { Resources: [idOf('instance')], Tags: tagList({ leasehold_doctor: 'true' }) }
  const { choice = {} } = placementsOf({ region }, config)[0] ?? {}
  const groups = inRegion(config, config.securityGroups, region)
  const image = await attempt(resolveImage(ec2, choice['type'] ?? '', config.image, context))
  const vpc = groups.length > 0 ? undefined : await attempt(vpcOf(ec2, choice['subnet'], context))
  const group = vpc === undefined ? undefined : (await attempt(findGroup(ec2, vpc, context)))?.GroupId
  const groupId = group ?? placeholder('sg')
  await Promise.all([
    image && dryRun('RunInstances', launchRequest(ec2, { choice, image, diskGB: config.diskGB, groups, tags, instanceTags: {} })),
    dryRun('ImportKeyPair', {
      KeyName: 'leasehold-doctor',
      PublicKeyMaterial: Buffer.from(sampleKey),
      TagSpecifications: [tagged('key-pair', tags)],
    }),
    dryRun('CreateTags', retag, on('instance')),
    dryRun('DeleteTags', retag, on('instance')),
    ...createdKinds(config).map((kind) => dryRun(deletions[kind].action, deletions[kind].input(idOf(kind)), on(kind))),
    ...(config.elasticIp
      ? [
          dryRun('AllocateAddress', { Domain: 'vpc', TagSpecifications: [tagged('elastic-ip', tags)] }),
          dryRun('AssociateAddress', { AllocationId: idOf('elastic-ip'), InstanceId: idOf('instance') }, on('elastic-ip', 'instance')),
        ]
      : []),
    ...(vpc === undefined
      ? []
      : [
          dryRun('CreateSecurityGroup', groupRequest(ec2, vpc)),
          dryRun('AuthorizeSecurityGroupIngress', ruleRequest(groupId, config.sshCidrs[0] ?? ''), group ? 'real' : 'placeholder'),
          dryRun(
            'ModifyNetworkInterfaceAttribute',
            { NetworkInterfaceId: idOf('network-interface'), Groups: [groupId] },
            group ? on('network-interface') : 'placeholder',
          ),
        ]),
  ])

  const checks = [...errors.values()].map((error) => failed(region, error))
  const names = (actions: Set<string>): string => [...actions].toSorted().join(', ')
  if (denied.size > 0)
    checks.push(problem('error', region, `missing permissions: ${names(denied)}`, 'attach the full policy from "leasehold backend policy"'))
  if (unconfirmed.size > 0)
    checks.push(
      problem(
        'warning',
        region,
        `dry runs could not confirm ${names(unconfirmed)}; a policy that depends on tags can only be tried on an existing resource`,
        'run doctor again while a lease is active',
      ),
    )
  return checks.length > 0 ? checks : [ok(region, `dry runs confirmed every permission; ${config.image} is ${image?.ImageId}`)]
}

export const checkBackend = async (
  signIn: () => Promise<Account>,
  config: AwsConfig,
  installation: string,
  context: CallContext,
): Promise<DoctorCheck[]> => {
  let account: Account
  try {
    account = await signIn()
  } catch (error) {
    return [failed('account', error)]
  }
  const regions = await Promise.all(config.regions.map((region) => checkRegion(account.in(region), installation, context)))
  const isOpen = config.securityGroups.length === 0 && !config.privateAddress && config.sshCidrs.includes('0.0.0.0/0')
  const open = problem('warning', 'ssh', 'port 22 is open to all addresses (0.0.0.0/0)', "set the backend's sshCidrs to your own networks")
  return [ok('account', `signed in as ${account.arn}`), ...regions.flat(), ...(isOpen ? [open] : [])]
}
