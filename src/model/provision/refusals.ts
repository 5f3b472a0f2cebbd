/** What the refusals of a create rule out, and how they are reported. */
import { placementText, type Placement } from './machine.ts'
import { isSpot } from './spot.ts'

export interface Refusal extends Placement {
  error: string
}

/** A quota of vCPUs that all types of a region and market share. */
export interface TotalQuota {
  /** Whether a refusal's message names this quota. */
  isNamedIn(message: string): boolean
  /** Null if it is unknown. */
  vcpusOf(type: string): number | null
}

/** Leaves out the placements that need no fewer vCPUs than one that the total quota has refused. A type of unknown size stays. */
export const withinTotalQuota = (placements: Placement[], refusals: readonly Refusal[], quota: TotalQuota | undefined): Placement[] => {
  if (quota === undefined) return placements
  const vcpus = ({ choice }: Placement): number | null => quota.vcpusOf(choice['type'] ?? '')
  const rulesOut = (refused: Refusal, one: Placement): boolean =>
    refused.location === one.location && isSpot(refused) === isSpot(one) && (vcpus(one) ?? 0) >= (vcpus(refused) ?? Infinity)
  const overQuota = refusals.filter(({ error }) => quota.isNamedIn(error))
  return placements.filter((one) => !overQuota.some((refused) => rulesOut(refused, one)))
}

/** Two messages give the same reason if they differ only in their placements, ids and figures. */
const reasonOf = ({ error, location, choice }: Refusal): string =>
  [...Object.values(choice), location].reduce((text, value) => text.replaceAll(value, ''), error).replaceAll(/\S*\d\S*/g, '')

/** One line with each distinct reason, the first one first. */
export const refusalsText = (refusals: readonly Refusal[]): string => {
  const reasons = [...Map.groupBy(refusals, reasonOf).values()].map(([first]) => first?.error)
  const tried = refusals.length > 1 ? ` (tried ${refusals.map(placementText).join('; ')})` : ''
  return `${reasons.join('. Then: ')}${tried}`.replaceAll(/\s*\n\s*/g, ' ')
}
