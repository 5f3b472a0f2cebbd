/** Reads by id. The API has no filter by id, so concurrent reads share a label selector, and pages of the whole project prove absence. */
import { steadyNow } from '../../lib/clock.ts'
import { batchedLookup, type Lookup } from '../cloud/batch.ts'
import { ownerTag } from '../cloud/tags.ts'
import type { CallContext } from '../contract.ts'
import { invalidResponse, nullIfMissing, pageOf, pageSize, type Api } from './client.ts'
import { idOf, kinds, pathOf, type Action, type Item, type Kind } from './resources.ts'

export const accountBurst = 200
/** While fewer than `accountBurst` requests are left, a read may reuse an answer of this age. */
const reuseMs: Record<Kind, number> = { server: 10_000, 'primary-ip': 30_000, 'ssh-key': 30_000 }
/** Hetzner may leave further ids out of its answer. */
const mostActions = 25
const mostRemembered = 10_000

export interface Lookups {
  /** Null only if the id does not exist. @param attempt the attempt label that the resource probably has */
  read(kind: Kind, id: number, attempt: string | undefined, context: CallContext): Promise<Item | null>
  /** The latest answer for this id, however old. */
  latest(kind: Kind, id: number): Item | null | undefined
  /** The names of the addresses that were created or read, by id. They spare a server's read from reading its own address. */
  addressNames: Map<number, string>
  /** Call after a change. A deleted id is never read again, because Hetzner does not reuse ids. */
  changed(kind: Kind, id: number, isDeleted?: boolean): void
  /** Takes note of the action that deletes a server. */
  deleting(server: number, action: number): void
  deletion(server: number, context: CallContext): Promise<Action | null | undefined>
  action(id: string, context: CallContext): Promise<Action | undefined>
}

export const get = async (api: Api, kind: Kind, id: number, context: CallContext): Promise<Item | null> => {
  const path = `${pathOf(kind)}/${id}`
  const answer = await api.send<Record<string, Item | undefined>>({ path }, context).catch(nullIfMissing)
  const item = answer && answer[pathOf(kind).slice(0, -1)]
  if (item === null || item?.id === id) return item
  throw invalidResponse(`GET /${path}`)
}

interface Wanted {
  id: number
  /** The attempt label that the resource probably has. */
  attempt: string
  /** The resource was set to be deleted with its server, whose deletion has succeeded. */
  isCascade: boolean
}

/** A miss of the selector alone proves nothing, because labels can be removed. An unfiltered page proves the absence of the ids in its range. */
const readMany = async (api: Api, kind: Kind, wanted: Wanted[], context: CallContext): Promise<Map<number, Item | null>> => {
  const answers = new Map<number, Item | null>()
  const open = (): number[] => wanted.map(({ id }) => id).filter((id) => !answers.has(id))
  const labelled = wanted.filter(({ attempt }) => /^\w+$/.test(attempt))
  if (labelled.length > 1) {
    const label_selector = `${ownerTag.attempt} in (${labelled.map(({ attempt }) => attempt).join()})`
    const { items, next } = await pageOf<Item>(api, pathOf(kind), { label_selector }, 1, context)
    for (const { id, isCascade } of labelled) if (isCascade && next === null) answers.set(id, null)
    for (const item of items) answers.set(item.id, item)
  }
  let [number, pagesLeft, reached] = [1, 1, 0]
  while (open().filter((id) => id > reached).length > pagesLeft) {
    const { items, next, last } = await pageOf<Item>(api, pathOf(kind), {}, number, context)
    if (items.some(({ id }, index) => id <= (items[index - 1]?.id ?? 0))) break
    const from = number === 1 ? 0 : (items[0]?.id ?? Infinity)
    reached = next === null ? Infinity : (items.at(-1)?.id ?? 0)
    for (const id of open()) if (id >= from && id <= reached) answers.set(id, items.find((item) => item.id === id) ?? null)
    pagesLeft = Math.max(1, (last ?? Infinity) - number++)
  }
  for (const id of open()) answers.set(id, await get(api, kind, id, context))
  return answers
}

export const createLookups = (api: Api): Lookups => {
  const options = { largest: pageSize, gatherMs: api.config.batchMilliseconds, deadlineMs: api.config.callDeadlineSeconds * 1000 }
  const known = new Map<string, { item: Item | null; at: number }>()
  const actions = new Map<string, Action>()
  /** The delete action of each server that this process deleted. */
  const deletions = new Map<number, number>()
  const keep = <K, V>(map: Map<K, V>, key: K, value: V): void => {
    if (map.size >= mostRemembered) map.clear()
    map.set(key, value)
  }
  const addressNames = new Map<number, string>()
  const remember = (kind: Kind, id: number, item: Item | null): void => {
    keep(known, idOf(kind, id), { item, at: steadyNow() })
    if (kind === 'primary-ip' && item) keep(addressNames, id, item.name)
    else if (kind === 'primary-ip') addressNames.delete(id)
  }
  const batchOf = (kind: Kind): Lookup<{ key: string; item: Item | null | undefined }> =>
    batchedLookup(
      async (keys, context) => {
        const wanted = keys.map((key) => ({ key, ...(JSON.parse(key) as Wanted) }))
        const answers = await readMany(api, kind, wanted, context)
        for (const [id, item] of answers) remember(kind, id, item)
        return wanted.map(({ key, id }) => ({ key, item: answers.get(id) }))
      },
      ({ key }) => key,
      options,
    )
  const batches = new Map(kinds.map((kind) => [kind, batchOf(kind)]))
  const readActions = batchedLookup(
    async (id, context) => (await api.send<{ actions: Action[] }>({ path: 'actions', query: { id } }, context)).actions,
    ({ id }) => String(id),
    { ...options, largest: mostActions },
  )
  const isScarce = (): boolean => (api.remaining ?? Infinity) < accountBurst
  const action: Lookups['action'] = async (id, context) => {
    const found = actions.get(id) ?? (await readActions(id, context))[0]
    if (found && found.status !== 'running') keep(actions, id, found)
    return found
  }
  const deletion: Lookups['deletion'] = async (server, context) =>
    deletions.has(server) ? action(`${deletions.get(server)}`, context).catch(nullIfMissing) : null
  return {
    async read(kind, id, attempt = '', context) {
      const before = known.get(idOf(kind, id))
      if (before?.item === null) return null
      const server = kind === 'server' ? id : before?.item.auto_delete && before.item.assignee_id
      // While requests are scarce, one batch of actions shows the progress of many deletions.
      const status = isScarce() && server ? (await deletion(server, context))?.status : undefined
      if (status === 'success' && kind === 'server') {
        remember(kind, id, null)
        return null
      }
      const isRecent = status === undefined && isScarce() && before && steadyNow() - before.at < reuseMs[kind]
      if (before && (isRecent || status === 'running')) return before.item
      const wanted: Wanted = { id, attempt, isCascade: status === 'success' }
      const item = (await batches.get(kind)?.(JSON.stringify(wanted), context))?.[0]?.item
      if (item === undefined) throw new Error(`${idOf(kind, id)} was not read`)
      return item
    },
    addressNames,
    latest: (kind, id) => known.get(idOf(kind, id))?.item,
    changed: (kind, id, isDeleted) => (isDeleted ? remember(kind, id, null) : void known.delete(idOf(kind, id))),
    deleting: (server, id) => keep(deletions, server, id),
    deletion,
    action,
  }
}
