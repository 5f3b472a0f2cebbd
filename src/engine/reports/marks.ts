/** Marks list entries for which a filter could not be evaluated (see `model/reports/filter.ts`). */
import { parseLabel, type ReportFilter, type Shown } from '../../model/reports/filter.ts'
import type { ReportConditions } from '../../store/report-conditions.ts'
import type { UntimedProvider } from '../backends/timing.ts'

/** @param now the time from which ages count, in ms */
export const conditionsOf = (providers: ReadonlyMap<string, UntimedProvider>, asked: ReportFilter, now: number): ReportConditions => ({
  owner: asked.owner ?? null,
  kind: asked.kind ?? null,
  perhapsOf: [...providers.keys()].filter((name) => asked.kind !== undefined && companionsOf(providers, name).includes(asked.kind)),
  label: asked.label === undefined ? null : parseLabel(asked.label),
  createdUntil: asked.olderThanSeconds === undefined ? null : now - asked.olderThanSeconds * 1000,
})

/** The kinds that a provider may create besides the machine. */
export const companionsOf = (providers: ReadonlyMap<string, UntimedProvider>, name: string): readonly string[] => {
  const provider = providers.get(name)
  return (provider?.kinds ?? []).filter((kind) => kind !== provider?.ownerKind)
}

/** Adds `unknown` only if it is not empty. */
export const marked = <View extends object>(view: View, shown: Shown): View & { unknown?: string[] } =>
  shown === null || shown.length === 0 ? view : { ...view, unknown: [...shown] }
