/** The settings of a `gcp` backend. `docs/reference/providers.md` describes each. */
import { readTagSettings, type TagRules, type TagSettings } from '../cloud/backend-tags.ts'
import { readMachineSettings, readSizeSettings, type MachineSettings, type SizeSettings } from '../cloud/machines.ts'
import { ifSet, readSettings, urlFormat, type Format } from '../cloud/settings.ts'
import { ConfigError, type Timing } from '../contract.ts'

export const defaultTiming: Required<Timing> = {
  visibilitySeconds: 60,
  createDeadlineSeconds: 300,
  callDeadlineSeconds: 60,
  bootDeadlineSeconds: 600,
  backstopSeconds: 300,
  marginSeconds: 600,
}

export const fallbackRegion = 'us-central1'

/** The tags become labels. Compute Engine allows 64, and Leasehold needs up to 24. */
export const tagRules: TagRules = {
  key: [/^[a-z][a-z0-9_-]{0,62}$/, 'up to 63 lower-case letters, digits, "_" and "-", starting with a letter'],
  value: [/^[a-z0-9_-]{0,63}$/, 'up to 63 lower-case letters, digits, "_" and "-"'],
  most: 40,
}

export interface GcpConfig extends Required<Timing>, MachineSettings, SizeSettings, TagSettings {
  /** Null until `completeConfig` has pinned the default. */
  project: string | null
  regions: string[]
  zones: string[]
  /** All zones of the regions, as `completeConfig` found them. */
  knownZones: string[]
  credentialsFile: string | null
  guardServiceAccount: string | null
  diskType: string | null
  network: string
  subnet: string | null
  networkProject: string | null
  networkTags: string[]
  shieldedVm?: boolean
  /** `inherit` leaves OS Login as the project has it. Default: `off`. */
  osLogin?: string
  endpoint: string | null
  priceEndpoint: string | null
  guestEndpoint: string
  metadataUrl: string
  pageSize: number
}

const label = '[a-z](?:[a-z0-9-]{0,61}[a-z0-9])?'
const projectId = '(?:[a-z0-9.-]+:)?[a-z][a-z0-9-]{4,28}[a-z0-9]'
const name: Format = [new RegExp(`^${label}$`), 'a name of lower-case letters, digits and hyphens']
const project: Format = [new RegExp(`^${projectId}$`), 'a project id, not its name or number']
const region: Format = [/^[a-z]+-[a-z]+\d{1,2}$/, 'a region such as europe-west1']
export const zoneFormat: Format = [/^[a-z]+-[a-z]+\d{1,2}-[a-z]$/, 'a zone such as europe-west1-b']
export const typeFormat: Format = [/^[a-z][a-z0-9]*(?:-[a-z0-9]+)+$/, 'a machine type such as e2-medium']
export const imageFormat: Format = [
  new RegExp(String.raw`^(?:ubuntu-\d\d\.04|${projectId}/(?:family/)?${label})$`),
  'ubuntu-YY.04, PROJECT/IMAGE or PROJECT/family/FAMILY',
]

export const regionOf = (zone: string): string => zone.replace(/-[^-]*$/, '')

export const regionsOf = ({ regions }: GcpConfig): string[] => (regions.length > 0 ? regions : [fallbackRegion])

/** The zones to try in a region. Every region has a zone b. */
export const zonesIn = ({ zones, knownZones }: GcpConfig, where: string): string[] =>
  [zones, knownZones].map((some) => some.filter((zone) => regionOf(zone) === where)).find((some) => some.length > 0) ?? [`${where}-b`]

export const parseGcpConfig = (given: unknown): GcpConfig => {
  const read = readSettings('gcp', given)
  const first = read.text('region', region)
  const regions = [...(first === null ? [] : [first]), ...(read.list('regions', region) ?? [])]
  const zones = read.list('zones', zoneFormat) ?? []
  const config: GcpConfig = {
    project: read.text('project', project),
    regions: [...new Set(regions.length > 0 ? regions : zones.map(regionOf))],
    zones,
    knownZones: read.list('knownZones', zoneFormat) ?? [],
    credentialsFile: read.text('credentialsFile', [/^\/[^\0\n]+$/, 'an absolute path']),
    guardServiceAccount: read.text('guardServiceAccount', [/^[\w.-]+@[\w.-]+\.gserviceaccount\.com$/, "a service account's email address"]),
    ...readMachineSettings(
      read,
      { type: typeFormat, image: imageFormat },
      { types: ['e2-medium', 'n2d-standard-2'], image: 'ubuntu-24.04', user: 'ubuntu' },
    ),
    ...readSizeSettings(read),
    diskType: read.text('diskType', name),
    network: read.text('network', name) ?? 'default',
    subnet: read.text('subnet', name),
    networkProject: read.text('networkProject', project),
    networkTags: read.list('networkTags', name) ?? [],
    ...readTagSettings(read, tagRules),
    ...ifSet({ shieldedVm: read.flag('shieldedVm'), osLogin: read.word('osLogin', ['off', 'inherit']) }),
    endpoint: read.text('endpoint', urlFormat),
    priceEndpoint: read.text('priceEndpoint', urlFormat),
    guestEndpoint: read.text('guestEndpoint', urlFormat) ?? 'https://compute.googleapis.com',
    metadataUrl: read.text('metadataUrl', urlFormat) ?? 'http://metadata.google.internal',
    pageSize: read.integer('pageSize', 1, 500) ?? 500,
    ...read.timing(defaultTiming),
  }
  read.done()
  const outside = zones.find((zone) => !config.regions.includes(regionOf(zone)))
  if (outside !== undefined) throw new ConfigError(`zone ${outside} is in none of the regions; add its region`)
  if (config.networkProject !== null && (config.subnet === null || config.networkTags.length === 0))
    throw new ConfigError('networkProject needs subnet and networkTags: Leasehold creates no firewall rule in a Shared VPC')
  return config
}
