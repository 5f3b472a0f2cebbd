/** Google Compute Engine. Importing this module loads no SDK and contacts nothing; the first call for a backend does. */
import type { ScopeId } from '../../model/ids.ts'
import { choicesOf } from '../cloud/machines.ts'
import { cloudBackends, cloudProvider } from '../cloud/provider.ts'
import type { CallContext, Config, Provider } from '../contract.ts'
import { connect, type Gcp } from './client.ts'
import { defaultTiming, fallbackRegion, parseGcpConfig, regionOf, regionsOf, zoneFormat } from './config.ts'
import { createInstance, labelProblem, placementsOf } from './create.ts'
import { checkBackend } from './doctor.ts'
import { listRegions, listZones } from './list.ts'
import { policiesOf } from './policy.ts'
import { priceOf } from './price.ts'
import { findInstances, inspectGroup, readResource, readDisk } from './read.ts'
import { manualRemoval, pollRemoval, removeResource } from './remove.ts'
import { kinds, topology } from './resources.ts'
import { addLabels, grant, refreshAccess, relabel } from './update.ts'

/** The zones of the backend's regions. Throws for a region or zone that the project does not have. */
const checkedZones = async (gcp: Gcp, context: CallContext): Promise<string[]> => {
  const { regions, zones } = gcp.config
  const all = (await listZones(gcp, context)).map(({ name }) => name).filter((name) => zoneFormat[0].test(name))
  const check = (what: string, wanted: string[], known: string[]): void => {
    const unknown = wanted.find((one) => !known.includes(one))
    if (unknown !== undefined) throw new Error(`${what} ${unknown} does not exist. Use one of ${[...new Set(known)].join(', ')}`)
  }
  check('region', regions, all.map(regionOf).toSorted())
  const own = all.filter((zone) => regions.includes(regionOf(zone))).toSorted()
  check('zone', zones, own)
  return own
}

const scopeMemoryMs = 60_000

export const createGcpProvider = (): Provider => {
  const { timing, configOf, clientOf } = cloudBackends(defaultTiming, parseGcpConfig, connect)
  const completeConfig = async (given: Config, context: CallContext): Promise<Config> => {
    const config = configOf(given)
    const project = config.project ?? (await clientOf(given).defaultProject())
    const regions = config.regions.length > 0 ? config.regions : [process.env['CLOUDSDK_COMPUTE_REGION'] || fallbackRegion]
    const located = { ...config, project, regions }
    return { ...located, knownZones: await checkedZones(clientOf(located), context) }
  }
  const projects = new Map<Gcp, { id: string; until: number }>()
  /** Google never reuses a project id. */
  const projectOf = async (given: Config, context: CallContext): Promise<string> => {
    const known = projects.get(clientOf(given))
    if (known && Date.now() < known.until) return known.id
    const [zone] = await listZones(clientOf(configOf(given).project === null ? await completeConfig(given, context) : given), context)
    const id = /\/projects\/([^/]+)\//.exec(zone?.selfLink ?? '')?.[1]
    if (id === undefined) throw new Error('Compute Engine listed no zone for the project')
    projects.set(clientOf(given), { id, until: Date.now() + scopeMemoryMs })
    return id
  }

  return cloudProvider(timing, {
    name: 'gcp',
    ownerKind: 'instance',
    kinds,
    locations: [fallbackRegion],
    backstop: 'destroys',
    ssh: true,
    runsSetup: true,
    createIsRepeatable: true,
    writesMac: true,
    writesLabels: true,
    countsRequests: true,

    parseConfig: (given) => ({ ...configOf(given) }),
    completeConfig,
    locationsOf: (given) => regionsOf(configOf(given)),
    async scope(given, context) {
      if (context.isFresh) projects.delete(clientOf(given))
      const id = await projectOf(given, context)
      return { kind: 'known', scope: `gcp:${id}` as ScopeId, description: `Google Cloud project ${id}` }
    },
    doctor: (given, context) => checkBackend(async () => clientOf(await completeConfig(given, context)), context),
    price: (placement, given, context) => priceOf(clientOf(given), placement, context),
    policy: (given) => policiesOf(configOf(given)),

    machineChoices: (given) => choicesOf(configOf(given)),
    placements: (machine, given) => placementsOf(machine, configOf(given)),
    labelProblem: (labels, given) => labelProblem(labels, given ? configOf(given) : parseGcpConfig({})),
    create: (request, context) => createInstance(clientOf(request.config), request, context),
    find: async (ref, given, context, attempt) => ({
      kind: 'complete',
      found: await findInstances(clientOf(given), ref, attempt, context),
      contradictions: [],
    }),
    read: (resource, given, context) => readResource(clientOf(given), resource, context),
    poll: (resource, operation, given, context) => pollRemoval(clientOf(given), resource, operation, context),

    topology: () => topology,
    inspect: async (group, given, context) => ({ kind: 'complete', members: await inspectGroup(clientOf(given), group, context) }),
    remove: (resource, given, context) => removeResource(clientOf(given), resource, context),
    manualRemoval,
    list: (regions, given, context) => listRegions(clientOf(given), regions, context),

    refreshAccess: (resource, given, context) => refreshAccess(clientOf(given), resource, context),
    grant: (resource, publicKey, given, context) => grant(clientOf(given), resource, publicKey, context),
    readDisk: (machine, name, given, context) => readDisk(clientOf(given), machine, name, context),
    addLabels: (resource, labels, given, context) => addLabels(clientOf(given), resource, labels, context),
    relabel: (resource, request, given, context) => relabel(clientOf(given), resource, request, context),
  })
}
