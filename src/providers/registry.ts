/** The built-in providers, and those of configured packages. Commands read this list without loading any provider. */
import type { TimerTraits } from '../model/backend-test/timer.ts'
import type { InstallationId } from '../model/ids.ts'
import type { MachineSpec } from '../model/provision/machine.ts'
import type { ProviderDefaults } from '../model/settings/provider.ts'
import type { ExecDoor } from './cloud/exec.ts'
import type { Provider } from './contract.ts'

export interface ProviderOptions {
  dataFolder: string
  /** Where local boxes keep their files. */
  boxesFolder: string
  installation: InstallationId
  /** The caller's `LEASEHOLD_*` settings, which take precedence over those of the process for a new backend. */
  environment?: (() => Readonly<Record<string, string | undefined>>) | undefined
  /** The images that the user of direct mode has named, unlike those that a repository's file named. */
  usersImages?: ReadonlySet<string>
}

export interface ProviderDescriptor extends ProviderDefaults, TimerTraits {
  /** Its boxes cost money, and take minutes to create and delete. */
  cloud?: true
  /** It has run only against fakes or emulators. */
  untried?: true
  /** The cheapest machine that can run a command, for `backend test`. */
  smallest?: MachineSpec
  /** The vCPUs of `smallest`, for the test's question about its cost. */
  smallestVcpus?: number
  /** The service may hide a failed box instead of deleting it. Only the receipt then tells which it did. */
  hidesFailedBoxes?: true
  /** Imports the provider's module. A cloud provider imports its SDK later still, on its first request. */
  load(options: ProviderOptions): Promise<Provider>
  /** Imports the `enter.ts` of an `exec` provider. */
  door?(): Promise<ExecDoor>
}

/** Raised only by a change that breaks providers in other packages. */
export const contractVersion = 1

/** The default export of a provider package. */
export interface ProviderPackage extends ProviderDescriptor {
  contractVersion: number
}

const descriptors: ProviderDescriptor[] = [
  {
    name: 'process',
    backstopFile: (folder) => `${folder}/deadline`,
    load: async ({ boxesFolder, installation, environment }) =>
      (await import('./process/index.ts')).createProcessProvider({ dataFolder: boxesFolder, installation, environment }),
  },
  {
    name: 'docker',
    backstopFile: () => '/.leasehold-guard/expiry',
    load: async (options) => (await import('./docker/index.ts')).createDockerProvider(options),
  },
  { name: 'simulated', load: async ({ dataFolder }) => (await import('./simulated/index.ts')).createSimulatedProvider({ dataFolder }) },
  {
    name: 'aws',
    cloud: true,
    untried: true,
    guestTimer: ['coordinator', 'direct'],
    readsMetadata: true,
    smallest: { type: 't3.micro', diskGB: 8 },
    smallestVcpus: 2,
    callsPerSecond: 20,
    sweepIntervalSeconds: 3600,
    load: async ({ installation }) => (await import('./aws/index.ts')).createAwsProvider({ installation }),
  },
  {
    name: 'azure',
    cloud: true,
    untried: true,
    guestTimer: ['coordinator', 'direct'],
    readsMetadata: true,
    smallest: { type: 'Standard_B2ts_v2', diskGB: 30 },
    smallestVcpus: 2,
    callsPerSecond: 20,
    sweepIntervalSeconds: 3600,
    load: async () => (await import('./azure/index.ts')).createAzureProvider(),
  },
  {
    name: 'gcp',
    cloud: true,
    untried: true,
    guestTimer: ['direct'],
    readsMetadata: true,
    smallest: { type: 'e2-micro', diskGB: 10 },
    smallestVcpus: 2,
    callsPerSecond: 20,
    sweepIntervalSeconds: 3600,
    load: async () => (await import('./gcp/index.ts')).createGcpProvider(),
  },
  {
    name: 'hetzner',
    cloud: true,
    untried: true,
    smallest: { type: 'cx23' },
    smallestVcpus: 2,
    callsPerSecond: 1,
    sweepIntervalSeconds: 3600,
    load: async () => (await import('./hetzner/index.ts')).createHetznerProvider(),
  },
  {
    name: 'daytona',
    cloud: true,
    untried: true,
    smallest: { type: 'daytona-small' },
    smallestVcpus: 1,
    hidesFailedBoxes: true,
    callsPerSecond: 20,
    load: async () => (await import('./daytona/index.ts')).createDaytonaProvider(),
    door: async () => (await import('./daytona/enter.ts')).door,
  },
  {
    name: 'kubernetes',
    cloud: true,
    guestTimer: ['coordinator', 'direct'],
    smallest: { type: '0.1cpu-0.125gb' },
    smallestVcpus: 0.1,
    callsPerSecond: 100,
    load: async () => (await import('./kubernetes/index.ts')).createKubernetesProvider(),
    door: async () => (await import('./kubernetes/enter.ts')).door,
  },
]

const names = descriptors.map(({ name }) => name)

export const providerRegistry: readonly ProviderDescriptor[] = descriptors
export const providerNames: readonly string[] = names

/** Adds the default export of a provider package, unless it was added before. @throws if this version cannot use it */
export const registerProvider = (exported: unknown): void => {
  const descriptor = exported as ProviderPackage
  if (descriptors.includes(descriptor)) return
  const { contractVersion: version, name, load } = (exported ?? {}) as Record<string, unknown>
  if (typeof version !== 'number' || typeof load !== 'function')
    throw new Error('its default export is not a provider package, which has contractVersion, name and load')
  if (version !== contractVersion)
    throw new Error(
      `it was written for version ${version} of the provider contract, and this Leasehold has version ${contractVersion}. Upgrade ${version > contractVersion ? 'Leasehold' : 'the package'}`,
    )
  if (typeof name !== 'string' || !/^[a-z][a-z0-9-]{0,30}$/.test(name)) throw new Error('its name must be lower-case letters, digits and -')
  if (names.includes(name)) throw new Error(`a provider named ${name} exists already`)
  descriptors.push(descriptor)
  names.push(name)
}

export const descriptorOf = (provider: string): ProviderDescriptor | undefined => providerRegistry.find(({ name }) => name === provider)

/** A client may lack the package of its coordinator's provider. */
export const timerTraitsOf = (name: string): TimerTraits => descriptorOf(name) ?? { name }

export const isCloud = (provider: string): boolean => providerRegistry.some(({ name, cloud }) => name === provider && cloud)

/** A cloud's provider uses no options, so a client can load it to read a backend's settings. */
export const loadCloud = async (name: string): Promise<Provider | undefined> =>
  isCloud(name) ? descriptorOf(name)?.load({} as ProviderOptions) : undefined

export const loadProviders = (options: ProviderOptions, wanted = (_one: ProviderDescriptor): boolean => true): Promise<Provider[]> =>
  Promise.all(providerRegistry.filter(wanted).map((descriptor) => descriptor.load(options)))
