/** The settings of an `azure` backend. `docs/reference/providers.md` describes each. */
import { readTagSettings, type TagRules, type TagSettings } from '../cloud/backend-tags.ts'
import { readMachineSettings, readSizeSettings, type MachineSettings, type SizeSettings } from '../cloud/machines.ts'
import { ifSet, readSettings, urlFormat, type Format } from '../cloud/settings.ts'
import { ConfigError, type Timing } from '../contract.ts'

export const defaultTiming: Required<Timing> = {
  visibilitySeconds: 60,
  createDeadlineSeconds: 600,
  callDeadlineSeconds: 60,
  bootDeadlineSeconds: 900,
  backstopSeconds: 300,
  marginSeconds: 600,
}

export const publicEndpoint = 'https://management.azure.com'
export const defaultRegion = 'eastus'

const v5 = ['Standard_D2s_v5', 'Standard_D2as_v5']
/** The default lists of earlier versions. */
export const formerTypes = [v5, [...v5, 'Standard_D2s_v4']]
/** A whole generation may be closed to a subscription. v5 comes first because later ones boot only images with NVMe support. */
export const defaultTypes = [...v5, 'Standard_D2s_v6', 'Standard_D2as_v6', 'Standard_D2as_v7', 'Standard_D2s_v4']

/** The list is the default one, possibly reordered or extended for the subscription. */
export const hasDefaultTypes = (types: readonly string[]): boolean => defaultTypes.every((size) => types.includes(size))

/** Azure allows 50 tags, and Leasehold needs up to 30. */
export const tagRules: TagRules = {
  key: [
    /^(?!microsoft|azure|windows)[^<>%&\\?/=\p{Cc}]{1,128}$/iu,
    'up to 128 characters without < > % & \\ ? / = and the prefixes microsoft, azure and windows',
  ],
  value: [/^\P{Cc}{0,256}$/u, 'one line of up to 256 characters'],
  most: 20,
  ignoresCase: true,
}

export interface AzureConfig extends Required<Timing>, MachineSettings, SizeSettings, TagSettings {
  /** Null until `completeConfig` has pinned it. */
  subscription: string | null
  resourceGroup: string
  regions: string[]
  credential: string
  endpoint: string
  priceEndpoint: string | null
  zones: string[]
  /** Each is a resource id in the first region, or `REGION/subscriptions/...`. The same goes for `securityGroups`. */
  subnets: string[]
  securityGroups: string[]
  diskType: string
  ephemeralDisk: boolean
  /** The purchase plans of marketplace images, each as `PUBLISHER:PRODUCT:NAME`. */
  plan?: string[]
  /** The managed identity with which a VM deallocates itself. */
  backstopIdentity: string | null
  metadataUrl: string
  pollMilliseconds: number
}

const inGroup = String.raw`/subscriptions/[\da-f-]{36}/resourceGroups/[\w.()-]+/providers`
const resourceId = (prefix: string, type: string, what: string): Format => [
  new RegExp(`^${prefix}${inGroup}/${type}/[\\w.-]+$`, 'i'),
  `the resource id of ${what}`,
]
const regional = (type: string, what: string): Format => resourceId(String.raw`[a-z\d]*`, `Microsoft\\.Network/${type}`, what)
const region: Format = [/^[a-z][a-z\d]+$/, 'a region name such as swedencentral']
export const subscriptionFormat: Format = [/^[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}$/i, 'a subscription id']
export const imageFormat: Format = [
  new RegExp(String.raw`^(?:ubuntu-2[24]\.04|[\w.-]+(?::[\w.-]+){3}|${inGroup}/Microsoft\.Compute/[\w./-]+)$`, 'i'),
  'ubuntu-24.04, ubuntu-22.04, PUBLISHER:OFFER:SKU:VERSION or the resource id of an image',
]
const endpoint: Format = [/^(?:https:\/\/[\w.-]+|http:\/\/127\.0\.0\.1)(?::\d+)?\/?$/, 'an https URL without a path']

export const subscriptionOf = ({ subscription }: AzureConfig): string | undefined =>
  subscription ?? (process.env['AZURE_SUBSCRIPTION_ID']?.toLowerCase() || undefined)

/** The resource id among `entries` that is for this region. */
export const idIn = ({ regions }: AzureConfig, entries: readonly string[], name: string): string | undefined =>
  entries.find((entry) => (entry.split('/')[0] || regions[0]) === name)?.replace(/^[^/]*/, '')

export const parseAzureConfig = (given: unknown): AzureConfig => {
  const read = readSettings('azure', given)
  const first = read.text('region', region)
  const regions = [...new Set([...(first === null ? [] : [first]), ...(read.list('regions', region) ?? [])])]
  const config: AzureConfig = {
    subscription: read.text('subscription', subscriptionFormat)?.toLowerCase() ?? null,
    resourceGroup: read.text('resourceGroup', [/^[\w.()-]{0,89}[\w()-]$/, 'a resource group name']) ?? 'leasehold-leases',
    regions: regions.length > 0 ? regions : [defaultRegion],
    credential: read.word('credential', ['auto', 'environment', 'managed-identity', 'cli']) ?? 'auto',
    endpoint: new URL(read.text('endpoint', endpoint) ?? publicEndpoint).origin,
    priceEndpoint: read.text('priceEndpoint', urlFormat),
    ...readMachineSettings(
      read,
      { type: [/^Standard_[\w-]+$/, 'a VM size such as Standard_D2s_v5'], image: imageFormat },
      { types: defaultTypes, image: 'ubuntu-24.04', user: 'azureuser' },
    ),
    ...readSizeSettings(read),
    zones: read.list('zones', [/^[1-9]$/, 'a zone number such as 1']) ?? [],
    subnets: read.list('subnets', regional(String.raw`virtualNetworks/[\w.-]+/subnets`, 'a subnet')) ?? [],
    securityGroups: read.list('securityGroups', regional('networkSecurityGroups', 'a network security group')) ?? [],
    diskType: read.text('diskType', [/^\w+_[LZ]RS$/, 'a disk type such as Premium_LRS']) ?? 'StandardSSD_LRS',
    ephemeralDisk: read.flag('ephemeralDisk') ?? false,
    backstopIdentity: read.text(
      'backstopIdentity',
      resourceId('', String.raw`Microsoft\.ManagedIdentity/userAssignedIdentities`, 'a user-assigned managed identity'),
    ),
    ...readTagSettings(read, tagRules),
    ...ifSet({ plan: read.list('plan', [/^[\w.-]+(?::[\w.-]+){2}$/, 'PUBLISHER:PRODUCT:NAME']) }),
    metadataUrl: read.text('metadataUrl', urlFormat) ?? 'http://169.254.169.254',
    pollMilliseconds: read.integer('pollMilliseconds', 1, 60_000) ?? 5000,
    ...read.timing(defaultTiming),
  }
  read.done()
  for (const key of ['subnets', 'securityGroups'] as const) {
    if (config[key].length === 0) continue
    const lacking = config.regions.find((name) => idIn(config, config[key], name) === undefined)
    if (lacking !== undefined) throw new ConfigError(`${key} has no entry for region ${lacking}; add one as ${lacking}/subscriptions/...`)
  }
  return config
}
