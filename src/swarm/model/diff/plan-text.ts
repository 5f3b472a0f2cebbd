/** Formats a plan: changes first, with one line per object and one per changed field. */
import { encryptedLabel } from '../objects/encrypted.ts'
import type { Change } from './changes.ts'
import type { PlanAction, PlanEntry, ReleasePlan } from './plan.ts'

const signs: Readonly<Record<PlanAction, string>> = {
  create: '+ create',
  update: '~ update',
  adopt: '> adopt',
  delete: '. undeclared',
  blocked: '! blocked',
  taken: '! taken',
  'rolled-back': '! rolled back',
  unknown: '? unknown',
  unmanaged: '. unmanaged',
  kept: '. kept',
  unchanged: '  unchanged',
}
const order = Object.keys(signs) as PlanAction[]

/** What becomes of an object that git dropped, to follow the entry's `why`. */
export const pruneHint = ({ name, action, isAdoptedSecret }: PlanEntry, pruneResources: boolean): string => {
  if (action !== 'delete') return ''
  if (isAdoptedSecret) return `; it was adopted, so prune keeps it: to delete it, run "docker secret rm ${name}"`
  return pruneResources ? '; prune deletes it' : '; it stays, and only prune with syncPolicy.pruneResources deletes it'
}

/** Ends in a line feed. Unchanged objects are only counted. `delete` is shown as undeclared, because a sync never deletes. */
export const planText = (plan: ReleasePlan, { pruneResources = false } = {}): string => {
  const count = (action: PlanAction): number => plan.entries.filter((one) => one.action === action).length
  const shown = plan.entries
    .filter((one) => one.action !== 'unchanged' || one.restarts)
    .toSorted((a, b) => order.indexOf(a.action) - order.indexOf(b.action))
    .flatMap((one) => entryLines(one, pruneResources))
  const missing = plan.missing.map((one) => `! missing   ${one.kind} ${one.name}: declared external but not found on the Swarm`)
  const unknown = plan.unknown.map((one) => `? unknown   every ${one.kind}: ${one.why}`)
  const counts = order.filter((one) => count(one) > 0).map((one) => `${count(one)} ${one === 'delete' ? 'undeclared' : one}`)
  return `${[`release ${plan.release}: ${counts.length === 0 ? 'nothing declared' : counts.join(', ')}`, ...shown, ...missing, ...unknown].join('\n')}\n`
}

export const changeLine = ({ field, from, to }: Change): string => `              ${field}: ${from ?? '(absent)'} -> ${to ?? '(absent)'}`

const entryLines = (one: PlanEntry, pruneResources: boolean): string[] => [
  `${signs[one.action].padEnd(11)} ${one.kind} ${one.name}${one.restarts ? ' (restarts)' : ''}${one.why === null ? '' : `: ${one.why}`}${pruneHint(one, pruneResources)}`,
  ...one.changes.filter(({ field }) => field !== `Labels.${encryptedLabel}`).map(changeLine),
]
