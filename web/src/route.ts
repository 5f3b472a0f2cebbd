/** Addresses are fragments, such as `#/leases/ID`, so the server needs no route for a page. */
import { withQuery, type Query } from './api.ts'
import { createStore } from './store.ts'

export interface Route {
  parts: string[]
  query: Record<string, string>
}

const decode = (part: string): string => {
  try {
    return decodeURIComponent(part)
  } catch {
    return part
  }
}

const read = (): Route => {
  const [path = '', search] = location.hash.replace(/^#\/?/, '').split('?')
  return { parts: path.split('/').filter(Boolean).map(decode), query: Object.fromEntries(new URLSearchParams(search)) }
}

export const route = createStore(read())

export const link = (...parts: string[]): string => `#/${parts.map(encodeURIComponent).join('/')}`

/** The last address of each page, with its search and filters. */
const visited = new Map<string, string>()

const follow = (): void => {
  route.set(read())
  visited.set(link(...route.get().parts), location.hash)
}
follow()
addEventListener('hashchange', follow)

export const asLastVisited = (address: string): string => visited.get(address) ?? address

/** Replaces the address without adding to the browser's history. */
export const replace = (address: string): void => {
  history.replaceState(null, '', address)
  follow()
}

export const changedQuery = (changes: Query): string => withQuery(link(...route.get().parts), { ...route.get().query, ...changes })

const pages: Record<string, string> = {
  lease: 'leases',
  finding: 'findings',
  plan: 'plans',
  removal: 'removals',
  hold: 'holds',
  sweep: 'sweeps',
}

/** The key under which a Swarm release is held. The target of its unused objects has a suffix. */
export const releaseKey = (target: string): string => target.split('/', 3).join('/')

/** The page of an event's or a finding's target; null if it has none. */
export const linkOfTarget = ({ type, id }: { type: string; id: string }): string | null => {
  if (type === 'resource' || type === 'instance') return link('resources', id)
  if (type === 'release') return link('resources', releaseKey(id))
  if (type === 'application') return link('applications', id)
  return Object.hasOwn(pages, type) ? link(pages[type] as string, id) : null
}
