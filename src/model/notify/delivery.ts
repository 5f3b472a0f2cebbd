/** Which events share a message, which refusals are final, and when a target needs attention. */
import { counted } from '../../lib/counted.ts'
import type { EventView, NotificationTargetView, NotificationTroubleView } from '../wire/index.ts'

/** Slack accepts one message a second. */
export const slackGapMs = 1000

/** These statuses refuse the request's content. Others, such as 403 or 410, concern the target and would refuse every event. */
export const isPermanent = (status: number | undefined): boolean => status === 400 || status === 413 || status === 422

/** A sweep writes all its events in one transaction. */
export const isSameCommit = (a: EventView, b: EventView): boolean => a.at === b.at && a.project === b.project && a.actor === b.actor

/** The events of the next Slack message: all those of a sweep, or else only the first. */
export const nextMessage = (events: readonly EventView[]): EventView[] => {
  const end = events.findIndex((one) => !isSameCommit(one, events[0] as EventView))
  const together = end < 0 ? [...events] : events.slice(0, end)
  return together.some(({ code }) => code.startsWith('finding.')) ? together : events.slice(0, 1)
}

const verbs: Record<string, string> = {
  'finding.opened': 'opened',
  'finding.changed': 'changed',
  'finding.standing': 'still open',
  'finding.resolved': 'resolved',
}

export const digestText = (events: readonly EventView[]): string => {
  const groups = Map.groupBy(events, ({ code, payload }) => (verbs[code] ? `${String(payload['code'])}\n${verbs[code]}` : ''))
  const parts = [...groups].map(([key, { length }]) => {
    const [finding, verb] = key.split('\n')
    return key === '' ? counted(length, 'other event') : `${counted(length, `${finding} finding`)} ${verb}`
  })
  return `Digest: ${parts.join(', ')}`
}

const stuckAfter = 3
const refusalShownMs = 86_400_000

export const troubleOf = ({ name: target, failures, error, setAside }: NotificationTargetView, now: number): NotificationTroubleView[] => {
  if (failures >= stuckAfter) return [{ target, state: 'stuck', message: `stuck after ${failures} failed deliveries in a row: ${error}` }]
  if (setAside === null || now - Date.parse(setAside.at) > refusalShownMs) return []
  return [{ target, state: 'refused', message: `${counted(setAside.count, 'event')} set aside, last at ${setAside.at}: ${setAside.error}` }]
}
