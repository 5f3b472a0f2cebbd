/** Reads of one resource, of an attempt's group, of actions, and of the whole project. */
import { allPages, listAcross, listUnreferenced } from '../cloud/pages.ts'
import { ownerTag, productLabel } from '../cloud/tags.ts'
import type {
  CallContext,
  FoundResource,
  InspectRequest,
  ListedResource,
  ListingItem,
  OperationOutcome,
  ReadOutcome,
  ResourceIdentity,
} from '../contract.ts'
import { byName, pagesOf } from './client.ts'
import { hetznerError } from './errors.ts'
import { markerOf, type Project } from './project.ts'
import { addressesOf, describe, idOf, kinds, nameOf, pathOf, type Item, type Kind } from './resources.ts'

/** Throws for an identity of another project, in which a "not found" would prove nothing. */
export const locate = (project: Project, { scope, kind: named, nativeId, immutableId }: ResourceIdentity): { kind: Kind; id: number } => {
  markerOf(project)
  if (scope !== project.scope) throw new Error(`${nativeId} is in ${scope}, but the token belongs to ${project.scope}`)
  const [kind, id] = [kinds.find((one) => one === named), Number(/\d+$/.exec(immutableId)?.[0])]
  if (!kind || !id || nativeId !== immutableId || immutableId !== idOf(kind, id)) throw new Error(`${nativeId} is not a Hetzner ${named}`)
  return { kind, id }
}

/** Describes a resource. Of a server's foreign addresses, only those with `auto_delete` are deleted with it. */
const describeExactly = async (
  project: Project,
  kind: Kind,
  item: Item,
  location: string,
  context: CallContext,
): Promise<ListedResource> => {
  const found = describe(project, kind, item, location)
  const { lookups } = project
  const staying: string[] = []
  for (const id of addressesOf(item.public_net)) {
    if (lookups.addressNames.get(id) === item.name) continue
    const address = await lookups.read('primary-ip', id, found.tags.attempt ?? undefined, context)
    if (address?.auto_delete === false) staying.push(idOf('primary-ip', id))
  }
  if (staying.length === 0) return found
  const takesAlong = found.takesAlong?.filter((id) => !staying.includes(id)) ?? []
  return { ...found, takesAlong, leavesBehind: [...(found.leavesBehind ?? []), ...staying] }
}

export const readResource = async (project: Project, resource: ResourceIdentity, context: CallContext): Promise<ReadOutcome> => {
  const { kind, id } = locate(project, resource)
  const item = await project.lookups.read(kind, id, resource.facts['attempt'], context)
  if (!item) return { kind: 'absent', proof: `Hetzner has no ${kind} with id ${id}`, contradictions: [] }
  const found = await describeExactly(project, kind, item, resource.location, context)
  if (found.resource.location !== resource.location)
    return { kind: 'replaced', why: `${resource.nativeId} is in ${found.resource.location}` }
  return { kind: 'present', found, contradictions: [] }
}

type Attempt = Omit<InspectRequest, 'ref'>

/** Finds an attempt's resource by its name, whatever its labels are. */
const byToken = async (project: Project, kind: Kind, attempt: Attempt, context: CallContext): Promise<FoundResource[]> => {
  const item = await byName<Item>(project.api, pathOf(kind), nameOf(attempt.attemptToken), context)
  return item ? [await describeExactly(project, kind, item, attempt.location, context)] : []
}

export const findServers = async (
  project: Project,
  ref: string,
  attempt: Attempt | undefined,
  context: CallContext,
): Promise<FoundResource[]> => {
  markerOf(project)
  const items = await allPages(pagesOf<Item>(project.api, 'servers', { label_selector: `${ownerTag.ref}=${ref}` }, context))
  const found = items.map((item) => describe(project, 'server', item))
  if (!attempt || found.some(({ fixedAttemptToken }) => fixedAttemptToken === attempt.attemptToken)) return found
  return [...found, ...(await byToken(project, 'server', attempt, context))]
}

/** Recorded members are read by id, so a later resource with the same name is not a member. */
export const inspectGroup = async (project: Project, group: InspectRequest, context: CallContext): Promise<FoundResource[]> => {
  markerOf(project)
  const recorded = group.known.map(async (one) => {
    const read = await readResource(project, one, context)
    if (read.kind === 'replaced') throw new Error(read.why)
    return read.kind === 'present' ? [read.found] : []
  })
  const unrecorded = kinds.filter((kind) => !group.known.some((one) => one.kind === kind))
  return (await Promise.all([...recorded, ...unrecorded.map((kind) => byToken(project, kind, group, context))])).flat()
}

/** @param operation the ids of one or more actions, separated by commas */
export const pollActions = async ({ lookups }: Project, operation: string, context: CallContext): Promise<OperationOutcome> => {
  const actions = await Promise.all(operation.split(',').map((id) => lookups.action(id, context)))
  const failed = actions.find((action) => action?.status === 'error')
  if (failed) {
    const { failure, message } = hetznerError(400, failed.error ?? { code: 'unknown', message: 'no reason was given' }, failed.command)
    if (failure === 'unsuitable') return { kind: 'failed', why: message, retry: 'elsewhere' }
    return { kind: 'failed', why: message, ...(failure === 'capacity' || failure === 'quota' ? { tryElsewhere: failure } : {}) }
  }
  if (actions.includes(undefined)) throw new Error(`Hetzner did not report all of the actions ${operation}`)
  return { kind: actions.every((action) => action?.status === 'success') ? 'done' : 'running' }
}

async function* taggedPages(project: Project, kind: Kind, context: CallContext): AsyncGenerator<ListedResource[]> {
  for await (const items of pagesOf<Item>(project.api, pathOf(kind), { label_selector: ownerTag.ref }, context))
    yield items.map((item) => describe(project, kind, item))
}

export async function* listProject(project: Project, locations: readonly string[], context: CallContext): AsyncGenerator<ListingItem> {
  for (const kind of kinds) yield* listAcross(locations, kind, taggedPages(project, kind, context))
  yield await listUnreferenced(async () => {
    const items = await allPages(pagesOf<Item>(project.api, 'servers', { label_selector: `${productLabel},!${ownerTag.ref}` }, context))
    return items.map((item) => describe(project, 'server', item))
  })
}
