/** The settings of an `aws` backend. `docs/guide/aws.md` describes each. */
import { isIPv4 } from 'node:net'
import { readSettings, type Format } from '../cloud/settings.ts'
import { loginNamePattern } from '../cloud/user-data.ts'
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

export interface AwsConfig extends Required<Timing> {
  /** Empty until `completeConfig` has pinned the default. */
  regions: string[]
  /** Pinned by `completeConfig`. Credentials of any other account are refused. */
  account: string | null
  profile: string | null
  credentialsFile: string | null
  envPrefix: string | null
  endpoint: string | null
  /** The default type, then its fallbacks. */
  types: string[]
  allowedTypes: string[]
  image: string
  allowedImages: string[]
  diskGB: number
  maxDiskGB: number
  spot: boolean
  zones: string[]
  /** Each is `ID` in the first region, or `REGION/ID`. The same goes for `securityGroups`. */
  subnets: string[]
  securityGroups: string[]
  sshCidrs: string[]
  privateAddress: boolean
  elasticIp: boolean
  macHosts: boolean
  user: string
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
const cidr: Format = [/^[\d.]+\/(?:[12]?\d|3[0-2])$/, 'an IPv4 CIDR block such as 203.0.113.0/24']
const url: Format = [/^https?:\/\/[\w.:[\]-]+(?:\/[\w./-]*)?$/, 'an http or https URL without a user name']

/** EC2 stores a block without its host bits, and rules are compared as text. */
const canonicalCidr = (block: string): string => {
  const [address = '', bits] = block.split('/')
  if (!isIPv4(address)) throw new ConfigError(`sshCidrs must be a list in which each entry is ${cidr[1]}`)
  const octets = address.split('.').map((octet, index) => Number(octet) & (0xff00 >> Math.min(8, Math.max(0, Number(bits) - 8 * index))))
  return `${octets.join('.')}/${bits}`
}

/** The ids among `entries` that are in this region. */
export const inRegion = (config: AwsConfig, entries: readonly string[], name: string): string[] =>
  entries.flatMap((entry) => {
    const [id = '', where = config.regions[0]] = entry.split('/').reverse()
    return where === name ? [id] : []
  })

export const zonesIn = (config: AwsConfig, name: string): string[] =>
  config.zones.filter((one) => one.startsWith(name) && !/\d/.test(one.charAt(name.length)))

const checkCombination = (config: AwsConfig): void => {
  const refuse = (wrong: boolean, message: string): void => {
    if (wrong) throw new ConfigError(message)
  }
  refuse(config.envPrefix !== null && (config.profile ?? config.credentialsFile) !== null, 'set envPrefix or a profile, not both')
  refuse(config.types.length === 0, 'types must not be empty')
  refuse(config.sshCidrs.length === 0, 'sshCidrs must not be empty')
  refuse(config.zones.length > 0 && config.subnets.length > 0, 'set zones or subnets, not both: a subnet determines its zone')
  refuse(config.elasticIp && config.privateAddress, 'set elasticIp or privateAddress, not both')
  if (config.regions.length === 0) return
  for (const one of config.zones)
    refuse(!config.regions.some((name) => zonesIn(config, name).includes(one)), `zone ${one} is in none of the regions; add its region`)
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
    endpoint: read.text('endpoint', url),
    types: read.list('types', type) ?? ['t3.medium', 't3a.medium'],
    allowedTypes: read.list('allowedTypes', type) ?? [],
    image: read.text('image', imageFormat) ?? 'ubuntu-24.04',
    allowedImages: read.list('allowedImages', imageFormat) ?? [],
    diskGB: read.integer('diskGB', 1, 16_384) ?? 30,
    maxDiskGB: read.integer('maxDiskGB', 1, 16_384) ?? 200,
    spot: read.flag('spot') ?? false,
    zones: read.list('zones', zone) ?? [],
    subnets: read.list('subnets', regional('subnet')) ?? [],
    securityGroups: read.list('securityGroups', regional('sg')) ?? [],
    sshCidrs: [...new Set((read.list('sshCidrs', cidr) ?? ['0.0.0.0/0']).map(canonicalCidr))],
    privateAddress: read.flag('privateAddress') ?? false,
    elasticIp: read.flag('elasticIp') ?? false,
    macHosts: read.flag('macHosts') ?? false,
    user: read.text('user', [loginNamePattern, 'a login name']) ?? 'ubuntu',
    metadataUrl: read.text('metadataUrl', url) ?? 'http://169.254.169.254',
    pageSize: read.integer('pageSize', 5, 500) ?? 500,
    batchMilliseconds: read.integer('batchMilliseconds', 0, 10_000) ?? 4000,
    ...read.timing(defaultTiming),
  }
  read.done()
  checkCombination(config)
  return config
}
