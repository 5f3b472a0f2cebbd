/** What an event is about. An event's own text leaves that to its targets. */
import type { EventView } from '../wire/index.ts'

type Target = EventView['targets'][number]

/** These are records about something else, and an event names that too. */
const recordTypes: ReadonlySet<string> = new Set(['finding', 'hold', 'removal', 'attempt', 'plan', 'sweep'])

export const subjectOf = ({ targets }: Pick<EventView, 'targets'>): Target | undefined =>
  targets.find(({ type }) => !recordTypes.has(type)) ?? targets[0]

const typeNames: Record<string, string> = { instance: 'box', scope: 'account' }

/** An orphan can have the name of a live lease's machine, so a resource also gets its key. */
const subjectText = ({ type, id, name }: Target): string => {
  const key = type === 'resource' && name !== '' && name !== id ? ` (${id})` : ''
  return `${typeNames[type] ?? type} ${name || id}${key}`
}

/** The message with its subject, for receivers that show only text. */
export const namedMessage = (event: Pick<EventView, 'targets' | 'message'>): string => {
  const subject = subjectOf(event)
  return subject === undefined || subject.id === '*' ? event.message : `[${subjectText(subject)}] ${event.message}`
}
