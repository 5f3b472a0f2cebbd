/** Tries the permissions of the `full` policy, and names those that cannot be tried. No request here can change anything. */
import type { Image } from '@aws-sdk/client-ec2'
import { errorText } from '../../lib/redact.ts'
import type { DoctorCheck } from '../../model/wire/index.ts'
import { tagWarnings, withBackendTags } from '../cloud/backend-tags.ts'
import { checksOf } from '../cloud/checks.ts'
import { CloudError, hasCode } from '../cloud/errors.ts'
import { ownerTag } from '../cloud/tags.ts'
import type { CallContext, DoctorContext, ResourceIdentity } from '../contract.ts'
import type { Account, Action, Ec2 } from './client.ts'
import { inRegion, type AwsConfig } from './config.ts'
import { launchRequest, placementsOf, tagged } from './create.ts'
import { defaultRegion } from './credentials.ts'
import { spotLaunchError } from './errors.ts'
import { macImage } from './hosts.ts'
import { resolveImage } from './image.ts'
import { findGroup, groupRequest, ruleRequest, vpcOf } from './network.ts'
import { createdKinds } from './policy.ts'
import { priceOf, readsPrices } from './price.ts'
import { checkQuotas } from './quota.ts'
import { idPrefixes, taggedPages } from './read.ts'
import { deletions } from './remove.ts'
import { kinds, tagList } from './resources.ts'

const { ok, problem, failed, openSsh } = checksOf('aws')

const simulate = 'check it with "aws iam simulate-principal-policy"'

const sampleKey = 'ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA'
const placeholder = (prefix: string): string => `${prefix}-${prefix === 'sir' ? '00000000' : '0123456789abcdef0'}`

const hasCustomEndpoint = ({ endpoint }: AwsConfig): boolean =>
  Boolean(endpoint ?? (process.env['AWS_ENDPOINT_URL'] || process.env['AWS_ENDPOINT_URL_EC2']))

/** EC2 answers every dry run with an error, so a success means that an emulator has carried out the request. */
const ignoredDryRun = (action: Action): CloudError =>
  new CloudError(
    'failed',
    'DryRunIgnored',
    `the endpoint carried out ec2:${action} although it was a dry run, so no further permission was tried. Check the endpoint, and undo any change that this request made`,
  )

/** Null if the request would have been allowed. */
const refusalOf = (ec2: Ec2, action: Action, input: object, context: CallContext): Promise<CloudError | null> =>
  ec2.send(action as 'DeleteKeyPair', { ...input, DryRun: true }, context).then(
    () => Promise.reject(ignoredDryRun(action)),
    (error: unknown) => {
      if (hasCode(error, /^DryRunOperation$/)) return null
      if (error instanceof CloudError && ['denied', 'refused', 'unsuitable'].includes(error.failure)) return error
      throw error
    },
  )

/** ReleaseHosts has no dry run, so it must never be sent with the id of a real host. */
const noSuchHost = 'h-00000000000000000'

const checkHostRelease = async (ec2: Ec2, context: CallContext): Promise<DoctorCheck> => {
  const name = `${ec2.region} host release`
  const code = await ec2.send('ReleaseHosts', { HostIds: [noSuchHost] }, context).then(
    ({ Unsuccessful }) => Unsuccessful?.[0]?.Error?.Code ?? 'no error code',
    (error: unknown) => {
      if (error instanceof CloudError && ['denied', 'refused', 'unsuitable'].includes(error.failure)) return error.code
      throw error
    },
  )
  const result = code.endsWith('.NotFound') ? 'was not denied' : 'was refused, as it also is under a policy that depends on tags'
  const message = `ec2:ReleaseHosts could not be confirmed: it has no dry run, and a request for a nonexistent host ${result} (${code})`
  return problem('warning', name, message, simulate)
}

/** These requests have no dry run, and any valid form of them creates something. */
const untried = ({ macHosts, spot }: AwsConfig): DoctorCheck[] => {
  const role = "iam:CreateServiceLinkedRole was not tried, because IAM has no dry run; only the account's first spot launch needs it"
  const hosts = 'ec2:AllocateHosts was not tried, because it has no dry run and a host is billed for 24 hours'
  return [
    spot ? problem('warning', 'spot role', role, simulate) : ok('spot role', role),
    ...(macHosts ? [problem('warning', 'host allocation', hosts, simulate)] : []),
  ]
}

/** The first placement whose type the region offers, as a create would reach it. */
const firstOffered = async (ec2: Ec2, context: CallContext): Promise<{ choice: Record<string, string>; image?: Image }> => {
  let unknown: unknown
  for (const { choice } of placementsOf({ region: ec2.region }, ec2.config))
    try {
      return { choice, image: await resolveImage(ec2, choice['type'] ?? '', ec2.config.image, context) }
    } catch (error) {
      if (!hasCode(error, /^UnknownType$/)) throw error
      unknown ??= error
    }
  throw unknown
}

const checkRegion = async (ec2: Ec2, installation: string, context: CallContext): Promise<DoctorCheck[]> => {
  const { config, region } = ec2
  const denied = new Set<string>()
  const unconfirmed = new Set<string>()
  const errors = new Map<string, unknown>()
  const attempt = <T>(work: Promise<T>): Promise<T | undefined> =>
    work.catch((error: unknown) => {
      if (error instanceof CloudError && error.failure === 'denied' && error.code !== 'PolicyDenied') denied.add(error.action)
      else errors.set(error instanceof CloudError && error.failure === 'failed' ? error.code : errorText(error), error)
      return undefined
    })
  const samples = new Map<string, string>()
  const hosts: ResourceIdentity[] = []
  await Promise.all(
    kinds.map(async (kind) => {
      const page = await attempt(taggedPages(ec2, kind, context).next())
      const own = page && !page.done ? page.value.find(({ tags }) => tags.installation === installation) : undefined
      if (own) samples.set(idPrefixes[kind], own.resource.immutableId)
      if (own && kind === 'dedicated-host') hosts.push(own.resource)
    }),
  )
  const groups = inRegion(config, config.securityGroups, region)
  const { choice, image } = (await attempt(firstOffered(ec2, context))) ?? { choice: placementsOf({ region }, config)[0]?.choice ?? {} }
  const vpc = groups.length > 0 ? undefined : await attempt(vpcOf(ec2, choice['subnet'], context))
  const group = vpc === undefined ? undefined : (await attempt(findGroup(ec2, vpc, context)))?.GroupId
  if (group !== undefined) samples.set('sg', group)

  /**
   * Tries placeholder ids first. EC2 may refuse those, as it does under a policy that depends on tags; then one of this installation's
   * resources is named instead. Some emulators ignore `DryRun`, so a custom endpoint gets a real id only if it enforces permissions.
   */
  const dryRun = (action: Action, input: (id: (prefix: string) => string) => object) => async (): Promise<void> => {
    const needed: string[] = []
    const refusal = await refusalOf(
      ec2,
      action,
      input((prefix) => (needed.push(prefix), placeholder(prefix))),
      context,
    )
    if (refusal === null) return
    if (needed.length === 0) throw action === 'RunInstances' && config.spot ? spotLaunchError(refusal) : refusal
    const mayNameReal = needed.every((prefix) => samples.has(prefix)) && (refusal.failure === 'denied' || !hasCustomEndpoint(config))
    const again = mayNameReal
      ? await refusalOf(
          ec2,
          action,
          input((prefix) => samples.get(prefix) ?? ''),
          context,
        )
      : refusal
    if (mayNameReal && again?.failure === 'denied') throw again
    if (again !== null) unconfirmed.add(again.action)
  }
  const tags = withBackendTags(config, { Name: 'doctor', owner: 'doctor', [ownerTag.ref]: 'doctor' })
  const retag = (id: (prefix: string) => string) => ({ Resources: [id('i')], Tags: tagList({ leasehold_doctor: 'true' }) })
  const key = { KeyName: 'leasehold-doctor', PublicKeyMaterial: Buffer.from(sampleKey), TagSpecifications: [tagged('key-pair', tags)] }
  /** The policy allows this read on any instance, so only a denial matters. */
  const readProtection = async (): Promise<void> => {
    const input = { InstanceId: placeholder('i'), Attribute: 'disableApiTermination' }
    const refusal = await refusalOf(ec2, 'DescribeInstanceAttribute', input, context)
    if (refusal?.failure === 'denied') throw refusal
  }
  const runs = [
    dryRun('DescribeRegions', () => ({})),
    readProtection,
    dryRun('ImportKeyPair', () => key),
    dryRun('CreateTags', retag),
    dryRun('DeleteTags', retag),
    ...createdKinds(config).map((kind) => dryRun(deletions[kind].action, (id) => deletions[kind].input(id(idPrefixes[kind])))),
  ]
  if (image)
    runs.push(dryRun('RunInstances', () => launchRequest(ec2, { choice, image, diskGB: config.diskGB, groups, tags, instanceTags: {} })))
  if (config.elasticIp)
    runs.push(
      dryRun('AllocateAddress', () => ({ Domain: 'vpc', TagSpecifications: [tagged('elastic-ip', tags)] })),
      dryRun('AssociateAddress', (id) => ({ AllocationId: id('eipalloc'), InstanceId: id('i') })),
    )
  if (vpc !== undefined)
    runs.push(
      dryRun('CreateSecurityGroup', () => groupRequest(ec2, vpc)),
      dryRun('AuthorizeSecurityGroupIngress', (id) => ruleRequest(id('sg'), config.sshCidrs[0] ?? '')),
      dryRun('ModifyNetworkInterfaceAttribute', (id) => ({ NetworkInterfaceId: id('eni'), Groups: [id('sg')] })),
    )
  /** EC2 may refuse the launch because the host is occupied, which says nothing about the permission. */
  const launchOn = async ({ nativeId, facts: { type = '', zone = '' } }: ResourceIdentity): Promise<boolean> => {
    const mac = await resolveImage(ec2, type, macImage, context)
    const launch = { choice: { ...choice, market: '', type, zone, host: nativeId }, image: mac, diskGB: config.diskGB, groups, tags }
    const refusal = await refusalOf(ec2, 'RunInstances', launchRequest(ec2, { ...launch, instanceTags: {} }), context).catch(
      (error: unknown) => {
        if (error instanceof CloudError && error.failure === 'capacity') return error
        throw error
      },
    )
    if (refusal?.failure === 'denied') throw refusal
    return refusal === null
  }
  // One at a time, so that an endpoint that ignores `DryRun` carries out at most one request.
  for (const run of runs) {
    await attempt(run())
    const ignored = errors.get('DryRunIgnored')
    if (ignored) return [failed(region, ignored)]
  }
  const hostChecks: DoctorCheck[] = []
  if (config.macHosts) {
    const release = await attempt(checkHostRelease(ec2, context))
    if (release) hostChecks.push(release)
    const launches = hosts[0] ? await attempt(launchOn(hosts[0])) : false
    const message = 'ec2:RunInstances on a dedicated host could not be confirmed: its dry run needs a free host'
    if (launches === false)
      hostChecks.push(problem('warning', `${region} host launch`, message, 'run doctor again when a host is available'))
  }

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
  const resolved = config.image === image?.ImageId ? '' : `; ${config.image} is ${image?.ImageId}`
  if (checks.length === 0) checks.push(ok(region, `dry runs confirmed the permissions for Linux machines${resolved}`))
  return [...checks, ...hostChecks]
}

/** A failure is only a warning, because leases work without prices. */
const checkPrices = async (account: Account, location: string, context: CallContext): Promise<DoctorCheck[]> => {
  const markets = { 'pricing:GetProducts': '', 'ec2:DescribeSpotPriceHistory': 'spot' }
  if (!(await readsPrices(account, location)))
    return [ok('prices', `${Object.keys(markets).join(' and ')} were not tried, because this backend reads no prices from AWS`)]
  const { choice } = placementsOf({ region: location }, account.in(location).config)[0] ?? {}
  const remedy = 'attach the full policy from "leasehold backend policy", or give the backend a price table'
  return Promise.all(
    Object.entries(markets).map(([action, market]) =>
      priceOf(account, { location, choice: { ...choice, market } }, context).then(
        () => ok('prices', `${action} is allowed`),
        (error: unknown) => problem('warning', 'prices', `${action} failed, so costs may be unknown: ${errorText(error)}`, remedy),
      ),
    ),
  )
}

export const checkBackend = async (
  signIn: () => Promise<Account>,
  config: AwsConfig,
  installation: string,
  context: DoctorContext,
): Promise<DoctorCheck[]> => {
  let account: Account
  try {
    account = await signIn()
  } catch (error) {
    return [failed('account', error)]
  }
  const names = config.regions.length > 0 ? config.regions : [await defaultRegion(config)]
  const regions = await Promise.all([
    ...names.map((region) => checkRegion(account.in(region), installation, context)),
    ...names.slice(0, 1).map((region) => checkPrices(account, region, context)),
    checkQuotas(account, names, context),
  ])
  const open = config.securityGroups.length === 0 && !config.privateAddress ? openSsh(config.sshCidrs) : []
  return [
    ok('account', `signed in as ${account.arn}`),
    ...regions.flat(),
    ...untried(config),
    ...open,
    ...tagWarnings(checksOf('aws'), config, context.policyLabels),
  ]
}
