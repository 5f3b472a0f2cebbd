/** Which machine a lease may ask for, and where each attempt tries to create it. */
import { userProblem } from './user.ts'
import { workdirProblem } from './workdir.ts'

/** A missing field means the backend's default. */
export interface MachineSpec {
  type?: string
  image?: string
  region?: string
  diskGB?: number
  /** In a request, false also means the backend's default. A provider gets false only together with `onDemand`. */
  spot?: boolean
  /** Never use spot capacity, even if the backend does by default. */
  onDemand?: boolean
  /** The working folder of a Docker box. It starts with the image's files at that path. */
  workdir?: string
  /** Who runs the commands in a Docker box: `NAME`, `UID` or `UID:GID`. */
  user?: string
}

/** What a backend offers. A missing field means that the option is not supported. */
export interface MachineChoices {
  /** The types and images that every user may choose. Admins may choose any. */
  types?: readonly string[]
  images?: readonly string[]
  /** The largest disk that every user may choose. */
  maxDiskGB?: number
  spot?: true
  workdir?: true
  user?: true
  /** The images that every user may run beside a box. */
  serviceImages?: readonly string[]
}

/** One candidate for a create attempt. */
export interface Placement {
  location: string
  /** The provider's own details, such as a type and a zone. They are shown to users. `host` is the id of a dedicated host. */
  choice: Record<string, string>
}

const optionNames = {
  type: 'type',
  image: 'image',
  region: 'region',
  diskGB: 'disk size',
  spot: 'spot',
  workdir: 'workdir',
  user: 'user',
} as const

/**
 * Without nulls and false flags, and with its keys in a fixed order, so that equal requests serialise equally. `onDemand` sets
 * `spot: false`, which overrides the backend's setting in every provider.
 */
export const normaliseMachine = (given: { [Key in keyof MachineSpec]?: MachineSpec[Key] | null } | null | undefined): MachineSpec => {
  const machine: MachineSpec = Object.fromEntries(
    (Object.keys(optionNames) as (keyof MachineSpec)[]).flatMap((key) => {
      const value = given?.[key] ?? false
      return value === false ? [] : [[key, value]]
    }),
  )
  if (machine.workdir !== undefined) machine.workdir = machine.workdir.replace(/(?<=[^/])\/$/, '')
  return given?.onDemand ? { ...machine, spot: machine.spot ?? false, onDemand: true } : machine
}

export interface MachineRefusal {
  code: 'bad_request' | 'forbidden'
  message: string
}

/** Why the backend does not allow this machine; null if it does. Admins too are limited to its locations, because only those are swept. */
export const machineRefusal = (
  machine: MachineSpec,
  backend: { name: string; locations: readonly string[]; choices: MachineChoices },
  isAdmin: boolean,
): MachineRefusal | null => {
  const { types, images, maxDiskGB, spot, workdir, user } = backend.choices
  const refusal = (code: MachineRefusal['code'], text: string): MachineRefusal => ({ code, message: `backend "${backend.name}" ${text}` })
  if (machine.spot && machine.onDemand) return { code: 'bad_request', message: 'a machine cannot be both spot and on-demand; choose one' }
  const offered = { type: types, image: images, diskGB: maxDiskGB, spot, workdir, user }
  for (const key of Object.keys(offered) as (keyof typeof offered)[])
    if (machine[key] !== undefined && machine[key] !== false && offered[key] === undefined)
      return refusal('bad_request', `has no ${optionNames[key]} option; omit it or choose another backend`)
  if (machine.region !== undefined && !backend.locations.includes(machine.region))
    return refusal(
      'bad_request',
      `has no region "${machine.region}"; choose one of ${backend.locations.join(', ')}, or add it to the backend`,
    )
  const problem =
    (machine.workdir === undefined ? null : workdirProblem(machine.workdir)) ??
    (machine.user === undefined ? null : userProblem(machine.user))
  if (problem !== null) return { code: 'bad_request', message: problem }
  if (isAdmin) return null
  for (const [key, listed = []] of [['type', types] as const, ['image', images] as const]) {
    const value = machine[key]
    if (value === undefined || listed.includes(value)) continue
    const instead = listed.length === 0 ? 'omit it' : `choose one of ${listed.join(', ')}`
    return refusal('forbidden', `does not list ${key} "${value}"; ${instead}, or ask an admin to add it`)
  }
  if ((machine.diskGB ?? 0) > (maxDiskGB ?? 0))
    return refusal('forbidden', `allows disks of up to ${maxDiskGB} GB; choose a smaller one, or ask an admin to raise the limit`)
  return null
}

/** How long a placement that was rejected for capacity is tried last. */
export const capacityMemoryMs = 300_000

/** As users see it, such as `eu-west-1 (type m5.large)`. Equal placements have equal texts. */
/** In the choice of a type that can cost much more than the backend's first type, which is the value. */
export const fallbackKey = 'fallbackFrom'

export const placementText = ({ location, choice }: Placement): string => {
  const details = Object.entries(choice).flatMap(([key, value]) => (key === fallbackKey ? [] : `${key} ${value}`))
  return details.length === 0 ? location : `${location} (${details.toSorted().join(', ')})`
}

/**
 * The placement for the next attempt; undefined once every one has been rejected.
 * @param rejected for this instance, and never tried again
 * @param lacking rejected recently for any instance of the account, and tried last
 */
export const nextPlacement = (
  placements: readonly Placement[],
  rejected: readonly Placement[],
  lacking: readonly Placement[],
): Placement | undefined => {
  const without = (some: readonly Placement[], others: readonly Placement[]): Placement[] => {
    const texts = new Set(others.map(placementText))
    return some.filter((one) => !texts.has(placementText(one)))
  }
  const untried = without(placements, rejected)
  return without(untried, lacking)[0] ?? untried[0]
}

export const publicKeyFormat = 'an Ed25519 public key in OpenSSH format ("ssh-ed25519 AAAA...")'

/** The details of the error that refuses a create, before anything is reserved, because its backend needs a key. */
export const sshKeyMissing = { missingField: 'sshPublicKey' } as const

export const asksForSshKey = (details: Readonly<Record<string, unknown>>): boolean => details['missingField'] === sshKeyMissing.missingField

/** The key without its comment; null if it is malformed. Only Ed25519 keys are short enough for a cloud's tags. */
export const parsePublicKey = (text: string): string | null =>
  /^(ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAI[A-Za-z0-9+/]{43})(?: [^\r\n]*)?$/.exec(text.trim())?.[1] ?? null
