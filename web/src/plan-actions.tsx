/** Approving all or some of a plan's entries, and cancelling it. */
import type { ComponentChildren, JSX } from 'preact'
import { isDeletedByPlan } from '../../src/model/status/plan.ts'
import type { PlannedRemoval, PlanView } from '../../src/model/wire/index.ts'
import { HoldLink } from './action.tsx'
import { namesText } from './after-action.tsx'
import { at, call } from './api.ts'
import { Action } from './dialog.tsx'
import { count, sentence } from './format.ts'
import { link } from './route.ts'

const mostNamed = 20

/** The entries that an approval would delete. */
export const dueEntries = (plan: PlanView): PlannedRemoval[] =>
  plan.removals.filter((entry) => (plan.state === 'begun' || plan.pending.includes(entry.target)) && isDeletedByPlan(entry))

/** Such as `2 machines`. */
export const pendingText = (plan: PlanView, due = dueEntries(plan)): string => {
  const areMachines = due.every(({ kind }) => ['machine', 'instance', 'vm', 'server'].includes(kind))
  const groups = count(due.length, plan.provider === 'swarm' ? 'release' : areMachines ? 'machine' : 'resource')
  return due.some(({ rule }) => rule.endsWith('undeclared')) ? `objects of ${groups}` : groups
}

const nameOf = ({ name, target }: PlannedRemoval): string => `${name} (${target.split('/').slice(2).join('/')})`

const Cancel = ({ plan }: { plan: PlanView }): JSX.Element => {
  const orphans = plan.provider === 'swarm' ? [] : dueEntries(plan)
  return (
    <Action
      label="Cancel plan, delete nothing"
      role="approver"
      effect="This plan then deletes nothing more, but that protects nothing. Orphans that need approval return in a new plan. A later sweep can delete any others, and a backstop still ends its machine."
      send={async (reason) => (await call<{ plan: PlanView }>('POST', at`/plans/${plan.id}/drop`, { reason })).plan.warning}
    >
      {orphans.length > 0 && (
        <ul class="facts">
          {orphans.slice(0, mostNamed).map((entry) => (
            <li key={entry.target}>
              <HoldLink target={entry.target}>Hold {nameOf(entry)} to keep it</HoldLink>
            </li>
          ))}
          {orphans.length > mostNamed && <li>Hold any of the other {orphans.length - mostNamed} on its own page.</li>}
        </ul>
      )}
    </Action>
  )
}

interface PlanActionsProps {
  plan: PlanView
  /** The targets that the user has unticked. */
  leftOut: ReadonlySet<string>
  /** The notices of what delays the plan's deletions. */
  blocks: ComponentChildren
}

const Approve = ({ plan, leftOut, blocks }: PlanActionsProps): JSX.Element => {
  const due = dueEntries(plan)
  const chosen = due.filter(({ target }) => !leftOut.has(target))
  const rest = due.length - chosen.length
  const what = pendingText(plan, chosen)
  const isFrozen = chosen.some(({ status }) => status?.code === 'frozen')
  const deletion = `${sentence(what)} will be permanently deleted${isFrozen ? ' once the freeze is lifted' : ''}, with all resources in the plan. Each is checked again first, and held ones are kept.`
  const send = async (reason: string): Promise<string | undefined> => {
    const only = rest > 0 ? chosen.map(({ target }) => target) : undefined
    const approved = (await call<{ plan: PlanView }>('POST', at`/plans/${plan.id}/approve`, { reason, only })).plan
    if (approved.id !== plan.id) location.hash = link('plans', approved.id)
    return approved.warning
  }
  return (
    <Action
      label={`Approve, delete ${what}`}
      role="approver"
      deletes
      effect={plan.warning ? sentence(plan.warning) : deletion}
      isBlocked={plan.warning !== undefined || chosen.length === 0}
      send={send}
    >
      {chosen.length > 0 && <p>Deleted: {namesText(chosen.slice(0, mostNamed).map(nameOf), chosen.length - mostNamed)}.</p>}
      {rest > 0 && <p>Left out: {count(rest, 'orphan')}, for a new plan that needs approval. Only a hold stops a backstop.</p>}
      {blocks}
    </Action>
  )
}

export const PlanActions = (props: PlanActionsProps): JSX.Element => (
  <>
    <Cancel plan={props.plan} />
    {props.plan.state === 'waiting' && props.plan.status?.code !== 'empty' && <Approve {...props} />}
  </>
)
