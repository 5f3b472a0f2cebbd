/** What prune would do, does and did. */
import { Type } from 'typebox'
import { pruneRules, pruneStates } from '../../model/prune/sweep/unit.ts'
import { Forecast } from './forecast.ts'
import { answer, closed, flag, may, oneOf, orNull, ref, text, textOrNull, time, timeOrNull } from './kinds.ts'

const texts = (description: string) => Type.Array(text(), { description })

const item = Type.Object({
  target: text({ description: '`swarm/CLUSTER/RELEASE`, as used in holds and receipts.' }),
  release: text(),
  application: textOrNull(),
  rule: orNull(oneOf(pruneRules)),
  stage: oneOf(['spared', 'reported', 'quarantine', 'waiting', ...pruneStates]),
  why: text(),
  nextAt: timeOrNull(),
  forecast: may(ref(Forecast)),
  objects: Type.Array(
    Type.Object({ kind: oneOf(['service', 'network', 'config', 'secret', 'record']), name: text(), id: text(), gone: flag() }),
  ),
  volumes: Type.Array(text()),
  notes: texts('The objects that are retained, with reasons.'),
  proof: texts('The evidence for the removal.'),
  finding: textOrNull(),
  removal: textOrNull(),
})

const hold = Type.Object({
  code: oneOf(['load-failed', 'diff-failed', 'never-planned', 'plan-outdated', 'draining']),
  application: textOrNull(),
  why: text(),
  overridable: orNull(
    Type.Object({ application: text(), code: oneOf(['never-planned', 'plan-outdated']), specHash: text(), commit: textOrNull() }),
  ),
})

export const pruneSweep = Type.Object({
  swarm: text(),
  clusterId: text(),
  sweptAt: time(),
  mode: oneOf(['report', 'delete'], { description: 'The controller-level opt-in. Applications have their own.' }),
  gate: oneOf(['open', 'needs-approval', 'held', 'unknown']),
  why: text(),
  heldBy: Type.Array(hold),
  plan: orNull(Type.Object({ id: text(), why: text(), command: text() })),
  items: Type.Array(item),
  pruned: texts('Applications that left the app set and are fully deleted.'),
  residual: texts('Applications whose deletable resources are all deleted.'),
  orphaned: texts('Applications that still have resources on this Swarm.'),
})

export const byKey = closed({
  key: text({ minLength: 1, maxLength: 300, description: 'An application, a release, an object by name or id, a finding or a removal.' }),
})
export const explained = answer('The current state, followed by the removals.', { items: Type.Array(item) })
export const letPassBody = closed({ reason: text({ minLength: 1, maxLength: 500, description: 'The reason, recorded in the audit log.' }) })
export const passed = answer('The application no longer blocks prune.', { application: text(), endsAt: time() })
