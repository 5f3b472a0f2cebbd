/** Why a removal waits for a person, as it is kept with it, what stood of it then, and what a person answered for (leases R80, R91). */
import type { ScopeId } from '../ids.ts'

export interface MissingMember {
  /** Null: it was never bound, and only its kind is known. */
  immutableId: string | null
  nativeId: string | null
  kind: string
  /** Missing: it was never bound, or an older version wrote it. */
  location?: string
}

/** Is it this one that is missing? */
export const isMissing = (one: MissingMember, member: { location: string; kind: string; immutableId: string }): boolean =>
  one.immutableId === member.immutableId && one.kind === member.kind && (one.location === undefined || one.location === member.location)

/** A member as it is known by name. */
export interface SeenMember {
  scope: ScopeId
  location: string
  kind: string
  nativeId: string
  immutableId: string
  facts: Record<string, string>
}

/** What a look at the provider showed of it, for people: nothing is proved by it, and nothing is taken back on its word. */
export interface Seen {
  /** ms */
  at: number
  /** In the order in which they can go; what could not be read is among them. */
  there: readonly SeenMember[]
  /** Why there may be more, or less; null: it was read to the end. */
  unknown: string | null
}

export interface Stopped {
  /**
   * `incomplete`: companions were missing before anything was bound; `unexplained-absence`: a bound member is gone, and nothing of ours explains it; `looked`:
   * it waits for no such word, and what stood of it when it was given up or closed, or which account is in the way, is kept.
   */
  code: 'incomplete' | 'unexplained-absence' | 'looked'
  missing: readonly MissingMember[]
  seen?: Seen
  /** The account that its backend reaches instead of its own: nothing is called meanwhile (orphans U16). */
  unreached?: string
}

export const withUnreached = (stopped: Stopped | null, reached: string): Stopped => ({
  ...(stopped ?? { code: 'looked', missing: [] }),
  unreached: reached,
})

/** @returns what else is kept of it; null: nothing */
export const withoutUnreached = (stopped: Stopped | null): Stopped | null => {
  if (stopped === null) return null
  const { unreached: _unreached, ...rest } = stopped
  return rest.code === 'looked' && rest.seen === undefined && rest.missing.length === 0 ? null : rest
}

/** @returns what is kept with it once it was looked at: why it waits stays */
export const withSeen = (stopped: Stopped | null, seen: Seen): Stopped => ({ ...(stopped ?? { code: 'looked', missing: [] }), seen })

/** Does it wait for a person to say why something is gone? */
export const asksWhy = (stopped: Stopped | null): stopped is Stopped => stopped !== null && stopped.code !== 'looked'

export interface Acknowledged extends MissingMember {
  by: string
  reason: string
  /** ms */
  at: number
}

/** leases R91: a person's word that something is gone counts no more once it is read again. Of what was never bound only the kind is known. */
export const isLapsed = (one: Acknowledged, there: readonly { location: string; kind: string; immutableId: string }[]): boolean =>
  there.some((member) => (one.immutableId === null ? one.kind === member.kind : isMissing(one, member)))

export const missingText = ({ kind, nativeId }: MissingMember): string => (nativeId === null ? `a ${kind}` : `${kind} ${nativeId}`)

/** As the fingerprint names them. */
export const missingKeys = (stopped: Stopped | null): string[] =>
  stopped === null
    ? []
    : stopped.missing.map(({ immutableId, kind, location }) => {
        if (immutableId === null) return `kind ${kind}`
        return location === undefined ? immutableId : JSON.stringify([location, kind, immutableId])
      })
