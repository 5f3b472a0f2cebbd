/** The backend setting `spotFallback`: when a spot request is tried on demand. */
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

const isSpot = ({ choice }: Placement): boolean => choice['market'] === 'spot'

export const isSpotFallback = ({ choice }: Placement): boolean => choice['market'] === fallbackMarket

/**
 * Adds the same placements on demand, once all have been rejected as spot, and at least one for capacity or quota.
 * @param rejected for this instance. Every instance tries spot itself, whatever others were told
 */
export const withSpotFallback = (
  placements: Placement[],
  rejected: readonly RejectedPlacement[],
  settings: Readonly<Record<string, unknown>>,
): Placement[] => {
  const hasRunOut = rejected.some((one) => isSpot(one) && (one.code === 'capacity' || one.code === 'quota'))
  const hasUntried = nextPlacement(placements, rejected, []) !== undefined
  if (settings['spotFallback'] !== true || !hasRunOut || hasUntried) return placements
  const onDemand = placements.filter(isSpot).map(({ location, choice }) => ({ location, choice: { ...choice, market: fallbackMarket } }))
  return [...placements, ...onDemand]
}

/** Whether the spot quota, and not the on-demand one, decides if the backend's default lease gets a machine. */
export const dependsOnSpot = ({ spot, spotFallback }: SpotSettings): boolean => spot && !spotFallback

export const spotFallbackText = 'fell back to an on-demand machine, at the on-demand price, because spot capacity or quota ran out'
