/** Amazon EC2. Importing this module loads no SDK and contacts nothing; the first call for a backend does. */
import type { InstallationId } from '../../model/ids.ts'
import { tooManyLabels } from '../cloud/backend-tags.ts'
import { CloudError, isFailure } from '../cloud/errors.ts'
import { choicesOf, keptTypes } from '../cloud/machines.ts'
import { cloudBackends, cloudProvider } from '../cloud/provider.ts'
import type { CallContext, Config, Provider } from '../contract.ts'
import { createSignIn, type Account, type Transport } from './client.ts'
import { defaultTiming, defaultTypes, fallbackRegion, formerTypes, parseAwsConfig, tagRules, type AwsConfig } from './config.ts'
import { createInstance, placementsOf } from './create.ts'
import { defaultRegion } from './credentials.ts'
import { checkBackend } from './doctor.ts'
import { dedicatedHosts, needsHost, onHosts } from './hosts.ts'
import { readByName } from './names.ts'
import { policiesOf } from './policy.ts'
import { priceOf } from './price.ts'
import { findInstances, inspectGroup, listRegions, readProtection, readResource, readDisk } from './read.ts'
import { manualRemoval, removeResource } from './remove.ts'
import { kinds, topology } from './resources.ts'
import { addLabels, grant, rearm, refreshAccess, relabel } from './update.ts'

export interface AwsProviderOptions {
  installation: InstallationId
  transport?: Transport
}

const labelProblem = (labels: Readonly<Record<string, string>>, config: AwsConfig): string | null => {
  const invalid = Object.keys(labels).find((key) => key.includes('/'))
  return invalid === undefined
    ? tooManyLabels(labels, config, tagRules.most)
    : `EC2 does not allow "/" in the key "${invalid}"; use "." or "_"`
}

const checkRegions = async (account: Account, regions: readonly string[], context: CallContext): Promise<void> => {
  const answer = await account
    .in(regions[0] ?? fallbackRegion)
    .send('DescribeRegions', {}, context)
    .catch((error: unknown) => {
      if (isFailure(error, 'denied')) return null
      throw error
    })
  const enabled = answer?.Regions?.map(({ RegionName = '' }) => RegionName).toSorted()
  const unknown = enabled && regions.find((region) => !enabled.includes(region))
  if (unknown) throw new Error(`region ${unknown} does not exist or is not enabled for the account. Use one of ${enabled.join(', ')}`)
}

export const createAwsProvider = ({ installation, transport }: AwsProviderOptions): Provider => {
  const { timing, configOf, clientOf } = cloudBackends(defaultTiming, parseAwsConfig, (config) => createSignIn(config, transport))
  /** @throws if the credentials belong to another account than the backend */
  const open = async (given: Config, { signal }: CallContext, fresh?: 'fresh'): Promise<Account> => {
    const config = configOf(given)
    const account = await clientOf(given)(signal, fresh)
    if (config.account === null || config.account === account.id) return account
    const message = `the AWS credentials belong to account ${account.id}, not to the backend's account ${config.account}. Restore the credentials, or run "leasehold backend update NAME --new-account"`
    throw new CloudError('credentials', 'WrongAccount', message)
  }

  return cloudProvider(timing, {
    name: 'aws',
    ownerKind: 'instance',
    kinds,
    locations: [fallbackRegion],
    backstop: 'destroys',
    backstopReadsLabels: true,
    ssh: true,
    runsSetup: true,
    createIsRepeatable: true,
    writesMac: true,
    writesLabels: true,
    countsRequests: true,

    parseConfig: (given) => ({ ...configOf(given) }),
    async completeConfig(given, context) {
      const config = configOf(given)
      const located = { ...config, regions: config.regions.length > 0 ? config.regions : [await defaultRegion(config)] }
      const account = await open(located, context, 'fresh')
      await checkRegions(account, located.regions, context)
      return { ...located, account: account.id }
    },
    accountSetting: 'account',
    keptSettings: (stored) => ({ account: stored['account'], ...keptTypes(stored, formerTypes) }),
    locationsOf: (given) => (configOf(given).regions.length > 0 ? configOf(given).regions : [fallbackRegion]),
    async scope(given, { signal, isFresh }) {
      const { id, scope } = await clientOf(given)(signal, isFresh && 'fresh')
      return { kind: 'known', scope, description: `AWS account ${id}` }
    },
    doctor: (given, context) => checkBackend(() => open(given, context, 'fresh'), configOf(given), installation, context),
    policy: (given) => policiesOf(configOf(given)),

    machineChoices(given) {
      const config = configOf(given)
      const former = config.types.join() === defaultTypes.join() ? formerTypes : []
      return choicesOf({ ...config, allowedTypes: [...new Set([...config.allowedTypes, ...former])] })
    },
    placements(machine, given, freeHosts) {
      const placements = placementsOf(machine, configOf(given))
      return needsHost(machine, configOf(given)) ? onHosts(placements, freeHosts) : placements
    },
    hosts: dedicatedHosts(configOf),
    price: async (placement, given, context) => priceOf(await open(given, context), placement, context),
    labelProblem: (labels, given) => labelProblem(labels, given ? configOf(given) : parseAwsConfig({})),
    create: (request, context) => createInstance(() => open(request.config, context), request, context),
    async find(ref, given, context, attempt) {
      const found = await findInstances(await open(given, context), configOf(given).regions, ref, attempt, context)
      return { kind: 'complete', found, contradictions: [] }
    },
    read: async (resource, given, context) => readResource(await open(given, context), resource, context),
    readUnlisted: async (name, given, context, region) => readByName((await open(given, context)).in(region), name, context),
    readProtection: async (resource, given, context) => readProtection(await open(given, context), resource, context),

    topology: () => topology,
    inspect: async (group, given, context) => ({
      kind: 'complete',
      members: await inspectGroup(await open(given, context), group, context),
    }),
    remove: async (resource, given, context) => removeResource(await open(given, context), resource, context),
    manualRemoval: (resource, given) => manualRemoval(resource, configOf(given)),
    async *list(regions, given, context) {
      yield* listRegions(await open(given, context), regions, context)
    },

    refreshAccess: async (resource, given, context) => refreshAccess(await open(given, context), resource, context),
    readDisk: async (machine, id, given, context) => readDisk(await open(given, context), machine, id, context),
    addLabels: async (resource, labels, given, context) => addLabels(await open(given, context), resource, labels, context),
    grant: async (resource, publicKey, given, context) => grant(await open(given, context), resource, publicKey, context),
    rearm: async (resource, seconds, given, context) => rearm(await open(given, context), resource, seconds, context),
    relabel: async (resource, request, given, context) => relabel(await open(given, context), resource, request, context),
  })
}
