/** Hetzner Cloud. Importing this module contacts nothing; the first call for a backend does. */
import { outboundFetch } from '../cloud/outbound.ts'
import { cloudBackends, cloudProvider } from '../cloud/provider.ts'
import type { CallContext, Config, Provider } from '../contract.ts'
import { addLabels, manualRemoval, refreshAccess, relabel, removeResource } from './change.ts'
import type { Transport } from './client.ts'
import { defaultRegions, defaultTiming, labelProblem, parseHetznerConfig } from './config.ts'
import { createServer, placementsOf } from './create.ts'
import { checkBackend, checkRegions } from './doctor.ts'
import { accountBurst } from './lookup.ts'
import { priceOf } from './price.ts'
import { markerName, missingMarker, projectOpener, type Project } from './project.ts'
import { findServers, inspectGroup, listProject, pollActions, readResource } from './read.ts'
import { kinds, topology } from './resources.ts'

export const createHetznerProvider = (transport: Transport = outboundFetch): Provider => {
  const { timing, configOf, clientOf } = cloudBackends(defaultTiming, parseHetznerConfig, (config) => projectOpener(config, transport))
  const open = (given: Config, context: CallContext): Promise<Project> => clientOf(given)(context)

  return cloudProvider(timing, {
    name: 'hetzner',
    ownerKind: 'server',
    kinds,
    locations: defaultRegions,
    backstop: 'none',
    ssh: true,
    runsSetup: true,
    createIsRepeatable: true,
    writesMac: true,
    writesLabels: true,
    countsRequests: true,
    accountBurst,

    parseConfig: (given) => ({ ...configOf(given) }),
    async completeConfig(given, context) {
      await checkRegions((await open(given, context)).api, context)
      return given
    },
    locationsOf: (given) => configOf(given).regions,
    async scope(given, context) {
      const { scope, marker } = await clientOf(given)(context, context.isNewBackend ? 'mark' : context.isFresh && 'fresh')
      const description = `Hetzner Cloud project whose firewall ${markerName} is ${marker ?? 'missing'}`
      return { kind: 'known', scope, description, ...(marker === null ? { advice: missingMarker() } : {}) }
    },
    doctor: (given, context) => checkBackend(clientOf(given), context),

    machineChoices(given) {
      const { types, allowedTypes, image, allowedImages } = configOf(given)
      return { types: [...types, ...allowedTypes], images: [image, ...allowedImages] }
    },
    placements: (machine, given) => placementsOf(machine, configOf(given)),
    price: (placement, given, context) => priceOf(placement, configOf(given), transport, context),
    labelProblem,
    create: (request, context) => createServer(clientOf(request.config), request, context),
    find: async (ref, given, context, attempt) => ({
      kind: 'complete',
      found: await findServers(await open(given, context), ref, attempt, context),
      contradictions: [],
    }),
    read: async (resource, given, context) => readResource(await open(given, context), resource, context),
    poll: async (_resource, operation, given, context) => pollActions(await open(given, context), operation, context),

    topology: () => topology,
    inspect: async (group, given, context) => ({
      kind: 'complete',
      members: await inspectGroup(await open(given, context), group, context),
    }),
    remove: async (resource, given, context) => removeResource(await open(given, context), resource, context),
    manualRemoval,
    async *list(regions, given, context) {
      yield* listProject(await open(given, context), regions, context)
    },

    refreshAccess: async (resource, given, context) => refreshAccess(await open(given, context), resource, context),
    addLabels: async (resource, labels, given, context) => addLabels(await open(given, context), resource, labels, context),
    relabel: async (resource, request, given, context) => relabel(await open(given, context), resource, request, context),
  })
}
