/** The settings of a `hetzner` backend. `docs/reference/providers.md` describes each. */
import { readTagSettings, type TagRules, type TagSettings } from '../cloud/backend-tags.ts'
import { readMachineSettings, type MachineSettings } from '../cloud/machines.ts'
import { readSettings, urlFormat, type Format } from '../cloud/settings.ts'
import type { Tags } from '../cloud/tags.ts'
import { ConfigError, type Timing } from '../contract.ts'

export const defaultTiming: Required<Timing> = {
  visibilitySeconds: 30,
  createDeadlineSeconds: 180,
  callDeadlineSeconds: 120,
  bootDeadlineSeconds: 600,
  backstopSeconds: 300,
  marginSeconds: 600,
}

export const defaultRegions = ['nbg1', 'fsn1', 'hel1']

export interface HetznerConfig extends Required<Timing>, MachineSettings, TagSettings {
  tokenVariable: string
  tokenFile: string | null
  regions: string[]
  endpoint: string | null
  priceEndpoint: string | null
  batchMilliseconds: number
}

const region: Format = [/^[a-z]{3}\d?$/, 'a location such as nbg1']
const type: Format = [/^[a-z]+\d+$/, 'a server type such as cx23']
const image: Format = [/^[a-z0-9][a-z0-9.-]*$/, 'an image name such as ubuntu-24.04, or the id of a snapshot']

const word = String.raw`[a-zA-Z0-9](?:[\w.-]{0,61}[a-zA-Z0-9])?`
const labelRule = 'up to 63 letters, digits, "_", "." and "-", with a letter or digit at each end'
const tagRules: TagRules = {
  key: [new RegExp(String.raw`^(?!hetzner\.cloud/)(?:[a-z0-9.-]+/)?${word}$`), labelRule],
  value: [new RegExp(`^(?:${word})?$`), labelRule],
  most: 30,
}

export const labelProblem = (labels: Readonly<Tags>): string | null => {
  const [invalid] = Object.entries(labels).find(([key, value]) => !tagRules.key[0].test(key) || !tagRules.value[0].test(value)) ?? []
  return invalid === undefined ? null : `Hetzner does not allow the label "${invalid}"; use ${labelRule}`
}

export const parseHetznerConfig = (given: unknown): HetznerConfig => {
  const read = readSettings('hetzner', given)
  const first = read.text('region', region)
  const regions = [...new Set([...(first === null ? [] : [first]), ...(read.list('regions', region) ?? [])])]
  const config: HetznerConfig = {
    // A token has 64 characters, so this pattern rejects one that was given by mistake.
    tokenVariable:
      read.text('tokenVariable', [/^[A-Z_][A-Z0-9_]{0,49}$/, 'the upper-case name of an environment variable']) ?? 'HCLOUD_TOKEN',
    tokenFile: read.text('tokenFile', [/^\/[^\0\n]+$/, 'an absolute path']),
    regions: regions.length > 0 ? regions : defaultRegions,
    ...readMachineSettings(read, { type, image }, { types: ['cx23', 'cpx22'], image: 'ubuntu-24.04', user: 'ubuntu' }),
    endpoint: read.text('endpoint', urlFormat),
    priceEndpoint: read.text('priceEndpoint', urlFormat),
    batchMilliseconds: read.integer('batchMilliseconds', 0, 10_000) ?? 3000,
    ...readTagSettings(read, tagRules),
    ...read.timing(defaultTiming),
  }
  read.done()
  if (config.privateAddress) throw new ConfigError('privateAddress is not supported on Hetzner; restrict access with sshCidrs instead')
  return config
}
