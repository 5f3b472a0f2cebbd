/** The settings that backends of virtual machines have in common. */
import { isIPv4 } from 'node:net'
import type { MachineChoices, MachineSpec, Placement } from '../../model/provision/machine.ts'
import type { SpotSettings } from '../../model/provision/spot.ts'
import { ConfigError, type Config } from '../contract.ts'
import type { Format, SettingsReader } from './settings.ts'
import { loginNamePattern } from './user-data.ts'

export interface MachineSettings {
  /** The default type, then its fallbacks. */
  types: string[]
  allowedTypes: string[]
  image: string
  allowedImages: string[]
  sshCidrs: string[]
  privateAddress: boolean
  user: string
}

/** For clouds on which a lease can choose a disk size and spot. */
export interface SizeSettings extends SpotSettings {
  diskGB: number
  maxDiskGB: number
}

const cidr: Format = [/^[\d.]+\/(?:[12]?\d|3[0-2])$/, 'an IPv4 CIDR block such as 203.0.113.0/24']

/** Clouds store a block without its host bits, and rules are compared as text. */
const canonicalCidr = (block: string): string => {
  const [address = '', bits] = block.split('/')
  if (!isIPv4(address)) throw new ConfigError(`sshCidrs must be a list in which each entry is ${cidr[1]}`)
  const octets = address.split('.').map((octet, index) => Number(octet) & (0xff00 >> Math.min(8, Math.max(0, Number(bits) - 8 * index))))
  return `${octets.join('.')}/${bits}`
}

export const readMachineSettings = (
  read: SettingsReader,
  formats: { type: Format; image: Format },
  defaults: Pick<MachineSettings, 'types' | 'image' | 'user'>,
): MachineSettings => {
  const settings: MachineSettings = {
    types: read.list('types', formats.type) ?? defaults.types,
    allowedTypes: read.list('allowedTypes', formats.type) ?? [],
    image: read.text('image', formats.image) ?? defaults.image,
    allowedImages: read.list('allowedImages', formats.image) ?? [],
    sshCidrs: [...new Set((read.list('sshCidrs', cidr) ?? ['0.0.0.0/0']).map(canonicalCidr))],
    privateAddress: read.flag('privateAddress') ?? false,
    user: read.text('user', [loginNamePattern, 'a login name']) ?? defaults.user,
  }
  for (const key of ['types', 'sshCidrs'] as const) if (settings[key].length === 0) throw new ConfigError(`${key} must not be empty`)
  return settings
}

export const readSizeSettings = (read: SettingsReader): SizeSettings => ({
  diskGB: read.integer('diskGB', 1, 16_384) ?? 30,
  maxDiskGB: read.integer('maxDiskGB', 1, 16_384) ?? 200,
  spot: read.flag('spot') ?? false,
  ...(read.flag('spotFallback') && { spotFallback: true }),
})

/** For `keptSettings`: a backend that has the default types of an earlier version keeps them. */
export const keptTypes = (stored: Config, ...formerLists: (readonly string[])[]): Config =>
  formerLists.some((former) => JSON.stringify(former) === JSON.stringify(stored['types'])) ? { types: stored['types'] } : {}

export const choicesOf = (settings: MachineSettings & SizeSettings): MachineChoices => ({
  types: [...settings.types, ...settings.allowedTypes],
  images: [settings.image, ...settings.allowedImages],
  maxDiskGB: Math.max(settings.diskGB, settings.maxDiskGB),
  spot: true,
})

/** Each region in turn, in it each type, and for each type each place, such as a zone. Without places, the cloud chooses. */
export const placementsIn = (
  machine: MachineSpec,
  settings: Pick<MachineSettings & SizeSettings, 'types' | 'spot'> & { regions: readonly string[] },
  placesIn: (region: string) => Record<string, string>[],
): Placement[] =>
  (machine.region === undefined ? settings.regions : [machine.region]).flatMap((location) => {
    const places = placesIn(location)
    const market = (machine.spot ?? settings.spot) ? { market: 'spot' } : {}
    return (machine.type === undefined ? settings.types : [machine.type]).flatMap((type) =>
      (places.length > 0 ? places : [{}]).map((place) => ({ location, choice: { type, ...place, ...market } })),
    )
  })
