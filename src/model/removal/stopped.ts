/** The `stopped` and `acknowledged` columns: why a removal needs review, what remained of it then, and what an operator acknowledged. */
import type { Member } from './identity.ts'

export interface MissingMember {
  /** Null if it was never bound, so that only its kind is known. */
  immutableId: string | null
  nativeId: string | null
  kind: string
  /** Missing if it was never bound, or an older version wrote the record. */
  location?: string
}

export const isMissing = (one: MissingMember, member: { location: string; kind: string; immutableId: string }): boolean =>
  one.immutableId === member.immutableId && one.kind === member.kind && (one.location === undefined || one.location === member.location)

/** The members that the provider showed, for display only. No deletion is based on it. */
export interface Seen {
  at: number
  /** In deletion order, including those that could not be read. */
  there: readonly Member[]
  /** Why the list may be wrong; null if it is complete. */
  unknown: string | null
}

export interface Stopped {
  /**
   * `incomplete`: companions were missing before the group was bound. `unexplained-absence`: a bound member is gone without a delete call.
   * `looked`: no acknowledgement is needed, and the record only carries the optional fields.
   */
  code: 'incomplete' | 'unexplained-absence' | 'looked'
  missing: readonly MissingMember[]
  seen?: Seen
  /** The account that the backend reaches instead of the removal's. No call is made meanwhile. */
  unreached?: string
  /** The last try failed because the account could not be read. */
  isAccountUnread?: true
}

export const withUnreached = (stopped: Stopped | null, reached: string): Stopped => ({
  ...(stopped ?? { code: 'looked', missing: [] }),
  unreached: reached,
})

export const withAccountUnread = (stopped: Stopped | null): Stopped => ({
  ...(withoutUnreached(stopped) ?? { code: 'looked', missing: [] }),
  isAccountUnread: true,
})

/** @returns null if nothing else is recorded */
export const withoutUnreached = (stopped: Stopped | null): Stopped | null => {
  if (stopped === null) return null
  const { unreached: _unreached, isAccountUnread: _isAccountUnread, ...rest } = stopped
  return rest.code === 'looked' && rest.seen === undefined && rest.missing.length === 0 ? null : rest
}

export const withSeen = (stopped: Stopped | null, seen: Seen): Stopped => ({ ...(stopped ?? { code: 'looked', missing: [] }), seen })

export const awaitsAcknowledgement = (stopped: Stopped | null): stopped is Stopped => stopped !== null && stopped.code !== 'looked'

export interface Acknowledged extends MissingMember {
  by: string
  reason: string
  at: number
}

/** An acknowledgement lapses once a read shows the member, or one of its kind if it was never bound. */
export const isLapsed = (one: Acknowledged, there: readonly { location: string; kind: string; immutableId: string }[]): boolean =>
  there.some((member) => (one.immutableId === null ? one.kind === member.kind : isMissing(one, member)))

export const missingText = ({ kind, nativeId }: MissingMember): string => (nativeId === null ? `a ${kind}` : `${kind} ${nativeId}`)

/** The missing members as the fingerprint names them. */
export const missingKeys = (stopped: Stopped | null): string[] =>
  stopped === null
    ? []
    : stopped.missing.map(({ immutableId, kind, location }) => {
        if (immutableId === null) return `kind ${kind}`
        return location === undefined ? immutableId : JSON.stringify([location, kind, immutableId])
      })
