/** Creates a sandbox. The attempt token determines its unique name, so the call can be repeated. */
import type { CreateSandbox } from '@daytona/api-client'
import { errorText } from '../../lib/redact.ts'
import { noBackstopFact } from '../../model/keeping/backstop.ts'
import type { MachineChoices, MachineSpec, Placement } from '../../model/provision/machine.ts'
import { setupVariable } from '../../model/provision/setup.ts'
import { withBackendTags } from '../cloud/backend-tags.ts'
import { CloudError, hasCode, isFailure, rejection, requireRegion, wasRefused } from '../cloud/errors.ts'
import { placementsIn } from '../cloud/machines.ts'
import { attemptTags } from '../cloud/tags.ts'
import type { CallContext, CreateOutcome, CreateRequest } from '../contract.ts'
import type { Daytona } from './client.ts'
import { imageFormat, sizeOf, type DaytonaConfig } from './config.ts'
import { get } from './read.ts'
import { describe, guardMinutes, nameLabel, nameOf, type Described } from './resources.ts'
import { setupOperation } from './setup.ts'

export const choicesOf = (config: DaytonaConfig): MachineChoices => ({
  types: [...config.types, ...config.allowedTypes],
  images: [config.image, ...config.allowedImages],
  maxDiskGB: Math.max(config.diskGB, config.maxDiskGB),
})

/** A snapshot has its own image and disk. */
const needsSize = ({ image, diskGB }: MachineSpec): boolean => image !== undefined || diskGB !== undefined

export const placementsOf = (machine: MachineSpec, { types, regions }: DaytonaConfig): Placement[] => {
  const usable = needsSize(machine) ? types.filter((type) => sizeOf(type) !== null) : types
  return placementsIn(machine, { regions, spot: false, types: usable.length > 0 ? usable : ['1cpu-1gb'] }, () => [])
}

const machineOf = (config: DaytonaConfig, { machine, choice }: CreateRequest): CreateSandbox => {
  const type = choice['type'] ?? placementsOf(machine, config)[0]?.choice['type'] ?? ''
  const size = sizeOf(type)
  if (size === null) {
    if (!needsSize(machine)) return { snapshot: type }
    throw new CloudError('refused', 'UnknownType', `snapshot ${type} has its own image and disk. Choose a size such as --type 2cpu-4gb`)
  }
  const { image = config.image, diskGB = config.diskGB } = machine
  if (!imageFormat[0].test(image))
    throw new CloudError('refused', 'UnknownImage', `${JSON.stringify(image)} is not valid. Use ${imageFormat[1]}`)
  return { ...size, disk: diskGB, buildInfo: { dockerfileContent: `FROM ${image}\n` } }
}

const sandboxOf = (config: DaytonaConfig, request: CreateRequest): CreateSandbox => {
  const { location, direct, labels, maximumLifetimeSeconds } = request
  requireRegion(location, config.regions)
  return {
    ...machineOf(config, request),
    name: nameOf(request.attemptToken),
    target: location,
    labels: withBackendTags(config, { ...attemptTags(request), [nameLabel]: request.name }),
    ...(request.setup ? { env: { [setupVariable]: request.setup.program } } : {}),
    public: false,
    // By default Daytona stops or pauses a sandbox that looks idle, even while a command runs in the background.
    autoStopInterval: 0,
    autoPauseInterval: 0,
    autoDeleteInterval: -1,
    ttlMinutes: direct ? guardMinutes(config, labels, direct.nowMs) : Math.max(1, Math.ceil(maximumLifetimeSeconds / 60)),
  }
}

const send = async (daytona: Daytona, body: CreateSandbox, name: string): Promise<Described | CloudError> => {
  try {
    return await daytona.send('create', ({ sandboxes }) => sandboxes.createSandbox(body))
  } catch (error) {
    if (!(error instanceof CloudError) || !wasRefused(error)) throw error
    if (isFailure(error, 'throttled') || isFailure(error, 'credentials')) return error
    // GPU snapshots and some regions allow only sandboxes that are deleted when they stop.
    if (/ephemeral/i.test(errorText(error)) && body.autoDeleteInterval !== 0) return send(daytona, { ...body, autoDeleteInterval: 0 }, name)
    // Quotas are checked before the name, so any refusal may hide the sandbox of an earlier call.
    const earlier = await get(daytona, name)
    if (!earlier && hasCode(error, /^Conflict$/)) throw error
    return earlier ?? error
  }
}

export const createSandbox = async (open: () => Promise<Daytona>, request: CreateRequest, context: CallContext): Promise<CreateOutcome> => {
  let sent = false
  try {
    const daytona = await open()
    const body = sandboxOf(daytona.config, request)
    context.signal.throwIfAborted()
    sent = true
    const answer = await send(daytona, body, nameOf(request.attemptToken))
    if (answer instanceof CloudError) return rejection(answer)
    const { resource } = describe(daytona, answer)
    // Direct mode warns of its unarmed guard instead.
    if (!request.direct && !answer.autoDestroyAt) resource.facts[noBackstopFact] = 'true'
    return { kind: 'created', resource, ready: false, ...(request.setup ? { operation: setupOperation } : {}) }
  } catch (error) {
    return sent ? { kind: 'uncertain', message: errorText(error), resource: null } : rejection(error)
  }
}
