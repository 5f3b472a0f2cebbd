/** Reads of one resource, of an attempt's group, of an operation, and of the whole resource group. */
import { bootFailure, failedReadiness } from '../cloud/errors.ts'
import { listAcross } from '../cloud/pages.ts'
import { isListed } from '../cloud/tags.ts'
import { workFolder } from '../cloud/user-data.ts'
import type * as Contract from '../contract.ts'
import { getExact, listPages, type Arm } from './client.ts'
import { armError, type ArmError } from './errors.ts'
import * as Resources from './resources.ts'
import { describe, idOf, kinds, type ArmResource, type Kind } from './resources.ts'

export interface Located {
  kind: Kind
  /** Empty for a data disk. */
  base: string
  id: string
}

const isDataDisk = ({ kind, facts }: Contract.ResourceIdentity): boolean => kind === 'disk' && facts[Resources.dataDiskFact] === 'true'

/** Throws for an identity of another resource group, in which a not-found would prove nothing, and for a name that no attempt gives. */
const locate = (arm: Arm, identity: Contract.ResourceIdentity): Located => {
  const { scope, kind: given, nativeId } = identity
  if (scope !== arm.scope) throw new Error(`${nativeId} is in ${scope}, but the backend uses ${arm.scope}`)
  if (isDataDisk(identity)) return { kind: 'disk', base: '', id: Resources.diskIdOf(arm, nativeId) }
  const kind = kinds.find((one) => one === given)
  const name = kind && Resources.parseName(kind, nativeId)
  if (!kind || !name) throw new Error(`${nativeId} is not the name of a Leasehold ${given}`)
  return { kind, base: name.base, id: idOf(arm, kind, name.base) }
}

const getById = async (arm: Arm, kind: Kind, id: string): Promise<ArmResource | null> => {
  const resource = await getExact<ArmResource>(arm, id, kind === 'vm' ? '?$expand=instanceView' : '')
  if (resource && !Resources.immutableIdOf(resource)) throw new Error(`${kind} ${resource.name} has no immutable id yet`)
  return resource
}

const getMember = (arm: Arm, kind: Kind, base: string): Promise<ArmResource | null> => getById(arm, kind, idOf(arm, kind, base))

export type Exact = Located &
  ({ is: 'present'; resource: ArmResource } | { is: 'absent' } | { is: 'replaced'; why: string; isOriginalGone: boolean })

/** Azure addresses resources by a reusable name, so every change is preceded by this comparison. */
export const readExact = async (arm: Arm, identity: Contract.ResourceIdentity): Promise<Exact> => {
  const located = locate(arm, identity)
  const resource = await getById(arm, located.kind, located.id)
  if (!resource) return { ...located, is: 'absent' }
  const [id, region] = [Resources.immutableIdOf(resource), Resources.regionOf(resource)]
  if (id === identity.immutableId && region === identity.location) return { ...located, is: 'present', resource }
  return {
    ...located,
    is: 'replaced',
    isOriginalGone: id !== identity.immutableId,
    why: `${identity.nativeId} is ${id} in ${region}, not ${identity.immutableId} in ${identity.location}`,
  }
}

/** The backend's role covers only its own resource group. */
export const readDisk = async (arm: Arm, id: string): Promise<Contract.FoundResource | null> => {
  const disks = `${Resources.collectionOf(arm, 'disk')}/`
  const isInGroup = !id.includes('/') || id.startsWith(disks.toLowerCase())
  const disk = isInGroup ? await getExact<ArmResource>(arm, Resources.diskIdOf(arm, Resources.nameIn(id))) : null
  return disk && Resources.describe(arm, 'disk', disk)
}

export const addressOf = async (arm: Arm, base: string): Promise<Contract.SshAddress | undefined> => {
  const { privateAddress, user } = arm.config
  const { properties } = (await getExact<ArmResource>(arm, idOf(arm, privateAddress ? 'nic' : 'public-ip', base))) ?? {}
  const host = privateAddress ? properties?.ipConfigurations?.[0]?.properties?.privateIPAddress : properties?.ipAddress
  return host ? { host, port: 22, user, folder: workFolder(user) } : undefined
}

const bootOf = async (arm: Arm, base: string, vm: ArmResource): Promise<Partial<Contract.FoundResource>> => {
  const { provisioningState, instanceView } = vm.properties
  const down = Resources.whyDown(vm)
  if (provisioningState === 'Failed') {
    // The code is `ProvisioningState/failed/CODE`.
    const { code = '', message = 'no reason was given' } = instanceView?.statuses?.find(({ level }) => level === 'Error') ?? {}
    return failedReadiness(bootFailure(armError(0, { code: code.split('/')[2] ?? 'Unknown', message }, 'provisioning')))
  }
  if (down !== null) return failedReadiness({ why: down })
  const address = provisioningState === 'Creating' ? undefined : await addressOf(arm, base)
  return address ? { readiness: 'ready', address } : { readiness: 'starting' }
}

export const readResource = async (arm: Arm, identity: Contract.ResourceIdentity): Promise<Contract.ReadOutcome> => {
  const exact = await readExact(arm, identity)
  if (exact.is === 'absent') return { kind: 'absent', proof: `Azure has no ${exact.id}`, contradictions: [] }
  if (exact.is === 'replaced') return { kind: 'replaced', why: exact.why, isOriginalGone: exact.isOriginalGone }
  const boot = exact.kind === 'vm' ? await bootOf(arm, exact.base, exact.resource) : {}
  return { kind: 'present', found: { ...describe(arm, exact.kind, exact.resource), ...boot }, contradictions: [] }
}

async function* taggedPages(arm: Arm, kind: Kind): AsyncGenerator<Contract.ListedResource[]> {
  for await (const page of listPages<ArmResource>(arm, Resources.collectionOf(arm, kind)))
    yield page.filter((one) => isListed(Resources.tagsOf(one))).map((one) => describe(arm, kind, one))
}

/** The VMs with the ref's tag, and the attempt's VM by its name, which survives the loss of its tags. */
export const findVms = async (arm: Arm, ref: string, attemptToken: string | undefined): Promise<Contract.FoundResource[]> => {
  const found: Contract.FoundResource[] = []
  for await (const page of taggedPages(arm, 'vm')) found.push(...page.filter(({ tags }) => tags.ref === ref))
  const own = attemptToken === undefined ? null : await getMember(arm, 'vm', Resources.baseName(ref, attemptToken))
  if (own) found.push(describe(arm, 'vm', own))
  return [...new Map(found.map((one) => [one.resource.immutableId, one])).values()]
}

/**
 * The members are the resources with the attempt's four names, and its recorded data disks. A resource that only has the same tags, such as
 * a copy, is not one.
 */
export const inspectGroup = async (arm: Arm, { ref, attemptToken, known }: Contract.InspectRequest): Promise<Contract.FoundResource[]> => {
  const base = Resources.baseName(ref, attemptToken)
  // The VM is read first, so that a disk that its create has made is seen by the later read.
  const vm = await getMember(arm, 'vm', base)
  const wanted = kinds.filter((kind) => kind !== 'disk' || !vm || !Resources.isEphemeral(vm))
  const read = await Promise.all(wanted.map(async (kind) => ({ kind, resource: kind === 'vm' ? vm : await getMember(arm, kind, base) })))
  // A disk that appeared after the group was bound would be left behind.
  if (vm?.properties.provisioningState === 'Creating' && read.some(({ kind, resource }) => kind === 'disk' && !resource))
    throw new Error(`${base} is being created and has no disk yet`)
  const named = read.flatMap(({ kind, resource }) => (resource ? [describe(arm, kind, resource)] : []))
  const dataDisks = await Promise.all(known.filter(isDataDisk).map((disk) => readExact(arm, disk)))
  return [...named, ...dataDisks.flatMap((one) => (one.is === 'present' ? [describe(arm, 'disk', one.resource)] : []))]
}

/** An `Azure-AsyncOperation` URL answers with a status. A `Location` URL answers 202 until the operation has ended. */
export const pollOperation = async (arm: Arm, operation: string): Promise<Contract.OperationOutcome> => {
  const { status, body } = await arm.send<{ status?: string; error?: ArmError } | undefined>('get', new URL(operation).href)
  const state = body?.status ?? (status === 202 ? 'InProgress' : 'Succeeded')
  if (state !== 'Failed' && state !== 'Canceled') return { kind: state === 'Succeeded' ? 'done' : 'running' }
  return { kind: 'failed', ...bootFailure(armError(0, body?.error ?? { code: state }, 'the operation')) }
}

export async function* listGroup(arm: Arm, regions: readonly string[]): AsyncGenerator<Contract.ListingItem> {
  for (const kind of kinds) yield* listAcross(regions, kind, taggedPages(arm, kind))
}
