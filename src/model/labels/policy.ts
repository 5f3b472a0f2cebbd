/** The setting `sweeps.policyLabels`: exact `KEY=VALUE` pairs that a policy sets, and that are no wish to keep an orphan. */
import { explicitKeepLabel } from '../keeping/explicit-label.ts'
import { isLeaseholdLabel, isReserved } from './index.ts'
import { keepLabel } from './keep.ts'

type Labels = Readonly<Record<string, string>>

export const withoutPolicyLabels = (labels: Labels, policyLabels: readonly string[] = []): Labels =>
  policyLabels.length === 0
    ? labels
    : Object.fromEntries(Object.entries(labels).filter(([key, value]) => !policyLabels.includes(`${key}=${value}`)))

/** Whether the key keeps a resource on purpose, or is one that Leasehold writes. The setting refuses those. */
export const isNeverPolicy = (pair: string): boolean => {
  const key = pair.slice(0, pair.indexOf('=')).trim()
  return explicitKeepLabel({ [key]: 'true' }) !== null || isLeaseholdLabel(key) || isReserved(key)
}

/** The key of the lease's label that keeps its orphan; null if there is none. @param labels from `keepLabelsOfLease` */
export const keepOfLease = (labels: Labels, policyLabels: readonly string[] | undefined): string | null =>
  keepLabel(withoutPolicyLabels(labels, policyLabels))
