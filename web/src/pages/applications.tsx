/** Swarm applications: sync state, health and the diff against git. */
import type { JSX } from 'preact'
import type { ApplicationView, DiffView } from '../../../src/model/wire/swarm.ts'
import { at, useData } from '../api.ts'
import { Apply, Changes } from '../applications/apply.tsx'
import { Commits, Pruning, Services } from '../applications/cards.tsx'
import { sentence } from '../format.ts'
import { link } from '../route.ts'
import { Badge, Card, Empty, Fields, Load, Notice, Page, Table, Time, type Columns } from '../ui.tsx'

const stateColumns: Columns<Pick<ApplicationView, 'sync' | 'health' | 'drift'>> = {
  Sync: ({ sync }) => <Badge text={sync} />,
  Health: ({ health }) => <Badge text={health} />,
  Drift: ({ drift }) => <Badge text={drift} />,
}

export const Applications = (): JSX.Element => {
  const loaded = useData<{ applications: ApplicationView[] }>('/prune/applications')
  const empty = (
    <Empty command="leasehold serve --appset-file applications.yaml">
      No applications are declared. With an app set, Leasehold syncs Docker Swarm stacks from git and prunes those that git no longer
      declares.
    </Empty>
  )
  const columns: Columns<ApplicationView> = {
    Application: ({ name }) => <a href={link('applications', name)}>{name}</a>,
    ...stateColumns,
    Swarm: ({ swarm }) => swarm || 'default',
    Commit: ({ commit }) => commit && <code>{commit.slice(0, 8)}</code>,
    Synced: ({ syncedAt }) => <Time at={syncedAt} />,
  }
  return (
    <Page title="Swarm applications">
      <section class="card">
        {loaded.error?.code === 'applications_disabled' ? (
          empty
        ) : (
          <Load from={loaded}>{({ applications }) => <Table rows={applications} columns={columns} empty={empty} />}</Load>
        )}
      </section>
      {loaded.data && <Pruning />}
    </Page>
  )
}

export const Application = ({ name }: { name: string }): JSX.Element => {
  const diff = useData<{ diff: DiffView }>(at`/prune/applications/${name}/diff`)
  return (
    <Load from={useData<{ application: ApplicationView }>(at`/prune/applications/${name}`)}>
      {({
        application,
        application: { rollout, request, ended, drift, source, commit, error, policy, releases, swarm, sync, health, syncedAt },
      }) => (
        <Page
          title={name}
          badge={sync}
          back={['#/applications', 'Swarm applications']}
          actions={!request && (sync !== 'synced' || drift === 'detected') && <Apply name={name} />}
        >
          {request && <Notice tone="busy">{request.by} requested an apply, which has not finished.</Notice>}
          {error && <Notice tone="warn">{sentence(error)}</Notice>}
          <Card title="Details">
            <Fields
              of={{
                Health: <Badge text={health} />,
                Swarm: swarm || 'default',
                Source: `${source.repoURL} at ${source.revision}`,
                Commit: commit && <code>{commit}</code>,
                Synced: <Time at={syncedAt} />,
                Sync: policy.automated ? 'automatic' : 'manual',
                'Last apply': ended && (
                  <>
                    {sentence(`${ended.outcome}: ${ended.text}`)} (<Time at={ended.endedAt} />, by {ended.by})
                  </>
                ),
              }}
            />
          </Card>
          <Services {...rollout} />
          <Pruning of={application} />
          <Card title="Releases">
            <Table
              rows={releases}
              columns={{
                Release: ({ release }) => release,
                ...stateColumns,
                Revision: ({ revision }) => revision,
                Note: ({ healthReason }) => healthReason,
              }}
              empty={<Empty>No release has been planned yet.</Empty>}
            />
          </Card>
          <Card title="Diff against git">
            <Load from={diff}>{(data) => <Changes {...data} />}</Load>
          </Card>
          <Commits key={releases.map(({ revision }) => revision).join()} name={name} />
        </Page>
      )}
    </Load>
  )
}
