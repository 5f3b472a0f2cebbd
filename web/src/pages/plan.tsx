import type { JSX } from 'preact'
import type { PlannedRemoval, PlanView } from '../../../src/model/wire/index.ts'
import { PlanActions } from '../action.tsx'
import { at, useData } from '../api.ts'
import { sentence, shortPlanId } from '../format.ts'
import { link } from '../route.ts'
import { Badge, Card, Fields, Load, Notice, Page, Table, Time } from '../ui.tsx'

const stateOf = (plan: PlanView, { target }: PlannedRemoval): string => {
  if (plan.held.some((one) => one.target === target)) return 'held'
  if (plan.state === 'dropped' || plan.dropped.includes(target)) return 'dropped'
  return plan.pending.includes(target) ? 'pending' : 'begun'
}

export const Plan = ({ id }: { id: string }): JSX.Element => (
  <Load from={useData<{ plan: PlanView }>(at`/plans/${id}`)}>
    {({ plan }) => (
      <Page
        title={`Plan ${shortPlanId(plan.id)}`}
        badge={plan.state}
        back={['#/review', 'Review']}
        lead={plan.why && sentence(plan.why)}
        actions={plan.state === 'waiting' && <PlanActions plan={plan} />}
      >
        {plan.warning && <Notice tone="warn">{sentence(plan.warning)}</Notice>}
        <Card title="What it deletes">
          <Table
            rows={plan.removals}
            columns={{
              Orphan: ({ name, target, findingID }) => (
                <>
                  <a href={findingID ? link('findings', findingID) : link('resources', target)}>{name}</a>
                  <small class="muted mono">{target}</small>
                </>
              ),
              State: (removal) => <Badge text={stateOf(plan, removal)} />,
              Evidence: ({ proof }) => (
                <ul class="facts">
                  {proof.map((line) => (
                    <li>{sentence(line)}</li>
                  ))}
                </ul>
              ),
              Since: ({ firstSeenAt }) => <Time at={firstSeenAt} />,
            }}
          />
        </Card>
        <Card title="Details">
          <Fields
            of={{
              Backend: plan.backend,
              Account: <code>{plan.scope}</code>,
              Made: <Time at={plan.madeAt} />,
              'Made by': plan.madeBy,
              'Approved by': plan.approvedBy && `${plan.approvedBy}: ${plan.approvalReason ?? 'no reason'}`,
            }}
          />
        </Card>
      </Page>
    )}
  </Load>
)
