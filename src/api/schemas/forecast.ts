/** What will end a resource, as `explain`, `machines` and prune report it. */
import { Type } from 'typebox'
import { blockKinds, enders, standings } from '../../model/explain/forecast.ts'
import { component, described, may, oneOf, orNull, text, textOrNull, time, timeOrNull } from './kinds.ts'

const codes = (values: readonly string[]): string => `${[...new Set(values)].map((code) => `\`${code}\``).join(', ')}. More may be added.`
const list = (description: string) => Type.Array(text(), { description })

export const steps = Type.Array(Type.Object({ command: textOrNull(), text: text() }))

export const backstopNote = text({
  description: "When the orphan's backstop stops or destroys it, for display only; missing if it has none.",
})

const block = Type.Object({
  kind: text({ description: codes(blockKinds) }),
  id: textOrNull({ description: 'The plan that needs approval, or the sweep mode.' }),
  what: text(),
  until: timeOrNull(),
})

const end = Type.Object({
  by: text({ description: codes(Object.values(enders)) }),
  action: oneOf(['delete', 'stop']),
  condition: text({ description: codes(Object.keys(enders)) }),
  earliest: timeOrNull({ description: 'It does not begin before this time. Null: not until someone lifts a block.' }),
  latest: timeOrNull({ description: 'It has begun by this time. Null: there is no such promise.' }),
  renewableUntil: timeOrNull({ description: 'Heartbeats can postpone it until this time.' }),
  blockedBy: Type.Array(block),
})

const deletion = Type.Object({
  at: time({ description: 'It does not begin before this time.' }),
  by: text({ description: 'As in `ends`.' }),
  reason: text({ description: 'For display only.' }),
})

export const Forecast = component(
  'Forecast',
  {
    summary: list('The forecast in sentences, for display only.'),
    brief: text({ description: 'The first end in a few words, for display only.' }),
    deletion: may(
      described(orNull(deletion), 'The first deletion that has a time and depends on no person or repair; null if there is none.'),
    ),
    blocked: may(textOrNull({ description: 'The blocks that only a person lifts, for display only.' })),
    backstop: may(textOrNull({ description: 'When the backstop stops or destroys the machine, for display only.' })),
    ends: Type.Array(end, { description: 'The first end comes first.' }),
    standing: textOrNull({ description: `Why Leasehold has no deletion scheduled: ${codes(standings)}` }),
    remaining: list('If the machine is gone: the resources that the forecast is about.'),
    stays: list('Members of the group that outlast every end.'),
    readAt: timeOrNull({ description: 'When the provider was read, if the forecast depends on an earlier read.' }),
    next: steps,
  },
  'What will end a resource if nobody acts and nothing fails.',
)
