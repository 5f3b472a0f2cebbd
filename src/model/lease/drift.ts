/** How an existing box differs from one that its backend would create now. */
import { sha256 } from '../../lib/sha256.ts'
import type { MachineSpec } from '../provision/machine.ts'

export interface Drift {
  setting: string
  /** A clause such as "its network is own, not internal". */
  text: string
  /** A new box would be, or may be, more isolated. */
  isLessIsolated: boolean
  /** The backend names another image now. A tag that has moved does not count. */
  isOtherImage?: boolean
}

type Settings = Readonly<Record<string, unknown>>

const isSet = (value: unknown): boolean => value !== undefined && value !== null
const anyChange = (): boolean => true

/** Whether a change to the given value may isolate a box more. Networks and firewalls cannot be ranked, so any change of them may. */
const isolates: Record<string, (wanted: unknown, wasSet: boolean) => boolean> = {
  mode: (wanted) => wanted === 'namespace',
  runtime: (wanted) => isSet(wanted) && wanted !== 'runc',
  proxies: (wanted, wasSet) => wanted === 'none' || (wasSet && wanted !== 'with-password'),
  runtimeClass: isSet,
  runAsUser: isSet,
  shieldedVm: Boolean,
  serviceAccount: (_wanted, wasSet) => wasSet,
  instanceProfile: (_wanted, wasSet) => wasSet,
  network: anyChange,
  networkTags: anyChange,
  subnet: anyChange,
  subnets: anyChange,
  securityGroups: anyChange,
  sshCidrs: anyChange,
  podOverlay: anyChange,
}

const shaping = [
  ...Object.keys(isolates),
  'image',
  'platform',
  'types',
  'diskGB',
  'diskType',
  'spot',
  'folder',
  'ports',
  'nodeSelector',
  'kmsKey',
]

const digestOf = (value: unknown): string | undefined => (isSet(value) ? sha256(JSON.stringify(value)).slice(0, 12) : undefined)

/** A digest of each backend setting that shapes a box. */
export const settingDigests = (config: Settings): Settings => Object.fromEntries(shaping.map((key) => [key, digestOf(config[key])]))

/** A setting that the request's own machine overrides makes no difference. @param made `settingDigests` at the box's creation */
export const settingsDrift = (made: Settings, config: Settings, machine: MachineSpec): Drift[] =>
  shaping
    .filter((key) => made[key] !== digestOf(config[key]) && !Object.hasOwn(machine, key === 'types' ? 'type' : key))
    .map((key) => ({
      setting: key,
      text: `the backend's ${key} setting has changed`,
      isLessIsolated: isolates[key]?.(config[key], isSet(made[key])) ?? false,
      ...(key === 'image' && { isOtherImage: true }),
    }))
