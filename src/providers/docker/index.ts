/**
 * Boxes as containers. A **box** is a container with its own volume and network. The engine sees it as one member, deleted by one
 * idempotent call. Its first process is a shell script that acts as the backstop or, in a direct box, as the guard (`direct.ts`).
 *
 * - The network is created first, and its id is the box's. The volume and the container carry it. See `identity.ts`.
 * - Labels are the tags. They only select candidates: a labelled container without a box's network and volume is reported and left alone.
 * - A not-found counts only from the Engine on which the box was created.
 *
 * It publishes no ports and does not use Swarm. A box is not a sandbox against anyone who may use the Engine.
 */
import { runExec } from '../../lib/docker/exec.ts'
import { errorText } from '../../lib/redact.ts'
import { addressText } from '../../lib/docker/address.ts'
import { loginsFrom } from '../../lib/docker/logins.ts'
import { EngineUnreachable } from '../../lib/docker/errors.ts'
import { labelLines } from '../../model/direct/guard-files.ts'
import type { InstallationId } from '../../model/ids.ts'
import { oneMember } from '../../model/removal/topology.ts'
import type { Access } from '../../model/wire/index.ts'
import type { CreateRequest, Provider, ResourceIdentity } from '../contract.ts'
import { type Api, type Container, createApis, deleteLimitMs, type Labels } from './api.ts'
import { moveClock } from './clock.ts'
import { type DockerConfig, addressOf, parseDockerConfig } from './config.ts'
import { createBox } from './create.ts'
import { readDependents } from './dependents.ts'
import { directSight, relabelBox } from './direct.ts'
import { checkEngine, remedyFor } from './doctor.ts'
import { driftOf } from './drift.ts'
import { withFoundEngine } from './find-engine.ts'
import { findBoxes, listBoxes } from './list.ts'
import { currentNetworkOf } from './identity.ts'
import { locate, locateForUse, notThere } from './locate.ts'
import { foundOf, type Box, stateProblem } from './look.ts'
import { proxyVariables } from './proxies.ts'
import { pullIfMissing } from './pull.ts'
import { createReader } from './reader.ts'
import { removeBox } from './remove.ts'
import { lacksService, repairBox } from './repair.ts'
import { scopeNow } from './scope.ts'
import { recordedDataVolumes, recordedServices } from './services/plan.ts'
import { readinessOf } from './services/readiness.ts'
import { lostContents, relabelStopped, startBox, stoppedState } from './start.ts'
import { readUnlisted } from './unlisted.ts'
import { clearBox, leftoversOf } from './wipe.ts'
import { engineLocation, ownerKind, providerName } from './words.ts'

export interface DockerProviderOptions {
  /** If set, requests of another installation are refused. */
  installation?: InstallationId
  environment?: (() => NodeJS.ProcessEnv) | undefined
  usersImages?: ReadonlySet<string>
}

const access = ({ nativeId, facts }: ResourceIdentity, config: DockerConfig): Access => {
  const { container, folder = '/', user = '' } = facts
  if (container === undefined) return { kind: 'none', why: `${nativeId} has no container: its creation or repair never completed` }
  const { host, tlsCa: ca, tlsCert: cert, tlsKey: key } = config
  return {
    kind: 'docker',
    host,
    ...(ca !== null && cert !== null && key !== null ? { tls: { ca, cert, key } } : {}),
    container,
    folder,
    ...(user === '' ? {} : { user }),
    ...(facts['services'] === undefined ? {} : { services: recordedServices(facts) }),
  }
}

const manualRemoval = (resource: ResourceIdentity, config: DockerConfig): string => {
  const { facts } = resource
  const docker = `docker --host ${addressText(addressOf(config))}`
  return [
    ...Object.values(recordedServices(facts)).map((id) => `${docker} rm --force ${id}`),
    ...(facts['container'] === undefined ? [] : [`${docker} rm --force --volumes ${facts['container']}`]),
    `${docker} network rm ${currentNetworkOf(resource)}`,
    ...[...recordedDataVolumes(facts), facts['guardVolume'], facts['volume']].flatMap((volume) =>
      volume === undefined ? [] : [`${docker} volume rm ${volume}`],
    ),
  ].join('; ')
}

const requireBox = async (api: Api, resource: ResourceIdentity, signal: AbortSignal): Promise<Box> => {
  const located = await locate(api, resource, signal)
  if (located.kind !== 'box') throw new Error(notThere(located))
  return located.box
}

/** What the Engine knows about a container that is not running. @param state undefined: the container does not exist */
const endText = (state: Container['State'] | undefined): string => {
  if (state === undefined) return 'its container was removed'
  if (state.Status !== 'exited') return `its container is ${state.Status}`
  if (state.OOMKilled) return 'its container ran out of memory'
  return state.ExitCode === 137 ? 'its container was killed' : `its container exited with status ${state.ExitCode}`
}

export const createDockerProvider = ({ installation, environment, usersImages }: DockerProviderOptions = {}): Provider => {
  const variables = (): NodeJS.ProcessEnv => ({ ...process.env, ...environment?.() })
  const apiAt = createApis()
  /** By the box's id, from its create until its first `relabel`: the labels with which its guard has reported that it is armed. */
  const firstLabels = new Map<string, string>()
  const open = (given: Record<string, unknown>): { api: Api; config: DockerConfig } => {
    const config = parseDockerConfig(given)
    return { api: apiAt(addressOf(config)), config }
  }
  const platformOf = (config: DockerConfig): string | undefined => config.platform ?? (variables()['DOCKER_DEFAULT_PLATFORM'] || undefined)
  const configFor = ({ machine }: CreateRequest, config: DockerConfig): DockerConfig => ({
    ...config,
    image: machine.image ?? config.image,
    folder: machine.workdir ?? config.folder,
    platform: platformOf(config),
  })
  const prepare: NonNullable<Provider['prepare']> = async (machine, given, context) => {
    const { api, config } = open(given)
    if (config.pull === 'never') return { kind: 'ready' }
    const listed = [config.image, ...(config.allowedImages ?? []), ...(config.serviceImages ?? []), ...(usersImages ?? [])]
    for (const image of [machine.image ?? config.image, ...Object.values(context.services ?? {}).map((service) => service.image)]) {
      const logins = loginsFrom(variables(), undefined, listed.includes(image) ? 'any' : 'listed')
      const outcome = await pullIfMissing(api, { image, platform: platformOf(config), logins }, context)
      if (outcome.kind === 'failed') return outcome
    }
    return { kind: 'ready' }
  }
  return {
    name: providerName,
    ownerKind,
    visibilitySeconds: 10,
    marginSeconds: 5,
    backstop: 'stops',
    runsSetup: true,
    createDeadlineSeconds: 60,
    // The container only exits by itself, which cannot disturb a removal.
    backstopSeconds: 1,
    callDeadlineSeconds: 30,
    removeDeadlineSeconds: deleteLimitMs / 1000,
    locations: [engineLocation],
    kinds: [ownerKind],
    writesMac: true,
    writesLabels: true,
    hasFixedLabels: true,
    isEngine: true,
    topology: () => oneMember(ownerKind),

    async scope(given, { signal }) {
      try {
        return { kind: 'known', ...(await scopeNow(open(given).api, signal)) }
      } catch (error) {
        const next = error instanceof EngineUnreachable ? `; ${remedyFor(open(given).api, error)}` : ''
        return { kind: 'unknown', error: errorText(error) + next }
      }
    },
    parseConfig: (given) => ({ ...parseDockerConfig(given, variables()) }),
    completeConfig: (config, context) => withFoundEngine(config, variables(), context),
    // Like a host that was given, one that was found stays.
    keptSettings: ({ host, tlsCa }) => (variables()['LEASEHOLD_DOCKER_HOST'] || tlsCa ? {} : { host }),
    machineChoices(given) {
      const { image, allowedImages = [], serviceImages = [], runtime } = parseDockerConfig(given)
      // A sandboxed runtime cannot share a box's namespaces.
      return { images: [image, ...allowedImages], workdir: true, user: true, ...(runtime === undefined && { serviceImages }) }
    },

    prepare,
    async create(request, context) {
      if (context.signal.aborted) return { kind: 'rejected', code: 'aborted', message: 'the call was aborted before anything was created' }
      if (installation !== undefined && request.installation !== installation)
        return {
          kind: 'rejected',
          code: 'installation_mismatch',
          message: `this provider creates boxes only for installation ${installation}`,
        }
      const { api, config } = open(request.config)
      const asked = await scopeNow(api, context.signal).catch((error: unknown) => {
        if (error instanceof EngineUnreachable || context.signal.aborted) return errorText(error)
        throw error
      })
      // The first query failed, so nothing was created.
      if (typeof asked === 'string') return { kind: 'rejected', code: 'engine_unavailable', message: asked }
      const proxies = proxyVariables(config, request.direct ? 'direct' : 'brokered', variables())
      const onArmed = (id: string, labels: Labels): void => void firstLabels.set(id, labelLines(labels))
      return createBox(api, asked.scope, request, configFor(request, config), proxies, { ...context, onArmed })
    },
    async find(ref, given, { signal }) {
      try {
        return await findBoxes(open(given).api, ref, signal)
      } catch (error) {
        return { kind: 'incomplete', why: errorText(error) }
      }
    },
    async read(resource, given, { signal, skipsDependents, readsRemains = false, isForHolder = false, bootAgeMs }) {
      try {
        const { api } = open(given)
        const located = await (isForHolder ? locateForUse : locate)(api, resource, signal)
        if (located.kind !== 'box') return located
        const problem = stateProblem(located.box)
        if (problem !== null) return { kind: 'unknown', error: problem }
        const dependents = skipsDependents ? [] : await readDependents(api, located.box, signal)
        const found = {
          ...foundOf(located.box, resource.scope),
          dependents,
          ...(bootAgeMs !== undefined && (await readinessOf(api, located.box, { bootAgeMs, signal }))),
          ...(await directSight(api, located.box, signal, { readsRemains, isForHolder })),
        }
        // Returns the requested identity, because a box without its container is known only by its record.
        return {
          kind: 'present',
          found: { ...found, resource: { ...found.resource, facts: { ...found.resource.facts, ...resource.facts } } },
          contradictions: located.contradictions,
        }
      } catch (error) {
        return { kind: 'unknown', error: errorText(error) }
      }
    },
    async remove(resource, given, { signal }) {
      if (signal.aborted) return { kind: 'retryLater', why: 'the call was aborted before any change', afterSeconds: null }
      try {
        const { api, config } = open(given)
        const located = await locate(api, resource, signal)
        if (located.kind === 'absent') return { kind: 'gone', requestId: null, request: 'none' }
        if (located.kind === 'replaced') return { kind: 'blocked', by: located.why }
        if (located.kind === 'unknown') return located
        return await removeBox(api, located.box, config.graceSeconds, signal)
      } catch (error) {
        return { kind: 'unknown', error: errorText(error) }
      }
    },
    list: (_locations, given, context) => listBoxes(open(given).api, installation, context),
    async rearm(resource, lifetimeSeconds, given, rearming) {
      const { api } = open(given)
      const located = await locate(api, resource, rearming.signal)
      if (located.kind !== 'box') throw new Error(`cannot extend the expiry of ${resource.nativeId}: ${notThere(located)}`)
      await moveClock(api, located.box, lifetimeSeconds, rearming)
    },
    async relabel(resource, request, given, { signal }) {
      const isWritten = firstLabels.get(resource.immutableId) === labelLines(request.labels)
      firstLabels.delete(resource.immutableId)
      try {
        const { api } = open(given)
        const located = await locateForUse(api, resource, signal)
        if (isWritten && located.kind === 'box' && located.box.container?.State === 'running') return { kind: 'moved', guardIsArmed: true }
        if (located.kind === 'absent') return { kind: 'ended', why: located.proof }
        return located.kind === 'box' ? await relabelBox(api, located.box, request, signal) : located
      } catch (error) {
        return { kind: 'unknown', error: errorText(error) }
      }
    },
    wipe: {
      async clear(resource, given, wiping) {
        try {
          const { api, config } = open(given)
          const located = await locate(api, resource, wiping.signal)
          return located.kind === 'box'
            ? await clearBox(api, located.box, config.graceSeconds, wiping)
            : { kind: 'failed', why: notThere(located) }
        } catch (error) {
          return { kind: 'failed', why: errorText(error) }
        }
      },
      async leftovers(resource, given, { signal }) {
        try {
          const { api } = open(given)
          const located = await locate(api, resource, signal)
          return located.kind === 'box' ? await leftoversOf(api, located.box, signal) : { kind: 'incomplete', why: notThere(located) }
        } catch (error) {
          return { kind: 'incomplete', why: errorText(error) }
        }
      },
    },
    stopped: {
      state: (resource, given, { signal }) => stoppedState(open(given).api, resource, signal),
      async files(resource, given, { signal }) {
        const { api, config } = open(given)
        const box = await requireBox(api, resource, signal)
        if (box.volume === null) throw new Error('its container and volume were removed')
        const container = (box.container ?? box.readers[0])?.Id ?? (await createReader(api, box, signal))
        return access({ ...resource, facts: { ...resource.facts, container } }, config)
      },
      async relabel(resource, request, given, { signal }) {
        const { api } = open(given)
        await relabelStopped(api, await requireBox(api, resource, signal), request, signal)
      },
      async start(resource, request, given, { signal }) {
        const { api, config } = open(given)
        const { secret } = proxyVariables(config, request.direct ? 'direct' : 'brokered', variables())
        const secretEnvironment = { ...secret, ...request.secretEnvironment }
        const located = await locate(api, resource, signal)
        if (located.kind === 'unknown') throw new Error(located.error)
        if (located.kind !== 'box') return { refusal: notThere(located) }
        const origin = resource.facts['container'] === undefined ? 'repair' : 'create'
        return startBox(api, located.box, { ...request, secretEnvironment }, origin, signal)
      },
      lacksService: (resource, given, { signal }) => lacksService(open(given).api, resource, signal),
      lostContents: (resource, given, { signal }) => lostContents(open(given).api, resource, signal),
      repair(resource, request, context) {
        const { api, config } = open(request.config)
        const pull = async (): Promise<void> => {
          const pulling = { signal: new AbortController().signal, progress() {}, ...(request.services && { services: request.services }) }
          const outcome = await prepare(request.machine, request.config, pulling)
          if (outcome.kind === 'failed') throw new Error(outcome.message)
        }
        const proxies = proxyVariables(config, 'direct', variables())
        return repairBox({ ...context, api, request, config: configFor(request, config), proxies, pull }, resource)
      },
    },
    drift(resource, machine, given, { signal }) {
      const { api, config } = open(given)
      return driftOf(api, resource, machine, { ...config, platform: platformOf(config) }, signal)
    },
    async outputOf({ facts: { container = '' } }, command, given, { signal }) {
      return (await runExec(open(given).api.client, container, { command, user: '0:0', folder: '/' }, signal)).stdout
    },
    readUnlisted: (name, given, { signal }) => readUnlisted(open(given).api, name, signal),
    manualRemoval: (resource, given) => manualRemoval(resource, parseDockerConfig(given)),
    access: (resource, given) => access(resource, parseDockerConfig(given)),
    async refreshAccess(resource, given, { signal }) {
      const { api } = open(given)
      const located = await locate(api, resource, signal)
      if (located.kind === 'unknown') throw new Error(located.error)
      const container = located.kind === 'box' ? located.box.container : null
      if (container?.State === 'running') return { warning: null }
      const state = container ? (await api.container(container.Id, signal))?.State : undefined
      return { warning: `cannot enter box ${resource.nativeId}: it is no longer running (${endText(state)})` }
    },
    doctor: (given, { signal }) => {
      const { api, config } = open(given)
      return checkEngine(api, config, signal)
    },
  }
}
