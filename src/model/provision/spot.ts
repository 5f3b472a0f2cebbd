/** What follows a refused spot request: which other spot placements are pointless, and when `spotFallback` tries on demand. */
import { nextPlacement, type Placement } from './machine.ts'

export interface SpotSettings {
  spot: boolean
  /** Stored only if it is set, so that earlier versions can still read the other backends. */
  spotFallback?: boolean
}

export interface RejectedPlacement extends Placement {
  code: string
}

/** Only a fallback has this market, so an attempt's placement records that it fell back. Other on-demand placements name no market. */
const fallbackMarket = 'on-demand'

export const isSpot = ({ choice }: Placement): boolean => choice['market'] === 'spot'

export const isSpotFallback = ({ choice }: Placement): boolean => choice['market'] === fallbackMarket

/** The failure code for an account that may not use spot machines at all. */
export const spotUnavailable = 'spot_unavailable'

export const noSpotAdvice = 'run "leasehold backend update NAME --set spot=false", or pass --on-demand instead of --spot'

export interface SpotRules {
  hasFallback: boolean
  /** All types of a region share one spot quota. */
  hasOneSpotQuota: boolean
}

/**
 * Leaves out the spot placements that a rejection has ruled out. With a fallback, it adds all placements on demand once none is left as
 * spot, if at least one was rejected because spot had run out.
 * @param rejected for this instance. Every instance tries spot itself, whatever others were told
 */
export const withSpotRules = (
  placements: Placement[],
  rejected: readonly RejectedPlacement[],
  { hasFallback, hasOneSpotQuota }: SpotRules,
): Placement[] => {
  const refusals = rejected.filter(isSpot)
  // Without a fallback, a smaller type that still fits the quota is the lease's only chance.
  const skipsRegion = hasFallback && hasOneSpotQuota
  const rulesOut = ({ code, location }: RejectedPlacement, placement: Placement): boolean =>
    code === spotUnavailable || (code === 'quota' && skipsRegion && location === placement.location)
  const possible = placements.filter((one) => !isSpot(one) || !refusals.some((refusal) => rulesOut(refusal, one)))
  const hasRunOut = refusals.some(({ code }) => code === 'capacity' || code === 'quota' || code === spotUnavailable)
  const hasUntried = nextPlacement(possible, rejected, []) !== undefined
  if (!hasFallback || !hasRunOut || hasUntried) return possible
  const onDemand = placements.filter(isSpot).map(({ location, choice }) => ({ location, choice: { ...choice, market: fallbackMarket } }))
  return [...possible, ...onDemand]
}

/** Whether the spot quota, and not the on-demand one, decides if the backend's default lease gets a machine. */
export const dependsOnSpot = ({ spot, spotFallback }: SpotSettings): boolean => spot && !spotFallback

export const spotFallbackText = 'fell back to an on-demand machine, at the on-demand price, because spot capacity or quota ran out'
