/** The message format for each kind of receiver. */
import type { EventView } from '../wire/index.ts'
import { namedMessage } from './subject.ts'

/** What an operator needs in order to decide about an orphan. */
export interface OrphanNews {
  resource: string
  name: string
  /** The first sweep after this time deletes it. Null while sweeps only report. */
  deleteAfter: string | null
  /** When and how its backstop ends it, in words. */
  backstop?: string
  /** Null: unknown. */
  price: { perHour: number; currency: string } | null
  /** Opens the dashboard's hold dialog, and changes nothing by itself. */
  holdUrl: string
}

export interface Notification extends Omit<EventView, 'seq'> {
  /** The page of the event's subject. */
  url: string
  orphan?: OrphanNews
  /** Of a digest: its first events, and how many more it has. */
  digest?: { shown: Notification[]; more: number }
}

const orphanLines = ({ resource, name, deleteAfter, price, backstop }: OrphanNews): string[] => [
  `Resource: ${resource} (${name})`,
  deleteAfter === null
    ? 'Deletion: not scheduled, because sweeps are not in delete mode or its quarantine has not started'
    : `Deletion: at the first sweep after ${deleteAfter}, unless it is held or needs approval`,
  ...(backstop === undefined ? [] : [`Backstop: ${backstop}`]),
  `Cost: ${price ? `${price.perHour} ${price.currency} an hour` : 'unknown'}`,
]

export const webhookBody = ({ code, at, ...data }: Notification): string => JSON.stringify({ type: code, timestamp: at, data })

/** Slack reads `<…>` as a link or a mention, in the fallback text too. */
const escaped = (text: string): string => text.replaceAll('&', '&amp;').replaceAll('<', '&lt;').replaceAll('>', '&gt;')

const plain = (text: string): object => ({ type: 'plain_text', text: text.slice(0, 2900).toWellFormed(), emoji: false })

const slackBlocks = ({ message, targets, code, project, url, orphan, digest }: Notification): object[] => {
  const links = [...(orphan ? [`<${escaped(orphan.holdUrl)}|Hold this machine>`] : []), `<${escaped(url)}|Open in Leasehold>`]
  return [
    { type: 'section', text: plain([namedMessage({ message, targets }), ...(orphan ? orphanLines(orphan) : [])].join('\n')) },
    {
      type: 'context',
      elements: [{ type: 'mrkdwn', text: links.join(' · '), verbatim: true }, plain(project ? `${code} in ${project}` : code)],
    },
    ...(digest?.shown.flatMap(slackBlocks) ?? []),
    ...(digest?.more ? [{ type: 'section', text: plain(`And ${digest.more} more, which the first link lists.`) }] : []),
  ]
}

/** Names and reasons go only into `plain_text` blocks, which Slack does not format, and into the escaped fallback text. */
export const slackBody = (notification: Notification): string =>
  JSON.stringify({ text: escaped(namedMessage(notification)), mrkdwn: false, unfurl_links: false, blocks: slackBlocks(notification) })

/** Reports about one subject become one Sentry issue. */
export const sentryEvent = ({ id, at, code, level, message, project, targets, url, orphan }: Notification) => ({
  event_id: id.slice(-32),
  timestamp: Date.parse(at) / 1000,
  platform: 'other',
  logger: 'leasehold',
  level,
  message: [namedMessage({ message, targets }), ...(orphan ? orphanLines(orphan) : [])].join('\n'),
  fingerprint: targets[0]?.type === 'finding' ? [targets[0].id] : [code, targets[0]?.id ?? ''],
  tags: { code, ...(project === null ? {} : { project }) },
  extra: { url, targets, ...orphan },
})
