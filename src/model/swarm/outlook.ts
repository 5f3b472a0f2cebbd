/** When prune continues with a release, as far as the records alone tell. */
import type { PruneRemoval, Unit } from './unit.ts'
import type { Blocker, Outlook } from '../explain/forecast.ts'

export const modeBlocks = ({ mode }: Unit): Blocker[] =>
  mode === 'delete' ? [] : [{ kind: 'mode', id: mode, what: 'pruning is off for it', until: null }]

/** While sweeps are blocked or cannot read the Swarm. */
export const pausedOutlook = (unit: Unit, now: number): Outlook => ({
  causes: [{ condition: 'prune-waits', dueAt: now, blockedBy: modeBlocks(unit) }],
  next: [],
})

export const removalOutlook = ({ state, body }: PruneRemoval, now: number): Outlook => ({
  causes: [{ condition: 'prune-continues', dueAt: Math.max(now, (state === 'scaled' ? body.until : body.retention?.until) ?? now) }],
  next: [],
})
