import type { JSX } from 'preact'
import { useState } from 'preact/hooks'
import { verdictReasons, type VerdictReason } from '../../../src/model/sweep/verdict-reasons.ts'
import type { PlannedRemoval, PlanView } from '../../../src/model/wire/index.ts'
import { Planner } from '../action.tsx'
import { BlocksOf } from '../alerts.tsx'
import { at, useData } from '../api.ts'
import { readable, sentence, shortPlanId, words } from '../format.ts'
import { dueEntries, PlanActions } from '../plan-actions.tsx'
import { link } from '../route.ts'
import { Card, Fields, LoadPage, Notice, Page, StatusCell, Table, Time, type Back } from '../ui.tsx'

const back: Back = ['#/review', 'Review']

/** Plans of older versions have only the text. */
const Resources = ({ removal: { members, states, restarted } }: { removal: PlannedRemoval }): JSX.Element => (
  <div class="members">
    {members?.map(({ kind, nativeID, state }) => <p>{`${kind} ${nativeID} (${state})`}</p>) ?? <p>{states}</p>}
    {restarted && <strong>Started after it was seen stopped</strong>}
  </div>
)

const Reason = ({ removal: { why, rule, proof, provider } }: { removal: PlannedRemoval }): JSX.Element => (
  <>
    <p>{sentence(why ?? verdictReasons[rule as VerdictReason]?.text ?? words(rule))}</p>
    <details open={provider === 'swarm'}>
      <summary>Evidence</summary>
      <ul class="facts">
        {proof.map((line) => (
          <li>{sentence(line)}</li>
        ))}
      </ul>
    </details>
  </>
)

const Details = ({ plan }: { plan: PlanView }): JSX.Element => {
  const isOpen = ['waiting', 'scheduled', 'empty', 'approved', 'unfinished', 'failing'].includes(plan.status?.code ?? '')
  const isBlocked = plan.removals.some(({ status }) => status?.code === 'frozen' || status?.code === 'held')
  const canCancel = plan.state === 'waiting' || plan.state === 'approved' || (plan.state === 'begun' && isBlocked)
  const blocks = isOpen && <BlocksOf place={plan} />
  const [leftOut, setLeftOut] = useState<ReadonlySet<string>>(new Set())
  const choices = new Set(plan.state === 'waiting' && plan.provider !== 'swarm' ? dueEntries(plan).map(({ target }) => target) : [])
  const toggle = (target: string): void =>
    setLeftOut(new Set(leftOut.has(target) ? [...leftOut].filter((other) => other !== target) : [...leftOut, target]))
  const choiceOf = ({ target }: PlannedRemoval): JSX.Element | null =>
    choices.has(target) ? (
      <input type="checkbox" aria-label={`Approve ${target}`} checked={!leftOut.has(target)} onChange={() => toggle(target)} />
    ) : null
  const canChoose = choices.size > 1 || leftOut.size > 0
  return (
    <Page
      title={`Plan ${shortPlanId(plan.id)}`}
      badge={plan.status}
      back={back}
      lead={plan.why && sentence(plan.why)}
      actions={canCancel && <PlanActions plan={plan} leftOut={leftOut} blocks={blocks} />}
    >
      {blocks}
      {plan.warning && plan.state === 'dropped' && (
        <Notice tone="warn">
          <span>This plan is outdated, and shows its resources as they were.</span>
          {plan.successorID && <a href={link('plans', plan.successorID)}>Open the current plan</a>}
        </Notice>
      )}
      {plan.lastCancelled && <Notice tone="warn">{sentence(plan.lastCancelled)}</Notice>}
      <Card title="What it deletes" aside={canChoose && <small class="muted">Untick an entry to approve only the others.</small>}>
        <Table
          rows={plan.removals}
          columns={{
            ...(canChoose ? { Select: choiceOf } : {}),
            Orphan: ({ name, target, findingID }) => (
              <>
                <a href={findingID ? link('findings', findingID) : link('resources', target)}>{name}</a>
                <small class="muted mono">{target}</small>
              </>
            ),
            ...(plan.removals.some(({ states, provider }) => states && provider !== 'swarm')
              ? {
                  [plan.state === 'waiting' ? 'Resources' : 'Resources when planned']: (removal: PlannedRemoval) => (
                    <Resources removal={removal} />
                  ),
                }
              : {}),
            'Why it may be deleted': (removal) => <Reason removal={removal} />,
            Deletion: (removal) => (
              <>
                <StatusCell status={removal.status} />
                {removal.lastCancelled && removal.lastCancelled !== plan.lastCancelled && <small>{sentence(removal.lastCancelled)}</small>}
                {removal.backstop && <small class="muted">{readable(removal.backstop)}</small>}
              </>
            ),
            'First seen': ({ firstSeenAt }) => <Time at={firstSeenAt} />,
          }}
        />
      </Card>
      <Card title="Details">
        <Fields
          of={{
            Backend: <Planner {...plan} />,
            Account: <code>{plan.scope}</code>,
            Created: <Time at={plan.madeAt} />,
            'Created by': plan.madeByName ?? plan.madeBy,
            'Approved by': plan.approvedBy && `${plan.approvedBy}: ${plan.approvalReason ?? 'no reason'}`,
          }}
        />
      </Card>
    </Page>
  )
}

export const Plan = ({ id }: { id: string }): JSX.Element => (
  <LoadPage back={back} from={useData<{ plan: PlanView }>(at`/plans/${id}`)}>
    {(data) => <Details {...data} />}
  </LoadPage>
)
