/** An application's services, its recent commits, and what waits to be pruned. */
import type { JSX } from 'preact'
import type { PruneItemView, PruneSweepView } from '../../../src/model/wire/prune.ts'
import type { ApplicationView, HistoryView } from '../../../src/model/wire/swarm.ts'
import { ruleTexts } from '../../../src/model/swarm/rules.ts'
import type { HoldView, PlanView } from '../../../src/model/wire/index.ts'
import { AddHold, LiftHold } from '../action.tsx'
import { at, useData, withQuery } from '../api.ts'
import { sentence } from '../format.ts'
import { link, releaseKey } from '../route.ts'
import { Badge, Card, Empty, Load, Notice, Status, StatusCell, Table, Time } from '../ui.tsx'

type ServiceRow = Partial<Omit<ApplicationView['rollout']['services'][number], 'state'>> & { state: string }

/** Git no longer declares these, but they still exist. */
const undeclaredServices = ({ releases }: ApplicationView): ServiceRow[] =>
  releases.flatMap(({ release, orphaned }) =>
    orphaned.flatMap(({ kind, name }) => (kind === 'service' ? [{ service: name, release, state: 'undeclared' }] : [])),
  )

export const Services = (application: ApplicationView): JSX.Element => (
  <Card title="Services">
    <Table<ServiceRow>
      rows={[...application.rollout.services, ...undeclaredServices(application)]}
      columns={{
        Service: ({ service }) => service,
        Release: ({ release }) => release,
        Image: ({ image }) => image && <code title={image}>{image.replace(/@sha256:(\w{12})\w+$/, '@$1')}</code>,
        Replicas: ({ replicas }) =>
          replicas && (replicas.desired === null ? `${replicas.running} running` : `${replicas.running} of ${replicas.desired}`),
        Rollout: ({ state }) => <Badge text={state} />,
        Why: ({ why }) => why && sentence(why),
        Steady: ({ steadyAt }) => <Time at={steadyAt} />,
      }}
      empty={<Empty>No service has been checked yet.</Empty>}
    />
  </Card>
)

/** @param target `swarm/CLUSTER/RELEASE` */
export const ReleaseHold = ({ target }: { target: string }): JSX.Element => (
  <Load from={useData<{ holds: HoldView[] }>(withQuery('/holds', { target }))}>
    {({ holds }) =>
      holds.length === 0 ? (
        <AddHold type="resource" id={target} />
      ) : (
        holds.map((hold) => (
          <div key={hold.id}>
            <p>
              <Badge text="held" /> by {hold.createdBy}: <a href={link('holds', hold.id)}>{hold.reason}</a>
            </p>
            <LiftHold hold={hold} />
          </div>
        ))
      )
    }
  </Load>
)

const mostRevisions = 10

/** The history is read from the Swarm, which is too much to repeat after each event. */
export const Commits = ({ name }: { name: string }): JSX.Element => (
  <Card title="Recent commits">
    <Load from={useData<{ history: HistoryView }>(at`/prune/applications/${name}/history`, 'once')}>
      {({ history: { revisions, doubts } }) => (
        <>
          {doubts.map((doubt) => (
            <Notice tone="warn">{sentence(doubt)}</Notice>
          ))}
          <Table
            rows={revisions.toSorted((a, b) => b.createdAt.localeCompare(a.createdAt)).slice(0, mostRevisions)}
            columns={{
              Commit: ({ commit }) => commit && <code>{commit.slice(0, 8)}</code>,
              Release: ({ release, number }) => `${release}, revision ${number}`,
              State: ({ current, state }) => <Badge text={current ? 'current' : state === 'intent' ? 'unfinished' : 'replaced'} />,
              Applied: ({ createdAt }) => <Time at={createdAt} />,
            }}
            empty={<Empty>No commit has been applied yet.</Empty>}
          />
        </>
      )}
    </Load>
  </Card>
)

/** The plan may have been approved or cancelled since the last prune sweep. */
const PlanNotice = ({ id }: { id: string }): JSX.Element => (
  <Notice tone="warn">
    <span>
      Prune plan: <Status of={useData<{ plan: PlanView }>(at`/plans/${id}`).data?.plan.status} />
    </span>
    <a href={link('plans', id)}>Open the plan</a>
  </Notice>
)

/** The sweep's own text asks for an approval, even after its plan was approved or cancelled. */
const Why = ({ item: { rule, why, target }, planId }: { item: PruneItemView; planId: string | undefined }): JSX.Element => {
  const plan = useData<{ plan: PlanView }>(planId ? at`/plans/${planId}` : null).data?.plan
  const entry = plan?.state === 'waiting' ? undefined : plan?.removals.find((removal) => removal.target === target)
  return (
    <>
      {rule && `${sentence(ruleTexts[rule])}. `}
      {entry?.status ? <StatusCell status={entry.status} /> : sentence(why)}
    </>
  )
}

const Waiting = ({ sweeps, of }: { sweeps: PruneSweepView[]; of: ApplicationView | undefined }): JSX.Element => {
  const itemsOf = ({ items }: PruneSweepView): PruneSweepView['items'] =>
    items.filter(({ application, stage }) => (!of || application === of.name) && stage !== 'gone' && stage !== 'withdrawn')
  const own = sweeps.filter((sweep) => !of || sweep.swarm === of.swarm || itemsOf(sweep).length > 0)
  const blocked = own.filter(({ gate, plan }) => gate !== 'open' || plan)
  const isKnown = own.length > 0 && own.every(({ gate }) => gate === 'open' || gate === 'needs-approval')
  return (
    <>
      {blocked.map(({ why, plan }) => (plan ? <PlanNotice id={plan.id} /> : <Notice tone="warn">{sentence(why)}</Notice>))}
      <Table
        rows={own.flatMap(itemsOf)}
        columns={{
          Release: ({ release, application, target }) => (
            <a href={link('resources', releaseKey(target))}>{of || !application ? release : `${release} of ${application}`}</a>
          ),
          Objects: ({ objects, volumes }) =>
            [
              ...objects.filter(({ gone }) => !gone).map(({ kind, name }) => `${kind} ${name}`),
              ...volumes.map((name) => `volume ${name}, with its data`),
            ].map((text) => <p>{text}</p>),
          State: ({ stage }) => <Badge text={stage} />,
          Why: (item) => <Why item={item} planId={own.find(({ items }) => items.includes(item))?.plan?.id} />,
          'Next step': ({ nextAt }) => <Time at={nextAt} />,
          Hold: ({ target }) => <ReleaseHold target={releaseKey(target)} />,
        }}
        empty={<Empty>{isKnown ? 'Nothing waits to be pruned.' : 'Unknown until a prune sweep completes.'}</Empty>}
      />
    </>
  )
}

/** Without an application it also shows the releases of those that have left the app set. */
export const Pruning = ({ of }: { of?: ApplicationView }): JSX.Element => (
  <Card title="Waiting to be pruned">
    <Load from={useData<{ status: { sweeps: PruneSweepView[] } }>('/prune/status')}>
      {({ status }) => <Waiting sweeps={status.sweeps} of={of} />}
    </Load>
  </Card>
)
