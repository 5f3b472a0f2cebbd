/** Daytona sandboxes. Importing this module loads no SDK and contacts nothing; the first call for a backend does. */
import { oneMember } from '../../model/removal/topology.ts'
import { cloudBackends, cloudProvider } from '../cloud/provider.ts'
import type { CallContext, Config, Provider } from '../contract.ts'
import { createRefresh } from './access.ts'
import { connect, type Daytona, describeKey } from './client.ts'
import { defaultTiming, fallbackRegion, parseDaytonaConfig } from './config.ts'
import { choicesOf, createSandbox, placementsOf } from './create.ts'
import { checkBackend } from './doctor.ts'
import { findSandboxes, listRegions, readSandbox } from './read.ts'
import { removeSandbox } from './remove.ts'
import { kind } from './resources.ts'
import { outputOf, pollSetup, setupOperation } from './setup.ts'
import { rearm, relabel } from './update.ts'

export const createDaytonaProvider = (): Provider => {
  const { timing, configOf, clientOf } = cloudBackends(defaultTiming, parseDaytonaConfig, connect)
  const open = (given: Config, context: CallContext): Promise<Daytona> => clientOf(given)(context)
  const refresh = createRefresh()

  return cloudProvider(timing, {
    name: 'daytona',
    ownerKind: kind,
    kinds: [kind],
    locations: [fallbackRegion],
    backstop: 'destroys',
    backstopEndsStopped: true,
    hasMaximumLifespan: true,
    exec: true,
    runsSetup: true,
    createIsRepeatable: true,
    writesMac: true,
    writesLabels: true,
    countsRequests: true,

    parseConfig: (given) => ({ ...configOf(given) }),
    locationsOf: (given) => configOf(given).regions,
    async scope(given, context) {
      const { scope, send } = await open(given, context)
      if (context.isFresh) await describeKey(send)
      return { kind: 'known', scope, description: scope.replace('daytona:', 'Daytona organization ') }
    },
    doctor: (given, context) => checkBackend(() => open(given, context), context.policyLabels),

    machineChoices: (given) => choicesOf(configOf(given)),
    placements: (machine, given) => placementsOf(machine, configOf(given)),
    create: (request, context) => createSandbox(() => open(request.config, context), request, context),
    find: async (ref, given, context, attempt) => ({
      kind: 'complete',
      found: await findSandboxes(await open(given, context), ref, attempt?.attemptToken),
      contradictions: [],
    }),
    read: async (resource, given, context) => readSandbox(await open(given, context), resource),
    outputOf: async (resource, words, given, context) => outputOf(await open(given, context), resource, words),
    // Earlier versions also stored an operation for a deletion.
    poll: async (resource, operation, given, context) =>
      operation === setupOperation ? pollSetup(await open(given, context), resource) : { kind: 'done' },

    topology: () => oneMember(kind),
    remove: async (resource, given, context) => removeSandbox(await open(given, context), resource),
    manualRemoval: ({ immutableId }) => `daytona sandbox delete ${immutableId}`,
    list: (regions, given, context) => listRegions(() => open(given, context), regions),

    refreshAccess: async (resource, given, context, current) => refresh(await open(given, context), resource, current),
    rearm: async (resource, seconds, given, context) => rearm(await open(given, context), resource, seconds, context),
    relabel: async (resource, request, given, context) => relabel(await open(given, context), resource, request),
  })
}
