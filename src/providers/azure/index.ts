/** Azure virtual machines. Importing this module loads no SDK and contacts nothing; the first call for a backend does. */
import { tooManyLabels } from '../cloud/backend-tags.ts'
import { isFailure } from '../cloud/errors.ts'
import { choicesOf, keptTypes } from '../cloud/machines.ts'
import { allPages } from '../cloud/pages.ts'
import { cloudBackends, cloudProvider } from '../cloud/provider.ts'
import type { CallContext, Config, Provider } from '../contract.ts'
import { connect, listPages, type Arm } from './client.ts'
import {
  defaultRegion,
  defaultTiming,
  defaultTypes,
  formerTypes,
  hasDefaultTypes,
  parseAzureConfig,
  subscriptionFormat,
  subscriptionOf,
  tagRules,
  type AzureConfig,
} from './config.ts'
import { createVm, placementsOf } from './create.ts'
import { sdkToken, type TokenSource } from './credentials.ts'
import { checkBackend } from './doctor.ts'
import { policiesOf } from './policy.ts'
import { priceOf } from './price.ts'
import { totalQuota, usableTypesFirst } from './quota.ts'
import { findVms, inspectGroup, listGroup, pollOperation, readResource, readDisk } from './read.ts'
import { removeResource } from './remove.ts'
import { kinds, topology } from './resources.ts'
import { grant, rearm, refreshAccess, relabel } from './update.ts'

const labelProblem = (labels: Readonly<Record<string, string>>, config: AzureConfig): string | null => {
  const keys = Object.keys(labels).map((key) => key.toLowerCase())
  const twice = keys.find((key, index) => keys.indexOf(key) !== index)
  if (twice !== undefined) return `Azure ignores the case of keys, so "${twice}" is given twice; remove one`
  const invalid = keys.find((key) => /\/|^(?:microsoft|azure|windows)/.test(key))
  return invalid === undefined
    ? tooManyLabels(labels, config, tagRules.most)
    : `Azure does not allow the key "${invalid}"; avoid "/" and the prefixes microsoft, azure and windows`
}

interface Subscription {
  subscriptionId: string
  displayName: string
  state: string
}

const onlySubscription = async (arm: Arm): Promise<string> => {
  const enabled = (await allPages(listPages<Subscription>(arm, '/subscriptions'))).filter(({ state }) => state === 'Enabled')
  const [only] = enabled
  if (only && enabled.length === 1) return only.subscriptionId
  const names = enabled.map(({ subscriptionId, displayName }) => `${subscriptionId} (${displayName})`).join(', ') || 'none'
  throw new Error(`the credentials do not have exactly one subscription: ${names}. Set AZURE_SUBSCRIPTION_ID or the backend's subscription`)
}

type Described = (Partial<Subscription> & { id?: string }) | undefined

const identify = async (arm: Arm): Promise<string> => {
  if (!subscriptionFormat[0].test(arm.subscription)) throw new Error('no valid subscription id is set. Set AZURE_SUBSCRIPTION_ID')
  // A role on the resource group may not include reading the subscription. The group's id names it too.
  const { body } = await arm.send<Described>('get', `/subscriptions/${arm.subscription}`).catch((error: unknown) => {
    if (isFailure(error, 'denied')) return arm.send<Described>('get', arm.group)
    throw error
  })
  if ((body?.subscriptionId ?? body?.id?.split('/')[2])?.toLowerCase() !== arm.subscription)
    throw new Error(`the endpoint did not confirm subscription ${arm.subscription}`)
  const name = body?.displayName ? `${body.displayName} (${arm.subscription})` : arm.subscription
  return `Azure subscription ${name}, resource group ${arm.config.resourceGroup}`
}

const checkRegions = async (arm: Arm): Promise<void> => {
  const offered = await allPages(listPages<{ name: string }>(arm, `/subscriptions/${arm.subscription}/locations`)).catch(
    (error: unknown) => {
      if (isFailure(error, 'denied')) return null
      throw error
    },
  )
  const unknown = offered && arm.config.regions.find((region) => !offered.some(({ name }) => name === region))
  if (unknown) throw new Error(`region ${unknown} does not exist in the subscription. List the regions with "az account list-locations"`)
}

/** A region's list of sizes is several megabytes, and must not use up the deadline of the whole call. */
const quotaDeadlineMs = 15_000
const hurried = (context: CallContext): CallContext => ({
  ...context,
  signal: AbortSignal.any([context.signal, AbortSignal.timeout(quotaDeadlineMs)]),
})

export const createAzureProvider = (tokens: TokenSource = sdkToken): Provider => {
  const { timing, configOf, clientOf } = cloudBackends(defaultTiming, parseAzureConfig, (config) => connect(config, tokens))
  const open = (given: Config, context: CallContext, { location } = { location: configOf(given).regions[0] ?? defaultRegion }): Arm =>
    clientOf(given)(context, location)
  /** Every request names the subscription and the resource group, so one confirmation holds for all later answers. */
  const confirmed = new Map<string, string>()

  return cloudProvider(timing, {
    name: 'azure',
    ownerKind: 'vm',
    kinds,
    locations: [defaultRegion],
    backstop: 'stops',
    backstopReadsLabels: true,
    onMissingMember: 'stop',
    ssh: true,
    runsSetup: true,
    createIsRepeatable: true,
    writesMac: true,
    writesLabels: true,
    powerNeedsRead: true,
    hasOneSpotQuota: true,
    totalQuota,
    countsRequests: true,

    parseConfig: (given) => ({ ...configOf(given) }),
    async completeConfig(given, context) {
      const config = { ...configOf(given), subscription: subscriptionOf(configOf(given)) ?? (await onlySubscription(open(given, context))) }
      await identify(open(config, context))
      await checkRegions(open(config, context))
      if (config.types.join() !== defaultTypes.join()) return config
      // The sizes need an optional permission. Without them, a lease falls back through the list.
      const types = await usableTypesFirst(open(config, hurried(context))).catch(() => config.types)
      return { ...config, types }
    },
    keptSettings(stored) {
      const { types } = configOf(stored)
      return hasDefaultTypes(types) ? { types } : keptTypes(stored, ...formerTypes)
    },
    locationsOf: (given) => configOf(given).regions,
    async scope(given, context) {
      const arm = open(given, context)
      const key = `${arm.config.endpoint} ${arm.scope}`
      if (context.isFresh) confirmed.delete(key)
      const description = confirmed.get(key) ?? (await identify(arm))
      confirmed.set(key, description)
      return { kind: 'known', scope: arm.scope, description }
    },
    doctor(given, context) {
      clientOf(given).signOut()
      const arm = open(given, context)
      return checkBackend(arm, open(given, hurried(context)), () => identify(arm), context.policyLabels)
    },
    policy: (given) => policiesOf(configOf(given)),

    machineChoices: (given) => choicesOf(configOf(given)),
    placements: (machine, given) => placementsOf(machine, configOf(given)),
    price: (placement, given, context) => priceOf(placement, configOf(given), context),
    labelProblem: (labels, given) => labelProblem(labels, given ? configOf(given) : parseAzureConfig({})),
    create: (request, context) => createVm(open(request.config, context, request), request, context),
    find: async (ref, given, context, attempt) => ({
      kind: 'complete',
      found: await findVms(open(given, context, attempt), ref, attempt?.attemptToken),
      contradictions: [],
    }),
    read: (resource, given, context) => readResource(open(given, context, resource), resource),
    readDisk: (machine, id, given, context) => readDisk(open(given, context, machine), id),
    poll: (resource, operation, given, context) => pollOperation(open(given, context, resource), operation),

    topology: () => topology,
    inspect: async (group, given, context) => ({ kind: 'complete', members: await inspectGroup(open(given, context, group), group) }),
    remove: (resource, given, context) => removeResource(open(given, context, resource), resource),
    manualRemoval({ kind, nativeId }, given) {
      const { resourceGroup, subscription } = configOf(given)
      const command = kind === 'vm' || kind === 'disk' ? kind : `network ${kind}`
      return `az ${command} delete --name ${nativeId} --resource-group '${resourceGroup}' --subscription ${subscription}`
    },
    manualStart({ nativeId }, given) {
      const { resourceGroup, subscription } = configOf(given)
      return `az vm start --name ${nativeId} --resource-group '${resourceGroup}' --subscription ${subscription}`
    },
    list: (regions, given, context) => listGroup(open(given, context), regions),

    refreshAccess: (resource, given, context) => refreshAccess(open(given, context, resource), resource),
    grant: (resource, publicKey, given, context) => grant(open(given, context, resource), resource, publicKey),
    rearm: (resource, seconds, given, context) => rearm(open(given, context, resource), resource, seconds, context),
    relabel: (resource, request, given, context) => relabel(open(given, context, resource), resource, request),
  })
}
