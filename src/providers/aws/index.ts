/** Amazon EC2. Importing this module loads no SDK and contacts nothing; the first call for a backend does. */
import { errorText } from '../../lib/redact.ts'
import type { InstallationId } from '../../model/ids.ts'
import { slowestTiming } from '../cloud/timing.ts'
import { ConfigError, type CallContext, type Config, type Provider, type Rated } from '../contract.ts'
import { createSignIn, defaultRegion, type Account, type SignIn, type Transport } from './client.ts'
import { defaultTiming, fallbackRegion, parseAwsConfig, type AwsConfig } from './config.ts'
import { createInstance, placementsOf } from './create.ts'
import { checkBackend } from './doctor.ts'
import { AwsError, rated } from './errors.ts'
import { dedicatedHosts, needsHost, onHosts } from './hosts.ts'
import { policiesOf } from './policy.ts'
import { findInstances, inspectGroup, listRegions, readResource } from './read.ts'
import { manualRemoval, removalFailure, removeResource } from './remove.ts'
import { kinds, topology } from './resources.ts'
import { grant, rearm, refreshAccess, relabel } from './update.ts'

export interface AwsProviderOptions {
  installation: InstallationId
  transport?: Transport
}

/** EC2 allows 50 tags on a resource, and Leasehold needs up to 30. */
const mostLabels = 20

const labelProblem = (labels: Readonly<Record<string, string>>): string | null => {
  const keys = Object.keys(labels)
  if (keys.length > mostLabels) return `an EC2 instance can have at most ${mostLabels} labels, got ${keys.length}`
  const invalid = keys.find((key) => key.includes('/'))
  return invalid === undefined ? null : `EC2 does not allow "/" in the key "${invalid}"; use "." or "_"`
}

/** For calls that throw unless they were throttled. */
const onlyThrottled = (error: unknown): Rated => {
  const outcome = rated(error)
  if (!outcome.rate) throw error
  return outcome
}

const checkRegions = async (account: Account, regions: readonly string[], context: CallContext): Promise<void> => {
  const answer = await account
    .in(regions[0] ?? fallbackRegion)
    .send('DescribeRegions', {}, context)
    .catch((error: unknown) => {
      if (error instanceof AwsError && error.failure === 'denied') return null
      throw error
    })
  const enabled = answer?.Regions?.map(({ RegionName = '' }) => RegionName).toSorted()
  const unknown = enabled && regions.find((region) => !enabled.includes(region))
  if (unknown) throw new Error(`region ${unknown} does not exist or is not enabled for the account. Use one of ${enabled.join(', ')}`)
}

export const createAwsProvider = ({ installation, transport }: AwsProviderOptions): Provider => {
  const { timing, include } = slowestTiming(defaultTiming)
  const backends = new Map<string, { config: AwsConfig; signIn: SignIn }>()
  const backendOf = (given: unknown): { config: AwsConfig; signIn: SignIn } => {
    const key = JSON.stringify(given ?? {})
    let backend = backends.get(key)
    if (!backend) {
      const config = parseAwsConfig(given)
      include(config)
      backend = { config, signIn: createSignIn(config, transport) }
      backends.set(key, backend)
    }
    return backend
  }
  const configOf = (given: unknown): AwsConfig => backendOf(given).config
  /** @throws if the credentials belong to another account than the backend */
  const open = async (given: Config, { signal }: CallContext, fresh?: 'fresh'): Promise<Account> => {
    const { config, signIn } = backendOf(given)
    const account = await signIn(signal, fresh)
    if (config.account === null || config.account === account.id) return account
    const message = `the AWS credentials belong to account ${account.id}, not to the backend's account ${config.account}. Restore the credentials, or add another backend`
    throw new AwsError('credentials', 'WrongAccount', message)
  }

  const provider: Omit<Provider, keyof typeof timing> = {
    name: 'aws',
    ownerKind: 'instance',
    kinds,
    locations: [fallbackRegion],
    backstop: 'destroys',
    ssh: true,
    createIsRepeatable: true,
    writesMac: true,
    writesLabels: true,
    countsRequests: true,

    parseConfig: (given) => ({ ...configOf(given) }),
    async completeConfig(given, context) {
      try {
        const config = configOf(given)
        const located = { ...config, regions: config.regions.length > 0 ? config.regions : [await defaultRegion(config)] }
        const account = await open(located, context, 'fresh')
        await checkRegions(account, located.regions, context)
        return { ...located, account: account.id }
      } catch (error) {
        throw new ConfigError(errorText(error))
      }
    },
    locationsOf: (given) => (configOf(given).regions.length > 0 ? configOf(given).regions : [fallbackRegion]),
    async scope(given, { signal }) {
      try {
        const { id, scope } = await backendOf(given).signIn(signal)
        return { kind: 'known', scope, description: `AWS account ${id}` }
      } catch (error) {
        return { kind: 'unknown', error: errorText(error), ...rated(error) }
      }
    },
    doctor: (given, context) => checkBackend(() => open(given, context, 'fresh'), configOf(given), installation, context),
    policy: (given) => policiesOf(configOf(given)),

    machineChoices(given) {
      const { types, allowedTypes, image, allowedImages, diskGB, maxDiskGB } = configOf(given)
      return { types: [...types, ...allowedTypes], images: [image, ...allowedImages], maxDiskGB: Math.max(diskGB, maxDiskGB), spot: true }
    },
    placements(machine, given, freeHosts) {
      const placements = placementsOf(machine, configOf(given))
      return needsHost(machine, configOf(given)) ? onHosts(placements, freeHosts) : placements
    },
    hosts: dedicatedHosts(configOf),
    labelProblem,
    create: (request, context) => createInstance(() => open(request.config, context), request, context),
    async find(ref, given, context, attempt) {
      try {
        const found = await findInstances(await open(given, context), configOf(given).regions, ref, attempt, context)
        return { kind: 'complete', found, contradictions: [] }
      } catch (error) {
        return { kind: 'incomplete', why: errorText(error), ...rated(error) }
      }
    },
    read: (resource, given, context) =>
      open(given, context)
        .then((account) => readResource(account, resource, context))
        .catch((error: unknown) => ({ kind: 'unknown', error: errorText(error), ...rated(error) })),

    topology: () => topology,
    async inspect(group, given, context) {
      try {
        return { kind: 'complete', members: await inspectGroup(await open(given, context), group, context) }
      } catch (error) {
        return { kind: 'incomplete', why: errorText(error), ...rated(error) }
      }
    },
    remove: (resource, given, context) =>
      open(given, context)
        .then((account) => removeResource(account, resource, context))
        .catch(removalFailure),
    manualRemoval: (resource, given) => manualRemoval(resource, configOf(given)),
    async *list(regions, given, context) {
      yield* listRegions(await open(given, context), regions, context)
    },

    refreshAccess: (resource, given, context) =>
      open(given, context)
        .then((account) => refreshAccess(account, resource, context))
        .catch((error: unknown) => ({ warning: errorText(error), ...rated(error) })),
    grant: async (resource, publicKey, given, context) =>
      grant(await open(given, context), resource, publicKey, context).catch(onlyThrottled),
    rearm: async (resource, seconds, given, context) => rearm(await open(given, context), resource, seconds, context).catch(onlyThrottled),
    relabel: (resource, request, given, context) =>
      open(given, context)
        .then((account) => relabel(account, resource, request, context))
        .catch((error: unknown) => ({ kind: 'unknown', error: errorText(error), ...rated(error) })),
  }
  // `timing` is updated in place as backends are met.
  return Object.assign(timing, provider)
}
