/** The review queue in `leasehold status`. */
import { counted } from '../../lib/counted.ts'
import { briefDuration } from '../../lib/duration.ts'
import { adoptionPreview } from '../../model/reports/review.ts'
import type { ReviewQueueView } from '../../model/wire/status.ts'
import { printable } from './text.ts'

/** @param failures how many failures `status` reports beside the queue; an empty queue is then no all-clear */
export const reviewSummary = ({ findings, resources, oldestAgeSeconds }: ReviewQueueView, failures = 0): string => {
  if (findings === 0) return failures === 0 ? 'nothing' : `no findings, but ${counted(failures, 'failure')} to check`
  const about = resources === findings ? '' : ` about ${counted(resources, 'resource')}`
  return `${counted(findings, 'finding')}${about}, the oldest for ${briefDuration(oldestAgeSeconds * 1000)}`
}

const copyAdvice: readonly string[] = [
  'Adopt only if the coordinator of the original database is stopped for good. For a test copy, run instead:',
  '$ leasehold admin installation fork --reason TEXT',
]

const contradictionAdvice = (command: string): string =>
  command === adoptionPreview
    ? 'It may still be in use. After a restore, adopt the database, then hold the resource or run "leasehold discard". Preview the adoption:'
    : 'Check who owns the resource first. If it is unwanted, delete it at the provider; otherwise:'

/** The lines that resolve a finding: its command, with any precondition. */
const steps = (code: string, command: string): string[] => [
  ...(code === 'contradiction' ? [contradictionAdvice(command)] : []),
  ...(code === 'missing' ? ['Delete the untagged resources at the provider, then:'] : []),
  ...(code === 'untracked' || code === 'malformed-ref' ? ['If it is unwanted, delete it at the provider; otherwise:'] : []),
  `$ ${command}`,
  ...(code === 'elsewhere' || code === 'rewound' ? copyAdvice : []),
]

/** One entry for each finding: what waits and for how long, why, and the command that resolves it. */
export const reviewList = ({ items, findings }: ReviewQueueView): string => {
  if (items.length === 0) return ''
  const lines = items.flatMap(({ code, target, resources, ageSeconds, message, command }) => [
    `${code}: ${code === 'elsewhere' ? `the database of installation ${target} may be a copy` : target}${resources > 1 ? ` (${resources} resources)` : ''}, ${ageSeconds === 0 ? 'just found' : `open for ${briefDuration(ageSeconds * 1000)}`}`,
    `  ${message}`,
    ...steps(code, command).map((line) => `  ${line}`),
  ])
  const more = findings > items.length ? [`and ${findings - items.length} more: leasehold findings`] : []
  return `\nNeeds review:\n${[...lines, ...more].map((line) => `  ${printable(line)}\n`).join('')}`
}
