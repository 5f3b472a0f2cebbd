/** Lists of leases with only some of their fields. */
import { isoOrNull } from '../../lib/iso-time.ts'
import type { LeaseView } from '../../model/wire/index.ts'
import type { LeaseRow } from '../../store/leases.ts'

export type LeaseField = keyof LeaseView

type Column = readonly [name: keyof LeaseRow, convert?: (value: never) => unknown]

/** The fields that need only the lease's own row. */
const columns: Partial<Record<LeaseField, Column>> = {
  id: ['id'],
  slug: ['slug'],
  state: ['state'],
  project: ['project'],
  owner: ['owner'],
  provider: ['provider'],
  backend: ['backend'],
  fleet: ['fleet'],
  createdAt: ['created_at', isoOrNull],
  updatedAt: ['updated_at', isoOrNull],
  lastTouchedAt: ['last_touched_at', isoOrNull],
  expiresAt: ['expires_at', isoOrNull],
  releasedAt: ['released_at', isoOrNull],
  endedAt: ['ended_at', isoOrNull],
  ttlSeconds: ['ttl_seconds'],
  idleTimeoutSeconds: ['idle_seconds'],
  labels: ['labels', (text: string): unknown => JSON.parse(text)],
}

/** Null if a field needs other tables. */
export const columnsFor = (fields: readonly LeaseField[]): (keyof LeaseRow)[] | null =>
  fields.every((field) => columns[field]) ? fields.map((field) => (columns[field] as Column)[0]) : null

/** @param fields those for which `columnsFor` found columns */
export const fieldsOfRow = (row: Partial<LeaseRow>, fields: readonly LeaseField[]): Partial<LeaseView> => {
  const view: Record<string, unknown> = {}
  for (const field of fields) {
    const [name, convert] = columns[field] as Column
    view[field] = convert ? convert(row[name] as never) : row[name]
  }
  return view
}

/** The mark `unknown` always stays, because it says that a filter may not apply to the lease. */
export const fieldsOfView = (view: LeaseView, fields: readonly LeaseField[]): Partial<LeaseView> =>
  Object.fromEntries([...fields, 'unknown' as const].flatMap((field) => (field in view ? [[field, view[field]]] : [])))
