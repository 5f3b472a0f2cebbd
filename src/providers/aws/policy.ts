/** Least-privilege IAM policies for one backend. */
import { ownerTag } from '../cloud/tags.ts'
import type { AccessPolicy } from '../contract.ts'
import type { Action } from './client.ts'
import type { AwsConfig } from './config.ts'
import { sharedTag } from './network.ts'
import { deletions } from './remove.ts'
import { kinds, sources, type Kind } from './resources.ts'

/** The kinds that this backend creates for a lease. Hosts must stay out: `doctor` tries to delete these, and ReleaseHosts has no dry run. */
export const createdKinds = (config: AwsConfig): Kind[] =>
  kinds.filter((kind) => kind !== 'dedicated-host' && (kind !== 'elastic-ip' || config.elasticIp))

/** By the start of a region's name. */
const partitions = {
  'us-gov-': '-us-gov',
  'cn-': '-cn',
  'eusc-': '-eusc',
  'us-iso-': '-iso',
  'us-isob-': '-iso-b',
  'eu-isoe-': '-iso-e',
  'us-isof-': '-iso-f',
}

export const partitionOf = (region = ''): string =>
  `aws${Object.entries(partitions).find(([start]) => region.startsWith(start))?.[1] ?? ''}`

const conditionOf = (Condition: object): object => (Object.keys(Condition).length === 0 ? {} : { Condition })

/** The statements for `kmsKey`, `instanceProfile` and `connectById`. */
const optionalStatements = ({ kmsKey, instanceProfile, connectById, account, regions }: AwsConfig): object[] => {
  const arn = `arn:${partitionOf(regions[0])}`
  const allow = (Sid: string, Action: string[], Resource: string[], Condition = {}): object => ({
    Sid,
    Effect: 'Allow',
    Action,
    Resource,
    ...conditionOf(Condition),
  })
  const useKey = ['CreateGrant', 'Decrypt', 'DescribeKey', 'GenerateDataKeyWithoutPlaintext', 'ReEncrypt*'].map((name) => `kms:${name}`)
  const [role, toEc2] = [`${arn}:iam::${account ?? '*'}:role/${instanceProfile}`, { StringLike: { 'iam:PassedToService': 'ec2.*' } }]
  // Without this condition, a session that names no document opens a shell, with no SSH key.
  const onlySsh = { BoolIfExists: { 'ssm:SessionDocumentAccessCheck': 'true' } }
  const sessions = [
    allow('ConnectToTagged', ['ssm:StartSession'], [`${arn}:ec2:*:*:instance/*`], {
      Null: { [`aws:ResourceTag/${ownerTag.ref}`]: 'false' },
      ...onlySsh,
    }),
    allow('ConnectWithSsh', ['ssm:StartSession'], [`${arn}:ssm:*:*:document/AWS-StartSSHSession`], onlySsh),
    allow('OpenSession', ['ssmmessages:OpenDataChannel'], [`${arn}:ssm:*:*:session/*`]),
  ]
  return [
    ...(kmsKey ? [allow('UseDiskKey', useKey, kmsKey, { StringLike: { 'kms:ViaService': 'ec2.*' } })] : []),
    ...(instanceProfile ? [allow('PassInstanceRole', ['iam:PassRole'], [role], toEc2)] : []),
    ...(connectById ? sessions : []),
  ]
}

export const policiesOf = (config: AwsConfig): AccessPolicy[] => {
  const allow = (Sid: string, actions: Action[], types: string[] | '*', condition: Record<string, object> = {}): object => ({
    Sid,
    Effect: 'Allow',
    Action: actions.map((action) => `ec2:${action}`),
    Resource: types === '*' ? '*' : types.map((type) => `arn:${partitionOf(config.regions[0])}:ec2:*:*:${type}/*`),
    ...conditionOf(
      config.regions.length === 0
        ? condition
        : { ...condition, StringEquals: { 'aws:RequestedRegion': config.regions, ...condition['StringEquals'] } },
    ),
  })
  const has = (source: 'RequestTag' | 'ResourceTag', tag: string) => ({ Null: { [`aws:${source}/${tag}`]: 'false' } })
  const ifAddress = <T>(...items: T[]): T[] => (config.elasticIp ? items : [])
  const ifGroup = <T>(...items: T[]): T[] => (config.securityGroups.length === 0 ? items : [])
  const ifMac = <T>(...items: T[]): T[] => (config.macHosts ? items : [])
  const creates: Action[] = ['RunInstances', 'ImportKeyPair', ...ifAddress<Action>('AllocateAddress')]
  const owned = ['instance', 'volume', 'network-interface', 'spot-instances-request', ...ifAddress('elastic-ip')]

  const list = allow('List', ['DescribeRegions', ...kinds.map((kind) => sources[kind].action)], '*')
  const manage = [
    allow(
      'PrepareLaunch',
      [
        'DescribeImages',
        'DescribeInstanceAttribute',
        'DescribeInstanceTypes',
        ...(config.subnets.length > 0 ? ['DescribeSubnets' as const] : ifGroup<Action>('DescribeVpcs')),
        ...ifGroup<Action>('DescribeSecurityGroups'),
      ],
      '*',
    ),
    allow('CreateTagged', creates, [...owned, 'key-pair'], has('RequestTag', ownerTag.ref)),
    allow('LaunchFrom', ['RunInstances'], ['image', 'snapshot', 'subnet', 'security-group', 'key-pair']),
    allow('TagOnCreate', ['CreateTags'], '*', {
      StringEquals: { 'ec2:CreateAction': [...creates, ...ifGroup('CreateSecurityGroup'), ...ifMac('AllocateHosts')] },
    }),
    allow(
      'ChangeTagged',
      ['CreateTags', 'DeleteTags', ...ifAddress<Action>('AssociateAddress'), ...ifGroup<Action>('ModifyNetworkInterfaceAttribute')],
      ['instance', 'network-interface', 'volume', ...ifAddress('elastic-ip')],
      has('ResourceTag', ownerTag.ref),
    ),
    allow(
      'DeleteTagged',
      createdKinds(config).map((kind) => deletions[kind].action),
      [...owned, 'key-pair'],
      has('ResourceTag', ownerTag.ref),
    ),
    ...ifGroup(
      allow('CreateSshGroup', ['CreateSecurityGroup'], ['security-group'], has('RequestTag', sharedTag)),
      allow('CreateSshGroupInVpc', ['CreateSecurityGroup'], ['vpc']),
      allow(
        'UseSshGroup',
        ['AuthorizeSecurityGroupIngress', 'ModifyNetworkInterfaceAttribute'],
        ['security-group'],
        has('ResourceTag', sharedTag),
      ),
    ),
    ...ifMac(
      allow('AllocateTaggedHosts', ['AllocateHosts'], ['dedicated-host'], has('RequestTag', ownerTag.ref)),
      allow('UseTaggedHosts', ['RunInstances', 'ReleaseHosts'], ['dedicated-host'], has('ResourceTag', ownerTag.ref)),
    ),
    { Sid: 'ReadPrices', Effect: 'Allow', Action: ['pricing:GetProducts', 'ec2:DescribeSpotPriceHistory'], Resource: '*' },
    { Sid: 'ReadQuotas', Effect: 'Allow', Action: ['servicequotas:GetServiceQuota'], Resource: '*' },
    ...optionalStatements(config),
    {
      Sid: 'FirstSpotLaunch',
      Effect: 'Allow',
      Action: ['iam:CreateServiceLinkedRole'],
      Resource: '*',
      Condition: { StringEquals: { 'iam:AWSServiceName': 'spot.amazonaws.com' } },
    },
  ]
  const document = (...Statement: object[]): AccessPolicy['document'] => ({ Version: '2012-10-17', Statement })
  return [
    { name: 'report', description: 'Read-only: sweeps report orphans, and nothing can be created or deleted.', document: document(list) },
    {
      name: 'full',
      description: 'Also creates machines, and deletes resources that have Leasehold tags.',
      document: document(list, ...manage),
    },
  ]
}
