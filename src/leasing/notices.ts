/** What a lease handle reports without failing. A caller words each code for its own users, or takes `noticeText`. */
import { heartbeatWarning } from '../client/heartbeat.ts'
import { counted } from '../lib/counted.ts'
import { formatDuration } from '../lib/duration.ts'
import { restartText, type Start } from '../model/lease/stopped.ts'
import type { Capped, LeaseView } from '../model/wire/index.ts'

export type Notice =
  | ({ code: 'capped' } & Omit<Capped, 'warning'>)
  | { code: 'slug_changed' | 'slug_taken'; wanted: string; given: string }
  | { code: 'expired_boxes'; count: number; command: string }
  | { code: 'box_restarted'; lease: LeaseView; start: Start }
  | { code: 'box_replaced'; lease: LeaseView; why: string }
  | { code: 'heartbeat_failed'; lease: LeaseView; error: unknown }
  | { code: 'timeout_exceeds_ttl'; lease: LeaseView; leftMs: number }
  /** A warning that the coordinator has worded. */
  | { code: 'create_warning'; text: string }

/** Names no flag. */
export const noticeText = (notice: Notice): string => {
  switch (notice.code) {
    case 'capped':
      return `${notice.field} ${notice.requestedSeconds} is above the cap and was set to ${notice.capSeconds}`
    case 'slug_changed':
      return `changed the slug ${JSON.stringify(notice.wanted)} to ${JSON.stringify(notice.given)}: slugs contain only lower-case letters, digits and -`
    case 'slug_taken':
      return `the slug ${JSON.stringify(notice.wanted)} is in use; using ${JSON.stringify(notice.given)}`
    case 'expired_boxes':
      return `${counted(notice.count, 'expired lease')} still ${notice.count === 1 ? 'has' : 'have'} resources; delete them with "${notice.command} --direct"`
    case 'box_restarted':
      return restartText(notice.lease.id, notice.start)
    case 'box_replaced':
      return `the box of lease ${notice.lease.id} from fleet ${notice.lease.fleet} cannot be used, so another is taken: ${notice.why}`
    case 'heartbeat_failed':
      return heartbeatWarning(notice.error, notice.lease)
    case 'timeout_exceeds_ttl':
      return `lease ${notice.lease.id} reaches its TTL in ${formatDuration(notice.leftMs)}, before the command's timeout`
    case 'create_warning':
      return notice.text
  }
}
