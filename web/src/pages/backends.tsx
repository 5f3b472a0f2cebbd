/** Backends, their sweeps, and what each sweep covered. */
import type { JSX } from 'preact'
import type { BackendView, SweepView } from '../../../src/model/wire/index.ts'
import { untrackedReason } from '../../../src/model/sweep/untracked-text.ts'
import { verdictReasons, type VerdictReason } from '../../../src/model/sweep/verdict-reasons.ts'
import { Freeze } from '../action.tsx'
import { BlocksOf } from '../alerts.tsx'
import { at, useData, withQuery } from '../api.ts'
import { SweepNow } from '../daily-actions.tsx'
import { Deletion } from '../forecast.tsx'
import { ProjectChoice, useList } from '../filters.tsx'
import { quoted, readable, sentence, shortPlanId } from '../format.ts'
import { link } from '../route.ts'
import {
  Badge,
  Card,
  Empty,
  Fields,
  Json,
  Load,
  LoadPage,
  NotFound,
  Notice,
  Page,
  Status,
  StatusCell,
  Table,
  Time,
  type Back,
  type Columns,
} from '../ui.tsx'

const back: Back = ['#/backends', 'Backends']

const ownOnlyText = 'Sweeps list only Leasehold\'s own resources, so "clean" says nothing about those of other tools.'

const sweepsOf = ({ project, name }: Pick<BackendView, 'project' | 'name'>, limit: number): string =>
  withQuery('/sweeps', { project, backend: name, limit })

const covered = ({ cells }: SweepView): string => `${cells.filter(({ state }) => state === 'complete').length} of ${cells.length} complete`

const LastSweep = ({ backend }: { backend: BackendView }): JSX.Element => {
  const { data, error } = useData<{ sweeps: SweepView[] }>(sweepsOf(backend, 1))
  const sweep = data?.sweeps[0]
  if (!sweep) return <span class="muted">{error ? 'could not be read' : data ? 'none yet' : '…'}</span>
  return (
    <>
      <Status of={sweep.status} /> <Time at={sweep.endedAt} />
      <small class="muted">
        {sweep.mode} mode, {covered(sweep)}
        {Boolean(sweep.untracked?.count) && `, ${sweep.untracked?.count} untracked`}
      </small>
    </>
  )
}

export const Backends = (): JSX.Element => (
  <Page title="Backends" lead={`A backend is an account of a provider. ${ownOnlyText}`} actions={<ProjectChoice />}>
    <BlocksOf />
    <section class="card">
      <Load from={useList<{ backends: BackendView[] }>('/backends')}>
        {({ backends }) => (
          <Table
            rows={backends}
            columns={{
              Backend: ({ project, name, isDefault }) => (
                <>
                  <a href={link('backends', project, name)}>{name}</a> {isDefault && <Badge text="default" />}
                </>
              ),
              State: StatusCell,
              Project: ({ project }) => project,
              Provider: ({ provider }) => provider,
              Account: ({ scope }) => scope && <code>{scope}</code>,
              'Last sweep': (backend) => <LastSweep backend={backend} />,
            }}
            empty={
              <Empty command="leasehold backend add boxes --provider docker">There are no backends, so no lease can be created.</Empty>
            }
          />
        )}
      </Load>
    </section>
  </Page>
)

const Coverage = ({ sweep: { cells } }: { sweep: SweepView }): JSX.Element => {
  const columns: Columns<string> = { Location: (location) => location }
  for (const { kind } of cells)
    columns[kind] = (location) => {
      const cell = cells.find((one) => one.location === location && one.kind === kind)
      return (
        cell && (
          <>
            <Badge text={cell.state} />
            <small class="muted">{cell.why ?? `${cell.resources.toLocaleString('en')} listed`}</small>
          </>
        )
      )
    }
  return (
    <Card title="Coverage by location and kind">
      <Table
        rows={[...new Set(cells.map(({ location }) => location))]}
        columns={columns}
        empty={<Empty>This sweep listed nothing.</Empty>}
      />
    </Card>
  )
}

const Untracked = ({ sweep: { untracked } }: { sweep: SweepView }): JSX.Element | null => {
  if (!untracked?.count && !untracked?.error) return null
  const { count, resources, error } = untracked
  return (
    <Card
      title="Untracked resources, which are never deleted"
      aside={count > resources.length && `The first ${resources.length} of ${count}`}
    >
      {error && <Notice tone="warn">This list may be incomplete: {error}</Notice>}
      <Table
        rows={resources}
        columns={{
          Resource: ({ name, target }) => (
            <>
              {name}
              <small class="muted mono">{target}</small>
            </>
          ),
          Owner: ({ owner }) => owner,
          Why: (one) => sentence(untrackedReason(one)),
          Expired: ({ expiredAt }) => <Time at={expiredAt} />,
        }}
        empty={<></>}
      />
    </Card>
  )
}

const verdictText = (code: string): string => verdictReasons[code as VerdictReason]?.text ?? sentence(code)

const Found = ({ sweep: { found = [] } }: { sweep: SweepView }): JSX.Element | null =>
  found.length === 0 ? null : (
    <Card title="What it found">
      <Table
        rows={found}
        columns={{
          Resource: ({ name, target }) => (
            <>
              <a href={link('resources', target)}>{name}</a>
              <small class="muted mono">{target}</small>
            </>
          ),
          Verdict: ({ reason }) => verdictText(reason),
          'Deletion, as of now': ({ forecast }) => <Deletion forecast={forecast} />,
        }}
      />
    </Card>
  )

const sweepColumns: Columns<SweepView> = {
  Sweep: ({ id, endedAt }) =>
    id && (
      <a href={link('sweeps', id)}>
        <Time at={endedAt} />
      </a>
    ),
  Outcome: StatusCell,
  Mode: ({ mode }) => mode,
  Coverage: covered,
  Resources: ({ counts }) => counts.listed.toLocaleString('en'),
}

export const Backend = ({ project, name }: { project: string; name: string }): JSX.Element => {
  const sweeps = useData<{ sweeps: SweepView[] }>(sweepsOf({ project, name }, 10))
  const latest = sweeps.data?.sweeps[0]
  const command = `leasehold sweep --backend ${quoted(name)} --project ${quoted(project)}`
  return (
    <LoadPage back={back} from={useData<{ backends: BackendView[] }>(withQuery('/backends', { project }))}>
      {({ backends }) => {
        const backend = backends.find((one) => one.name === name)
        if (!backend) return <NotFound what="backend" />
        return (
          <Page
            title={name}
            badge={backend.status}
            back={back}
            actions={
              <>
                <SweepNow backend={backend} />
                {backend.scope && <Freeze scope={backend.scope} name={name} />}
              </>
            }
          >
            <BlocksOf place={{ project, backend: name, scope: backend.scope }} />
            <Card title="Details">
              <Fields of={{ Provider: backend.provider, Project: project, Account: backend.scope && <code>{backend.scope}</code> }} />
              <Json title="Settings" value={backend.config} />
            </Card>
            {latest && <Coverage sweep={latest} />}
            {latest && <Untracked sweep={latest} />}
            <Card title="Recent sweeps" aside={<small class="muted">{ownOnlyText}</small>}>
              <Load from={sweeps}>
                {(data) => (
                  <Table rows={data.sweeps} columns={sweepColumns} empty={<Empty command={command}>No sweep has run yet.</Empty>} />
                )}
              </Load>
            </Card>
          </Page>
        )
      }}
    </LoadPage>
  )
}

export const Sweep = ({ id }: { id: string }): JSX.Element => (
  <LoadPage back={back} from={useData<{ sweep: SweepView }>(at`/sweeps/${id}`)}>
    {({ sweep }) => (
      <Page
        title={`Sweep of ${sweep.backend}`}
        badge={sweep.status}
        lead={sweep.status?.code === 'clean' && ownOnlyText}
        back={[link('backends', sweep.project, sweep.backend), sweep.backend]}
      >
        {sweep.error && <Notice tone="warn">{sentence(sweep.error)}</Notice>}
        {sweep.why.length > 0 && <Notice tone="busy">When the sweep ended: {readable(sweep.why.join('; '))}.</Notice>}
        <BlocksOf place={sweep} />
        <Found sweep={sweep} />
        <Coverage sweep={sweep} />
        <Card title="Result">
          <Fields
            of={{
              Ended: <Time at={sweep.endedAt} />,
              Mode: sweep.mode,
              'Sanity check': sweep.guard === 'none' ? 'not run, because the listing is incomplete' : sweep.guard,
              'Resources listed': sweep.counts.listed,
              'Machines seen':
                sweep.guard !== 'none' && `${sweep.counts.seen} of ${sweep.counts.expected} expected in the complete listings`,
              Plan: sweep.savedPlanID && <a href={link('plans', sweep.savedPlanID)}>{shortPlanId(sweep.savedPlanID)}</a>,
            }}
          />
          <Table
            rows={Object.entries(sweep.verdicts)}
            columns={{ Groups: ([, groups]) => groups, Verdict: ([code]) => verdictText(code) }}
            empty={<></>}
          />
        </Card>
        <Untracked sweep={sweep} />
      </Page>
    )}
  </LoadPage>
)
