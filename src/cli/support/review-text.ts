/** The review queue in `leasehold status`. */
import { counted } from '../../lib/counted.ts'
import { briefDuration } from '../../lib/duration.ts'
import type { ReviewQueueView } from '../../model/wire/status.ts'
import { printable } from './text.ts'

export const reviewSummary = ({ resources, oldestAgeSeconds }: ReviewQueueView): string =>
  resources === 0 ? 'nothing' : `${counted(resources, 'resource')}, the oldest for ${briefDuration(oldestAgeSeconds * 1000)}`

/** One entry for each finding: what waits and for how long, why, and the command that resolves it. */
export const reviewList = ({ items, findings }: ReviewQueueView): string => {
  if (items.length === 0) return ''
  const lines = items.flatMap(({ code, target, resources, ageSeconds, message, command }) => [
    `${code}: ${target}${resources > 1 ? ` (${resources} resources)` : ''}, waiting for ${briefDuration(ageSeconds * 1000)}`,
    `  ${message}`,
    `  $ ${command}`,
  ])
  const more = findings > items.length ? [`and ${findings - items.length} more: leasehold findings`] : []
  return `\nNeeds review:\n${[...lines, ...more].map((line) => `  ${printable(line)}\n`).join('')}`
}
