/** What prune would do, does and did. */
import { Type } from 'typebox'
import { pruneRules, pruneStates } from '../../model/swarm/unit.ts'
import { Forecast } from './forecast.ts'
import { answer, closed, described, flag, may, oneOf, orNull, ref, text, textOrNull, time, timeOrNull } from './kinds.ts'

const texts = (description: string) => Type.Array(text(), { description })

const item = answer('One release, or what one release dropped.', {
  target: text({ description: '`swarm/CLUSTER/RELEASE`, as used in holds and receipts.' }),
  release: text(),
  application: textOrNull(),
  rule: described(orNull(oneOf(pruneRules)), 'null: it is not to be deleted.'),
  stage: oneOf(['spared', 'reported', 'quarantine', 'waiting', ...pruneStates], {
    description:
      '`reported`: it would be deleted if pruning were enabled. `waiting`: for an approval, a hold, an apply or its turn. `retaining`: its stack is deleted, and its volumes wait.',
  }),
  why: text(),
  nextAt: timeOrNull({ description: 'When its next step is expected; null: that does not depend on time.' }),
  forecast: may(described(ref(Forecast), 'As of the sweep. Missing once its removal has ended, and while it is not to be deleted.')),
  objects: Type.Array(
    Type.Object({ kind: oneOf(['service', 'network', 'config', 'secret', 'record']), name: text(), id: text(), gone: flag() }),
  ),
  volumes: Type.Array(text(), { description: 'The volumes to delete with it, including their data.' }),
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

export const pruneSweep = answer('The newest sweep of one Swarm.', {
  swarm: text(),
  clusterId: text(),
  sweptAt: time(),
  mode: oneOf(['report', 'delete'], { description: 'The controller-level opt-in. Applications have their own.' }),
  gate: oneOf(['open', 'needs-approval', 'held', 'unknown'], { description: '`unknown`: the Swarm could not be read.' }),
  why: text(),
  heldBy: Type.Array(hold),
  plan: described(orNull(Type.Object({ id: text(), why: text(), command: text() })), 'The plan that needs approval.'),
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
export const passed = answer('The application no longer blocks prune.', {
  application: text(),
  endsAt: time(),
  services: may(texts('The services that the override covers. Missing if it is about a plan.')),
})
