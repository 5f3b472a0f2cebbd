/** The settings of an `aws` backend. `docs/reference/providers.md` describes each. */
import { readTagSettings, type TagRules, type TagSettings } from '../cloud/backend-tags.ts'
import { readMachineSettings, readSizeSettings, type MachineSettings, type SizeSettings } from '../cloud/machines.ts'
import { ifSet, readSettings, urlFormat, type Format } from '../cloud/settings.ts'
import { ConfigError, type Timing } from '../contract.ts'

export const defaultTiming: Required<Timing> = {
  visibilitySeconds: 300,
  createDeadlineSeconds: 180,
  callDeadlineSeconds: 60,
  bootDeadlineSeconds: 600,
  backstopSeconds: 300,
  marginSeconds: 600,
}

export const fallbackRegion = 'us-east-1'

/** None is burstable, because CPU credits are billed beyond the list price. The Free Plan allows the first two; the third is for other regions. */
export const defaultTypes = ['c7i-flex.large', 'm7i-flex.large', 'c6i.large']
export const formerTypes = ['t3.medium', 't3a.medium']

/** EC2 allows 50 tags, and Leasehold needs up to 30. It restricts the keys of an instance that reads its tags from the metadata service. */
export const tagRules: TagRules = {
  key: [/^(?!aws:|\.\.?$|_index$)[\w+,.@:-]{1,127}$/i, 'up to 127 letters, digits and + , . @ : _ -, without the prefix aws:'],
  value: [/^\P{Cc}{0,256}$/u, 'one line of up to 256 characters'],
  most: 20,
  written: ['Name'],
}

export interface AwsConfig extends Required<Timing>, MachineSettings, SizeSettings, TagSettings {
  /** Empty until `completeConfig` has pinned the default. */
  regions: string[]
  /** Pinned by `completeConfig`. Credentials of any other account are refused. */
  account: string | null
  profile: string | null
  credentialsFile: string | null
  envPrefix: string | null
  endpoint: string | null
  priceEndpoint: string | null
  zones: string[]
  /** Each is `ID` in the first region, or `REGION/ID`. The same goes for `securityGroups`. */
  subnets: string[]
  securityGroups: string[]
  elasticIp: boolean
  macHosts: boolean
  /** One key ARN for each region. */
  kmsKey?: string[]
  instanceProfile?: string
  connectById?: boolean
  metadataUrl: string
  pageSize: number
  batchMilliseconds: number
}

const regionName = String.raw`[a-z]{2,4}(?:-[a-z]+)+-\d{1,2}`
const region: Format = [new RegExp(`^${regionName}$`), 'a region such as eu-west-1']
const zone: Format = [new RegExp(`^${regionName}[a-z0-9-]+$`), 'a zone such as eu-west-1a']
const regional = (prefix: string): Format => [
  new RegExp(`^(?:${regionName}/)?${prefix}-[0-9a-f]{8,17}$`),
  `${prefix}-ID or REGION/${prefix}-ID`,
]
const type: Format = [/^[a-z][a-z0-9-]*\.[a-z0-9-]+$/, 'an instance type such as t3.medium']
export const imageFormat: Format = [
  /^(?:ami-[0-9a-f]{8,17}|ubuntu-\d\d\.\d\d|(?:\d{12}|self|amazon)\/[ -~]{1,128})$/,
  'an AMI id, ubuntu-YY.MM or OWNER/NAME-PATTERN',
]

/** The ids among `entries` that are in this region. */
export const inRegion = (config: AwsConfig, entries: readonly string[], name: string): string[] =>
  entries.flatMap((entry) => {
    const [id = '', where = config.regions[0]] = entry.split('/').reverse()
    return where === name ? [id] : []
  })

export const zonesIn = (config: AwsConfig, name: string): string[] =>
  config.zones.filter((one) => one.startsWith(name) && !/\d/.test(one.charAt(name.length)))

export const keyIn = ({ kmsKey }: AwsConfig, name: string): string | undefined => kmsKey?.find((arn) => arn.split(':')[3] === name)

const checkCombination = (config: AwsConfig): void => {
  const refuse = (wrong: boolean, message: string): void => {
    if (wrong) throw new ConfigError(message)
  }
  refuse(config.envPrefix !== null && (config.profile ?? config.credentialsFile) !== null, 'set envPrefix or a profile, not both')
  refuse(config.zones.length > 0 && config.subnets.length > 0, 'set zones or subnets, not both: a subnet determines its zone')
  refuse(config.elasticIp && config.privateAddress, 'set elasticIp or privateAddress, not both')
  if (config.regions.length === 0) return
  for (const one of config.zones)
    refuse(!config.regions.some((name) => zonesIn(config, name).includes(one)), `zone ${one} is in none of the regions; add its region`)
  for (const name of config.kmsKey ? config.regions : [])
    refuse(!keyIn(config, name), `kmsKey has no key in region ${name}; list one for each region`)
  for (const key of ['subnets', 'securityGroups'] as const)
    for (const name of config[key].length === 0 ? [] : config.regions)
      refuse(inRegion(config, config[key], name).length === 0, `${key} has no entry for region ${name}; add one as ${name}/ID`)
}

export const parseAwsConfig = (given: unknown): AwsConfig => {
  const read = readSettings('aws', given)
  const first = read.text('region', region)
  const config: AwsConfig = {
    regions: [...new Set([...(first === null ? [] : [first]), ...(read.list('regions', region) ?? [])])],
    account: read.text('account', [/^\d{12}$/, 'a 12-digit account id']),
    profile: read.text('profile', [/^[\w.@+=,/:-]{1,128}$/, 'a profile name']),
    credentialsFile: read.text('credentialsFile', [/^\/[^\0\n]+$/, 'an absolute path']),
    envPrefix: read.text('envPrefix', [/^(?!AKIA|ASIA)[A-Z][A-Z0-9_]{0,63}$/, 'the prefix of variable names, such as CI_AWS']),
    endpoint: read.text('endpoint', urlFormat),
    priceEndpoint: read.text('priceEndpoint', urlFormat),
    ...readMachineSettings(read, { type, image: imageFormat }, { types: defaultTypes, image: 'ubuntu-24.04', user: 'ubuntu' }),
    ...readSizeSettings(read),
    zones: read.list('zones', zone) ?? [],
    subnets: read.list('subnets', regional('subnet')) ?? [],
    securityGroups: read.list('securityGroups', regional('sg')) ?? [],
    elasticIp: read.flag('elasticIp') ?? false,
    macHosts: read.flag('macHosts') ?? false,
    ...readTagSettings(read, tagRules),
    ...ifSet({
      kmsKey: read.list('kmsKey', [/^arn:aws[a-z-]*:kms:[a-z\d-]+:\d{12}:key\/[\w-]+$/, 'the ARN of a KMS key, not of an alias']),
      instanceProfile: read.text('instanceProfile', [/^[\w+=,.@-]{1,128}$/, 'the name of an instance profile']),
      connectById: read.flag('connectById'),
    }),
    metadataUrl: read.text('metadataUrl', urlFormat) ?? 'http://169.254.169.254',
    pageSize: read.integer('pageSize', 5, 500) ?? 500,
    batchMilliseconds: read.integer('batchMilliseconds', 0, 10_000) ?? 4000,
    ...read.timing(defaultTiming),
  }
  read.done()
  checkCombination(config)
  return config
}
