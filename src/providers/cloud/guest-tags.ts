/** The tags that a cloud machine reads about itself. `guest-script.ts` is their reader. */
import { isDirect } from '../../model/direct/labels.ts'
import { labelTime } from '../../model/labels/index.ts'
import type { FoundResource } from '../contract.ts'

type Tags = Record<string, string>

export const guestTag = {
  backstop: 'leasehold_backstop_',
  key: 'leasehold_key_',
  clock: 'leasehold_clock',
  machine: 'leasehold_machine',
} as const

/**
 * The backstop of a brokered box. The machine counts the lifetime from when it first sees the value, so no two clocks have to agree.
 * Each `order` has its own key and the machine obeys the highest, so a late write cannot shorten a later holder's time.
 *
 * @param order from `rearm`. Omit it in `create`, where the result depends on the lifetime alone so that the request can be repeated.
 */
export const backstopTags = (lifetimeSeconds: number, order = 0): Tags => ({
  [`${guestTag.backstop}${order}`]: `${Math.ceil(lifetimeSeconds)}-${order === 0 ? 0 : Date.now()}`,
})

/** When the backstop with the highest order fires, in ms; undefined without one. */
export const backstopOf = (tags: Readonly<Tags>, createdAt: number | null): number | undefined => {
  const orderOf = (key: string): number => Number(key.slice(guestTag.backstop.length))
  const [newest = ''] = supersededTags(tags, Infinity).toSorted((a, b) => orderOf(b) - orderOf(a))
  const [, seconds, written] = /^(\d{1,10})-(\d{1,15})$/.exec(tags[newest] ?? '') ?? []
  const from = Number(written) || createdAt
  return seconds === undefined || from === null ? undefined : from + Number(seconds) * 1000
}

/** The backstop keys among `tags` that `order` replaces. Delete them after a `rearm`, because clouds limit the number of tags. */
export const supersededTags = (tags: Readonly<Tags>, order: number): string[] =>
  Object.keys(tags).filter((key) => key.startsWith(guestTag.backstop) && Number(key.slice(guestTag.backstop.length)) < order)

/** The order that a `rearm` writes. */
export const orderToWrite = (tags: Readonly<Tags>, { order, outranks }: { order: number; outranks?: boolean | undefined }): number => {
  const existing = outranks ? supersededTags(tags, Infinity).map((key) => Number(key.slice(guestTag.backstop.length))) : []
  return Math.max(order, ...existing)
}

/** Whether the machine has a backstop tag. Without one it never ends itself. */
export const isArmed = (tags: Readonly<Tags>): boolean => Object.keys(tags).some((key) => key.startsWith(guestTag.backstop))

/** Authorizes the holder's key on a fleet's box. A key that is too long for one tag is split. */
export const grantTags = (publicKey: string): Tags => {
  const parts =
    publicKey
      .trim()
      .split(/\s+/, 2)
      .join(' ')
      .match(/.{1,250}/g) ?? []
  return Object.fromEntries(parts.map((part, index) => [`${guestTag.key}${String(index).padStart(2, '0')}`, part]))
}

/** The labels of a direct box, for `create` and `relabel`, with the time from which its guard counts. */
export const guardTags = (labels: Readonly<Tags>, nowMs: number): Tags => ({ ...labels, [guestTag.clock]: labelTime(nowMs) })

/** Write this as soon as the machine's id is known. A copy of the machine, which inherits user data and tags, then never ends itself. */
export const machineTags = (id: string): Tags => ({ [guestTag.machine]: id })

/** The fields with which a read reports a machine's backstop. A direct box has a guard instead. */
export const backstopFields = (tags: Readonly<Tags>, createdAt: number | null): Pick<FoundResource, 'backstopAt' | 'backstopLost'> => {
  const isLost = !isDirect(tags) && backstopOf(tags, 0) === undefined
  return { backstopAt: backstopOf(tags, createdAt), ...(isLost && { backstopLost: `its ${guestTag.backstop}* tag is missing or invalid` }) }
}
