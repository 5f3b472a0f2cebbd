/**
 * Creates a box: network, volume, then container, each with all its labels in the create call. Any step may be repeated. The volume's name
 * decides between two creates with one token, and the container's name between two attempts.
 *
 * An abort never interrupts a mutating call: the call is awaited, and no further one starts.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { errorText } from '../../lib/redact.ts'
import { isStatus } from '../../lib/docker/errors.ts'
import { runExec } from '../../lib/docker/exec.ts'
import { exportLines, unsettable } from '../../lib/shell-variables.ts'
import { mayRunAs } from '../../model/provision/user.ts'
import type { ScopeId } from '../../model/ids.ts'
import { setupVariable, startSetup } from '../../model/provision/setup.ts'
import type { CallContext, CreateOutcome, CreateRequest } from '../contract.ts'
import type { Api, Container, Image, Labels } from './api.ts'
import type { DockerConfig } from './config.ts'
import { containerBody, imageVolumes, partLabels, readyLabelsOf, type ContainerPlan } from './container.ts'
import { furnish, startUntilReport } from './furnish.ts'
import { guardVolumeOf, isEngineId, nativeIdOf, partName } from './identity.ts'
import { findImage } from './image.ts'
import { type Box, lookAt, madeWith, resourceOf } from './look.ts'
import { addressAdvice, createNetwork, lacksAddresses } from './network.ts'
import type { ProxyVariables } from './proxies.ts'
import { removeBox } from './remove.ts'
import { createService, type WantedService, wantedService } from './services/create.ts'
import { awaitServices } from './services/state.ts'
import { note, tag } from './words.ts'

const stepMs = 25_000
export const step = (): AbortSignal => AbortSignal.timeout(stepMs)

/** A final failure. Everything that this call created is rolled back. */
class Refusal extends Error {
  readonly code: string

  constructor(code: string, message: string) {
    super(message)
    this.code = code
  }
}

/** The objects that this call created. */
interface Made {
  networks: string[]
  volume: string | null
  container: string | null
  warning?: string
}

interface Making extends Pick<ContainerPlan, 'request' | 'config' | 'image' | 'user' | 'proxies'> {
  api: Api
  services: WantedService[]
  made: Made
  signal: AbortSignal
}

const goOn = ({ signal }: Making): void => {
  if (signal.aborted) throw new Refusal('aborted', 'the call was aborted before the box was created')
}

const makeNetwork = async (making: Making): Promise<string> => {
  const { api, request, config, made } = making
  try {
    const spec = { Name: partName(request), Internal: config.network === 'internal', Labels: partLabels(making, null) }
    return await createNetwork(api, spec, step, (id) => made.networks.push(id))
  } catch (error) {
    if (isStatus(error, 409)) return (await ownBox(making))?.networks[0]?.Id ?? nameTaken(`network ${partName(request)}`)
    if (lacksAddresses(error)) throw new Refusal('no_address_pool', `${errorText(error)}; ${addressAdvice}`)
    throw error
  }
}

const nameTaken = (what: string): never => {
  throw new Refusal('name_taken', `${what} already exists and has another owner`)
}

const ownBox = async ({ api, request }: Pick<Making, 'api' | 'request'>): Promise<Box | undefined> =>
  (await lookAt(api, request.ref, step())).boxes.find((box) => box.token === request.attemptToken)

/** @returns the box's network, which is that of the create that made the volume */
const makeVolume = async (making: Making, network: string): Promise<string> => {
  const { api, request, made } = making
  const name = partName(request)
  const before = await api.volume(name, step())
  const volume =
    before ??
    (await api.post<{ Labels: Record<string, string> | null }>(
      '/volumes/create',
      { Name: name, Labels: partLabels(making, network) },
      step(),
    ))
  const said = volume.Labels?.[note.network]
  if (said === undefined || !isEngineId(said) || volume.Labels?.[tag.attempt] !== request.attemptToken) return nameTaken(`volume ${name}`)
  if (said === network) {
    if (before === null) made.volume = name
    return network
  }
  // Another create with the same token was first.
  for (const own of made.networks.splice(0)) await api.delete(`/networks/${own}`, step())
  return said
}

const isOwnContainer = (container: Container, { request }: Making, network: string): boolean => {
  const { Config } = container
  const name = madeWith({ ...container, Labels: Config.Labels })
  return name?.token === request.attemptToken && Config.Labels?.[note.network] === network
}

const makeContainer = async (making: Making, network: string): Promise<string> => {
  const { api, request, made } = making
  const name = nativeIdOf(request.ref, request.attemptNumber)
  // Podman would create this volume with the container too, but without its labels.
  if (await api.client.isPodman(step()))
    await api.post('/volumes/create', { Name: guardVolumeOf(partName(request)), Labels: partLabels(making, network) }, step())
  for (const { Source } of imageVolumes(making))
    await api.post('/volumes/create', { Name: Source, Labels: partLabels(making, network) }, step())
  const { platform } = making.config
  const query = platform === undefined ? { name } : { name, platform }
  try {
    const { Id: id, Warnings: warnings } = await api.post<{ Id: string; Warnings?: string[] | null }>(
      '/containers/create',
      containerBody({ ...making, network }),
      step(),
      query,
    )
    made.container = id
    if (warnings?.length) made.warning = `the Docker Engine warned: ${warnings.join(' ')}`
    return id
  } catch (error) {
    if (!isStatus(error, 409)) throw error
    // The Engine reserves the name before the container becomes visible.
    let there = await api.container(name, step())
    for (let tries = 0; there === null && tries < 50; tries++) {
      await sleep(100)
      there = await api.container(name, step())
    }
    return there !== null && isOwnContainer(there, making, network) ? there.Id : nameTaken(`container ${name}`)
  }
}

/** @returns whether its guard has reported that it is armed */
const startContainer = async (making: Making, container: string): Promise<boolean> => {
  const { api, request, config, user } = making
  let isArmed: boolean
  const needs = `a box image needs /bin/sh, sleep, mv${request.direct ? ', rm' : ''} and chmod${user === '' ? '' : `, and here chown and the user ${user}`}`
  try {
    const env = exportLines({ ...making.proxies.secret, ...request.secretEnvironment })
    const start = (): Promise<unknown> => api.post(`/containers/${container}/start`, undefined, step())
    const isBare = request.direct !== undefined && env === '' && user === '' && !request.setup && making.made.container !== null
    if (!isBare) await start()
    // A bare direct box needs no set-up, which saves a command.
    isArmed = isBare && (await startUntilReport(api, container, start, step()))
    if (!isArmed) await furnish(api, container, { env, folder: config.folder, user, awaitsGuard: request.direct !== undefined }, step())
    if (request.setup) {
      const spec = { command: ['/bin/sh', '-c', startSetup], env: { [setupVariable]: request.setup.program }, user: '0:0', folder: '/' }
      if ((await runExec(api.client, container, spec, step())).status !== 0) throw new Error('its setup script could not be started')
    }
  } catch (error) {
    if (making.made.container === null) throw error
    throw new Refusal('box_start_failed', `the box did not start: ${errorText(error)}; ${needs}`)
  }
  const now = await api.container(container, step())
  if (now?.State.Running !== true) throw new Refusal('box_start_failed', `the box exited immediately after starting; ${needs}`)
  return isArmed
}

/** Most services are ready by then. The engine polls the others, because a create has a deadline. */
const serviceWaitMs = 15_000

/** @returns whether they are ready */
const startServices = async (making: Making, container: string, network: string, before: Box | undefined): Promise<boolean> => {
  const { api, request, config, signal } = making
  const box = { container, config, part: partName(request), labels: partLabels(making, network) }
  const services: Record<string, string> = {}
  const next = (): AbortSignal => {
    goOn(making)
    return step()
  }
  for (const wanted of making.services) {
    const id =
      before?.services.find(({ Labels }) => Labels?.[note.service] === wanted.name)?.Id ?? (await createService(api, wanted, box, next))
    await api.post(`/containers/${id}/start`, undefined, next()).catch((error: unknown) => {
      throw new Refusal('service_failed', `service ${wanted.name} did not start: ${errorText(error)}`)
    })
    services[wanted.name] = id
  }
  const state = await awaitServices(api, { container, services }, serviceWaitMs, signal)
  if (state.kind === 'failed') throw new Refusal('service_failed', state.why)
  return state.kind === 'ready'
}

/** Deletes what this call created, and reports whether nothing of the attempt is left. */
const takeBack = async (making: Making, scope: ScopeId, why: Refusal | Error): Promise<CreateOutcome> => {
  const { api, request, made, services } = making
  const message = why.message
  let box: Box | undefined
  try {
    // A service's create may have succeeded without an answer, so the box is read again.
    const whole = services.length > 0 ? await ownBox({ api, request }) : undefined
    if (whole && whole.container?.Id === made.container) await removeBox(api, whole, 0, step())
    if (made.container !== null) await api.delete(`/containers/${made.container}`, step(), { force: true, v: true })
    for (const network of made.networks) await api.delete(`/networks/${network}`, step())
    const volumes =
      made.volume === null ? [] : [...imageVolumes(making).map(({ Source }) => Source), guardVolumeOf(made.volume), made.volume]
    for (const volume of volumes) await api.delete(`/volumes/${volume}`, step())
    box = await ownBox({ api, request })
    if (box === undefined) return { kind: 'rejected', code: why instanceof Refusal ? why.code : 'engine_error', message }
  } catch (error) {
    box = await ownBox({ api, request }).catch(() => undefined)
    return {
      kind: 'uncertain',
      message: `${message}; cleanup of the partly created box also failed: ${errorText(error)}`,
      resource: box ? resourceOf(box, scope) : null,
    }
  }
  return { kind: 'uncertain', message, resource: resourceOf(box, scope) }
}

const requireUserAllowed = ({ machine: { user }, direct }: CreateRequest, { Config }: Image): void => {
  if (user === undefined || mayRunAs(user, Config?.User ?? '', direct ? 'direct' : 'coordinator')) return
  throw new Refusal(
    'image_unsupported',
    `the image restricts its boxes to the user ${Config?.User}, so they cannot run as ${user}; omit the user`,
  )
}

/** @throws if the Engine lacks the image, or cannot run it as a box */
export const imageFor = async (api: Api, { image: name, host, platform }: DockerConfig, signal: AbortSignal): Promise<Image> => {
  const image = await findImage(api, name, platform, signal)
  const [wanted, pull] = platform === undefined ? [name, name] : [`${name} for ${platform}`, `--platform ${platform} ${name}`]
  if (image === null)
    throw new Refusal(
      'image_missing',
      `image ${wanted} is not on the Docker Engine at ${host}, and was not pulled: add it ("docker pull ${pull}", "docker load", "docker import"), or choose another image`,
    )
  if (image.Os !== 'linux') throw new Refusal('image_unsupported', `image ${name} is for ${image.Os}, but boxes require Linux`)
  return image
}

/**
 * Creates a box, or finds the one that this token created. Never creates a second one.
 * @param onArmed called with the box's id if it has started with the request's `readyLabels`, and its guard is armed
 */
export const createBox = async (
  api: Api,
  scope: ScopeId,
  request: CreateRequest,
  config: DockerConfig,
  proxies: ProxyVariables,
  { signal, onArmed }: CallContext & { onArmed?: (id: string, labels: Labels) => void },
): Promise<CreateOutcome> => {
  const bad = unsettable(request.secretEnvironment)
  if (bad !== null)
    return {
      kind: 'rejected',
      code: 'environment_invalid',
      message: `cannot set '${bad}' in a box: the variable name is invalid, or its value contains a NUL byte`,
    }
  let image: Image
  let before: Box | undefined
  const services: WantedService[] = []
  try {
    image = await imageFor(api, config, signal)
    requireUserAllowed(request, image)
    for (const [name, service] of Object.entries(request.services ?? {}))
      services.push(wantedService(name, service, await imageFor(api, { ...config, image: service.image }, signal)))
    before = await ownBox({ api, request })
  } catch (error) {
    // This call has changed nothing yet, but an earlier call with this token may have created something.
    if (error instanceof Refusal && before === undefined && (await ownBox({ api, request }).catch(() => null)) === undefined)
      return { kind: 'rejected', code: error.code, message: error.message }
    return { kind: 'uncertain', message: errorText(error), resource: null }
  }
  const making: Making = {
    api,
    request,
    config,
    image,
    proxies,
    services,
    user: request.machine.user ?? image.Config?.User ?? '',
    made: { networks: [], volume: null, container: null },
    signal,
  }
  if (before?.container && !['created', 'running'].includes(before.container.State))
    return {
      kind: 'uncertain',
      message: `the box of this attempt was created and is ${before.container.State}`,
      resource: resourceOf(before, scope),
    }
  try {
    goOn(making)
    let network = before?.network ?? (await makeNetwork(making))
    goOn(making)
    network = await makeVolume(making, network)
    goOn(making)
    const container = before?.container?.Id ?? (await makeContainer(making, network))
    goOn(making)
    const isArmed = await startContainer(making, container)
    const ready = services.length === 0 || (await startServices(making, container, network, before))
    const box = await ownBox(making)
    if (box?.container?.Id !== container)
      return { kind: 'uncertain', message: 'the box was created but is not listed', resource: box ? resourceOf(box, scope) : null }
    const resource = resourceOf(box, scope)
    if (making.made.warning) resource.facts['warning'] = making.made.warning
    const readyLabels = readyLabelsOf(making)
    if (isArmed && readyLabels) onArmed?.(resource.immutableId, readyLabels)
    return { kind: 'created', resource, ready }
  } catch (error) {
    return takeBack(making, scope, error instanceof Error ? error : new Error(errorText(error)))
  }
}
