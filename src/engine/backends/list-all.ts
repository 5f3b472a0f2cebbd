/** Lists every kind in every location of a backend, and says whether the listing is complete. */
import { withDeadline } from '../../lib/deadline.ts'
import { errorText, redact } from '../../lib/redact.ts'
import type { Config, Coverage, ListedResource } from '../../providers/contract.ts'
import { scopeOf } from './account.ts'
import type { UntimedProvider } from './timing.ts'

export interface ListingTarget {
  backend: string
  provider: UntimedProvider
  config: Config
  /** Default: the backend's. */
  locations?: readonly string[]
  /** The locations whose gaps make the listing incomplete. Default: all. */
  required?: readonly string[]
}

export type ListingFailure = 'permission' | 'credentials' | 'unreadable'

export interface Listing {
  /** The wanted resources that still exist. */
  seen: ListedResource[]
  coverage: Coverage[]
  /** A reason why some may be missing; null if none can be. */
  incomplete: string | null
  /** The class of that reason. */
  failure?: ListingFailure
}

interface Gap {
  why: string
  failure: ListingFailure
}

const gapOf = ({ location, kind, state, isUnauthenticated }: Coverage): Gap | null => {
  if (state.kind === 'complete') return null
  const cell = `${kind} in ${location}`
  if (state.kind === 'denied') return { why: `${cell}: permission ${state.permission} is missing`, failure: 'permission' }
  return { why: `${cell}: ${state.why}`, failure: isUnauthenticated ? 'credentials' : 'unreadable' }
}

/** A listing throws if the whole account is unusable, and only `scope` has a code for the cause. */
const gapOfError = async ({ provider, config }: ListingTarget, error: unknown): Promise<Gap> => {
  const answer = await scopeOf(provider, config)
  return { why: errorText(error), failure: answer.kind === 'unknown' && answer.isUnauthenticated ? 'credentials' : 'unreadable' }
}

export const listAll = async (
  target: ListingTarget,
  deadlineMs: number,
  isWanted: (one: ListedResource) => boolean = () => true,
): Promise<Listing> => {
  const { backend, provider, config } = target
  const locations = target.locations ?? provider.locationsOf?.(config) ?? provider.locations
  const seen: ListedResource[] = []
  const coverage: Coverage[] = []
  const thrown = await withDeadline(`listing ${backend}`, deadlineMs, new AbortController().signal, async (signal) => {
    for await (const item of provider.list?.(locations, config, { signal }) ?? []) {
      if (item.type === 'page') seen.push(...item.resources.filter((one) => one.existence !== 'gone' && isWanted(one)))
      if (item.type === 'coverage') coverage.push(item.coverage)
    }
    return null
  }).catch((error: unknown) => gapOfError(target, error))
  const gapIn = (location: string, kind: string): Gap | null => {
    const cell = coverage.findLast((one) => one.location === location && one.kind === kind)
    return cell ? gapOf(cell) : { why: `${kind} in ${location}: not listed`, failure: 'unreadable' }
  }
  const gaps = (target.required ?? locations).flatMap((location) => provider.kinds.flatMap((kind) => gapIn(location, kind) ?? []))
  const gap = thrown ?? gaps.find(({ failure }) => failure !== 'unreadable') ?? gaps[0]
  return gap ? { seen, coverage, incomplete: redact(gap.why), failure: gap.failure } : { seen, coverage, incomplete: null }
}
