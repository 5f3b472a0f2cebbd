/** Which lease a slug means. It is the newest that had it, never an older one, so repeating a command cannot reach a second machine. */

/** `use`: renew, extend or enter. `explain` also finds a lease whose box is gone. */
export type NameUse = 'use' | 'read' | 'stop' | 'hold' | 'discard' | 'explain'

/** A lease that has or had the slug. */
export interface Bearer {
  id: string
  slug: string
  project: string
  owner: string
  createdAt: number
  /** `ended`: its machine exists for another reason, for example as an orphan. */
  box: 'live' | 'retained' | 'being deleted' | 'ended' | 'gone'
  isCallers: boolean
}

export interface NameFacts {
  slug: string
  /** Newest first: at least the newest, and all whose machine exists. */
  bearers: readonly Bearer[]
  /** The leases for which the caller asked for this slug, and got a suffix. */
  suffixed: readonly Bearer[]
  /** A direct box outlives its expiry, and its claim authorizes each change. */
  isDirect: boolean
}

export type NameDecision =
  | { kind: 'lease'; id: string; warning: string | null }
  | { kind: 'refused'; code: 'bad_request' | 'ambiguous_name'; message: string }
  /** `message` lists the machines that remain, if any do. */
  | { kind: 'none'; newestId: string | null; message: string | null }

const listed = (bearers: readonly Bearer[]): string => bearers.map(({ id, box }) => `${id} (${box})`).join(', ')

const ambiguous = (slug: string, bearers: readonly Bearer[]): NameDecision => {
  const each = bearers.map((one) => `${one.id} (${one.slug} of ${one.owner}, ${one.box})`)
  return { kind: 'refused', code: 'ambiguous_name', message: `"${slug}" may mean ${each.join(' or ')}: specify the lease by id` }
}

/** The caller may believe that the slug is that of this suffixed lease. */
const isMistakable = (suffixed: Bearer, meant: Bearer): boolean => {
  const isInUse = suffixed.box === 'live' || suffixed.box === 'retained'
  const isLater = suffixed.createdAt >= meant.createdAt
  return meant.isCallers ? isInUse && isLater : isInUse || isLater
}

/** The other leases that the caller may mean. Any of them refuses the request. */
const rivalsOf = (use: NameUse, meant: Bearer, others: readonly Bearer[], { suffixed, isDirect }: NameFacts): Bearer[] => {
  if (use === 'hold' || use === 'discard') return [...others]
  if (use !== 'stop') return []
  // In direct mode, a slug that two claims share stops a box only if the older lease expired and ceded it.
  const isClear = meant.isCallers && (!isDirect || (meant.box === 'live' && others.every(({ box }) => box === 'ended')))
  // A newer one is in another project, and a repeated command would reach it.
  const rivals = others.filter((one) => !isClear || one.createdAt > meant.createdAt)
  return [...rivals, ...suffixed.filter((one) => isMistakable(one, meant))]
}

/** A script that reuses a slug must not delete a retained box by it. */
const reaches = (use: NameUse, { box }: Bearer, isOnly: boolean, isDirect: boolean): boolean => {
  if (box === 'live' || use === 'explain') return true
  if (box === 'gone') return false
  if (isDirect || use === 'hold' || use === 'discard') return true
  return use !== 'use' && box === 'being deleted' && isOnly
}

export const decideName = (use: NameUse, facts: NameFacts): NameDecision => {
  const { slug, bearers, isDirect } = facts
  const live = bearers.filter(({ box }) => box === 'live')
  if (live.length > 1) {
    const projects = live
      .map(({ project }) => project)
      .toSorted()
      .join(' and ')
    return { kind: 'refused', code: 'bad_request', message: `the slug "${slug}" is used in ${projects}: specify the lease by id` }
  }
  const meant = live[0] ?? bearers[0]
  if (meant === undefined) return { kind: 'none', newestId: null, message: null }
  const existing = bearers.filter(({ box }) => box !== 'gone')
  const others = existing.filter((one) => one !== meant)
  const rivals = rivalsOf(use, meant, others, facts)
  if (!reaches(use, meant, others.length === 0, isDirect)) {
    const message = existing.length === 0 ? null : `no live lease has the slug "${slug}"; specify one of these by id: ${listed(existing)}`
    return { kind: 'none', newestId: rivals.length === 0 ? meant.id : null, message }
  }
  if (rivals.length > 0) return ambiguous(slug, [meant, ...rivals])
  const warnings: Partial<Record<NameUse, string>> = {
    stop: `"${slug}" means ${meant.id}. An older box with that slug was left: ${listed(others)}`,
    explain: `another box with that slug still exists: ${listed(others)}`,
  }
  return { kind: 'lease', id: meant.id, warning: others.length > 0 ? (warnings[use] ?? null) : null }
}
