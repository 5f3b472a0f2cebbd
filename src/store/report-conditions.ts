/**
 * Report filters as SQL conditions. A condition is also true where the database cannot decide, so a page includes unknown rows as well as
 * matches. `model/reports/filter.ts` tells them apart.
 */
import { sql, type RawBuilder } from 'kysely'
import type { Label } from '../model/reports/filter.ts'
import { ownersCalled } from './owner-names.ts'
import type { DialectName } from './store.ts'

/** Filters for a list of leases or instances; null: no filter. Times are in ms. */
export interface ReportConditions {
  owner: string | null
  kind: string | null
  /** The providers whose groups may include this kind besides the recorded resource. */
  perhapsOf: readonly string[]
  label: Label | null
  createdUntil: number | null
}

/** Does a column with a JSON object of labels have this one? */
export const hasLabel = (dialect: DialectName, column: RawBuilder<unknown>, { key, value }: Label): RawBuilder<boolean> =>
  dialect === 'sqlite'
    ? sql<boolean>`exists (select 1 from json_each(${column}) where key = ${key} and value = ${value})`
    : sql<boolean>`coalesce(${column}::json ->> ${key} = ${value}, false)`

/** An instance without a recorded resource has an unknown kind, so it matches. */
const kindOf = (instanceId: RawBuilder<unknown>, { kind, perhapsOf }: ReportConditions): RawBuilder<boolean> => {
  const others = perhapsOf.length === 0 ? sql`` : sql` and i.provider not in (${sql.join(perhapsOf)})`
  return sql<boolean>`not exists (select 1 from instances i join attempts a on a.id = i.attempt_id where i.id = ${instanceId} and a.kind <> ${kind}${others})`
}

const every = (conditions: (RawBuilder<boolean> | null)[]): RawBuilder<boolean> | null => {
  const asked = conditions.filter((one) => one !== null)
  return asked.length === 0 ? null : sql<boolean>`(${sql.join(asked, sql` and `)})`
}

/** @returns null if no filter is set */
export const leaseCondition = (dialect: DialectName, asked: ReportConditions): RawBuilder<boolean> | null =>
  every([
    asked.owner === null ? null : sql<boolean>`leases.owner in (${ownersCalled(asked.owner)})`,
    asked.createdUntil === null ? null : sql<boolean>`leases.created_at <= ${asked.createdUntil}`,
    asked.label === null ? null : hasLabel(dialect, sql`leases.labels`, asked.label),
    asked.kind === null ? null : kindOf(sql`leases.instance_id`, asked),
  ])

/** The owner and labels are those of the lease. They are unknown for an instance without one. */
export const instanceCondition = (dialect: DialectName, asked: ReportConditions): RawBuilder<boolean> | null =>
  every([
    asked.createdUntil === null ? null : sql<boolean>`instances.created_at <= ${asked.createdUntil}`,
    asked.owner === null
      ? null
      : sql<boolean>`not exists (select 1 from leases l where l.id = instances.lease_id and l.owner not in (${ownersCalled(asked.owner)}))`,
    asked.label === null
      ? null
      : sql<boolean>`not exists (select 1 from leases l where l.id = instances.lease_id and not ${hasLabel(dialect, sql`l.labels`, asked.label)})`,
    asked.kind === null ? null : kindOf(sql`instances.id`, asked),
  ])
