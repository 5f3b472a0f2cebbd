/** Everything that waits for time or for a person, and what blocks deletions. */
import type { JSX } from 'preact'
import { findingCodes } from '../../../src/model/codes.ts'
import type { FindingView, HoldView, PlanView, StatusView } from '../../../src/model/wire/index.ts'
import type { RemovalView } from '../../../src/model/wire/removals.ts'
import { Freeze, LiftHold, pendingText } from '../action.tsx'
import { Blocks } from '../alerts.tsx'
import { useData, withQuery } from '../api.ts'
import { Hourly } from '../cost.tsx'
import { ProjectChoice, useList } from '../filters.tsx'
import { Deletion } from '../forecast.tsx'
import { removalState, sentence, shortPlanId } from '../format.ts'
import { changedQuery, link, linkOfTarget, route } from '../route.ts'
import { Badge, Card, Empty, Fields, Load, NotFound, Page, Table, Time } from '../ui.tsx'

const Subject = ({ finding: { id, target } }: { finding: FindingView }): JSX.Element => (
  <>
    <a href={link('findings', id)}>{target.name || target.id}</a>
    {target.name !== target.id && <small class="muted mono">{target.id}</small>}
  </>
)

/** @param findings read with `forecast=true` */
export const Orphans = ({ findings }: { findings: FindingView[] }): JSX.Element => (
  <Table
    rows={findings}
    columns={{
      Orphan: (finding) => <Subject finding={finding} />,
      Why: ({ message, disposition }) => (
        <>
          {disposition === 'review' && <Badge text="needs review" />} {sentence(message)}
        </>
      ),
      Cost: (finding) => <Hourly of={finding} />,
      Deletion: ({ forecast }) => <Deletion forecast={forecast} />,
    }}
    sorts={{ Orphan: ({ target }) => target.name, Cost: ({ price }) => price?.perHour, Deletion: ({ forecast }) => forecast?.deletion?.at }}
    empty={<Empty command="leasehold sweep">No orphans. A sweep lists an account and finds managed machines that no lease needs.</Empty>}
  />
)

const Target = ({ hold: { targetType: type, targetID: id, targetName: name } }: { hold: HoldView }): JSX.Element => {
  const address = linkOfTarget({ type, id })
  if (!address) return <>{`${type} ${id}`}</>
  return (
    <>
      <a href={address}>{name ?? id}</a> {name && <small class="muted mono">{id}</small>}
    </>
  )
}

const otherCodes = Object.keys(findingCodes).filter((code) => !['orphan', 'protected', 'plan-waiting'].includes(code))
const [few, most] = [25, 500]

export const Review = (): JSX.Element => {
  const { project } = route.use().query
  const limit = route.use().query['more'] ? most : few
  const status = useData<{ status: StatusView }>('/status')
  const plans = useList<{ plans: PlanView[] }>('/plans', { state: 'waiting', limit })
  const orphans = useList<{ findings: FindingView[] }>('/findings', { state: 'open', code: 'orphan,protected', forecast: 'true', limit })
  const others = useList<{ findings: FindingView[] }>('/findings', { state: 'open', code: otherCodes.join(','), limit })
  const removals = useList<{ removals: RemovalView[] }>('/removals', { limit })
  const holds = useData<{ holds: HoldView[] }>('/holds')
  const more = (rows: unknown[] | undefined): JSX.Element | false =>
    rows?.length === limit && (limit === few ? <a href={changedQuery({ more: 1 })}>Show more</a> : <>The first {most}</>)
  return (
    <Page
      title="Review"
      lead="Deletion plans, findings, orphans, unfinished removals and holds."
      actions={
        <>
          <ProjectChoice />
          <Freeze />
        </>
      }
    >
      {status.data && <Blocks {...status.data.status} />}
      <Card title="Plans that wait for approval" aside={more(plans.data?.plans)}>
        <Load from={plans}>
          {(data) => (
            <Table
              rows={data.plans}
              columns={{
                Plan: ({ id }) => <a href={link('plans', id)}>{shortPlanId(id)}</a>,
                Deletes: (plan) => sentence(`${pendingText(plan)} on ${plan.backend}`),
                Why: ({ why }) => why && sentence(why),
                Since: ({ madeAt }) => <Time at={madeAt} />,
              }}
              empty={<Empty>No plans need approval. A sweep asks for approval only when it would delete more than its limits allow.</Empty>}
            />
          )}
        </Load>
      </Card>
      <Card title="Findings" aside={more(others.data?.findings)}>
        <Load from={others}>
          {({ findings }) => (
            <Table
              rows={findings}
              columns={{
                Subject: (finding) => <Subject finding={finding} />,
                Finding: ({ code }) => <Badge text={code} />,
                Message: ({ message }) => sentence(message),
                Since: ({ firstSeenAt }) => <Time at={firstSeenAt} />,
              }}
              sorts={{ Subject: ({ target }) => target.name, Finding: ({ code }) => code, Since: ({ firstSeenAt }) => firstSeenAt }}
              empty={<Empty>No findings. One opens when evidence conflicts, such as a copy of a leased machine.</Empty>}
            />
          )}
        </Load>
      </Card>
      <Card title="Orphans" aside={more(orphans.data?.findings)}>
        <Load from={orphans}>{(data) => <Orphans {...data} />}</Load>
      </Card>
      <Card title="Unfinished removals" aside={more(removals.data?.removals)}>
        <Load from={removals}>
          {(data) => (
            <Table
              rows={data.removals}
              columns={{
                Machine: ({ id, name }) => <a href={link('removals', id)}>{name}</a>,
                State: (removal) => <Badge text={removalState(removal)} />,
                'Next step': ({ nextStep }) => sentence(nextStep),
                Since: ({ openedAt }) => <Time at={openedAt} />,
              }}
              empty={<Empty>Every deletion has been verified.</Empty>}
            />
          )}
        </Load>
      </Card>
      <Card title="Holds">
        <Load from={holds}>
          {(data) => (
            <Table
              rows={data.holds.filter((hold) => !project || (hold.project ?? project) === project)}
              columns={{
                Target: (hold) => <Target hold={hold} />,
                Reason: ({ id, reason }) => <a href={link('holds', id)}>{reason}</a>,
                By: ({ createdBy }) => createdBy,
                Action: (hold) => <LiftHold hold={hold} />,
              }}
              empty={<Empty>No holds. A hold keeps a machine from deletion; add one on the page of a lease or an orphan.</Empty>}
            />
          )}
        </Load>
      </Card>
    </Page>
  )
}

export const Hold = ({ id }: { id: string }): JSX.Element => (
  <Load from={useData<{ holds: HoldView[] }>(withQuery('/holds', { all: 'true', target: id }))}>
    {({ holds: [hold] }) =>
      hold ? (
        <Page
          title="Hold"
          badge={hold.removedAt ? 'lifted' : 'held'}
          back={['#/review', 'Review']}
          actions={!hold.removedAt && <LiftHold hold={hold} />}
        >
          <Card title="Details">
            <Fields
              of={{
                Target: <Target hold={hold} />,
                Reason: hold.reason,
                By: hold.createdBy,
                Added: <Time at={hold.createdAt} />,
                Ends: hold.removedAt || hold.until ? <Time at={hold.removedAt ?? hold.until} /> : 'when it is lifted',
              }}
            />
          </Card>
        </Page>
      ) : (
        <NotFound what="hold" />
      )
    }
  </Load>
)
