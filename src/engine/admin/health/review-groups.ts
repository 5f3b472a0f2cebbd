/** Reads the review queue with the names and prices of its machines. */
import { storedPrice } from '../../../model/cost.ts'
import { reviewGroups, type ReviewEntry, type ReviewSubject } from '../../../model/reports/review-groups.ts'
import type { ReviewGroupView } from '../../../model/wire/index.ts'
import type { FindingRow } from '../../../store/findings.ts'
import { machinesNamed, type MachineRow } from '../../../store/running.ts'
import type { Session } from '../../../store/store.ts'
import { requireFull, type Actor } from '../../actor.ts'
import type { EngineContext } from '../../context.ts'
import { findingView } from '../sweeps/findings.ts'
import { findingsForReview, itemsForReview, type Waiting } from './review-queue.ts'

/** By lease id, instance id and resource key. */
const machinesByKey = (machines: readonly MachineRow[]): Map<string | null, MachineRow[]> => {
  const byKey = new Map<string | null, MachineRow[]>()
  for (const machine of machines)
    for (const key of new Set([machine.subject, machine.instance_id, machine.resource_key])) {
      if (key !== null) byKey.set(key, [...(byKey.get(key) ?? []), machine])
    }
  return byKey
}

/** A resource that is no recorded machine, such as a clone, can have the name of one, so it also gets the provider's id. */
const nameOf = ({ target_type: type, target_id: id, target_name: name }: FindingRow): string => {
  if (type !== 'resource') return name || id
  const nativeId = id.split('/').slice(2).join('/') || id
  return ['', id, nativeId].includes(name) ? nativeId : `${name} (${nativeId})`
}

type Entry = ReviewEntry & { row: FindingRow }

const readEntries = async (session: Session, project: string | null, waiting: Waiting[]): Promise<Entry[]> => {
  const targets = waiting.flatMap(({ row, entries = [] }) => [row.target_id, ...entries.map(({ target }) => target)])
  const machines = machinesByKey(await machinesNamed(session, project, targets))
  return waiting.map(({ row, code, reason, plan, entries }) => {
    const subjectOf = (findingID: string, target: string, name: string): ReviewSubject => {
      // Two accounts can have the same resource id.
      const own = (machines.get(target) ?? []).filter((one) => one.resource_key !== target || one.scope === (row.scope ?? one.scope))
      const prices = new Map(own.map((machine) => [`${machine.scope} ${machine.resource_key}`, storedPrice(machine)]))
      return { findingID, name: own[0]?.name ?? name, prices }
    }
    const planned = entries?.map(({ findingID, target, name }) => subjectOf(findingID ?? row.id, target, name))
    const subjects = planned ?? [subjectOf(row.id, row.target_id, nameOf(row))]
    return { row, code, reason, plan, message: row.message, since: row.first_seen_at, subjects }
  })
}

/** @throws LeaseholdError forbidden */
export const readReviewGroups = async (context: EngineContext, actor: Actor): Promise<ReviewGroupView[]> => {
  requireFull(actor)
  const findings = await context.store.read((session) => findingsForReview(session, context, actor.project))
  if (findings.length === 0) return []
  const now = await context.store.now()
  const waiting = await context.store.read((session) => itemsForReview(session, context, findings, now))
  const entries = await context.store.read((session) => readEntries(session, actor.project, waiting))
  // An untracked resource is not a recorded machine, so only its finding has its price.
  for (const entry of entries.filter(({ code }) => code === 'untracked')) {
    const { target, price } = await findingView(context, entry.row)
    entry.subjects = entry.subjects.map((subject) => ({ ...subject, prices: new Map([[`${entry.row.scope} ${target.id}`, price]]) }))
  }
  return reviewGroups(entries)
}
