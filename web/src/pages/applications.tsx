/** Swarm applications: sync state, health and the diff against git. */
import type { JSX } from 'preact'
import { at, useData } from '../api.ts'
import { quoted, sentence } from '../format.ts'
import { link } from '../route.ts'
import { Badge, Card, Command, Empty, Fields, Load, Notice, Page, Table, Time, type Columns } from '../ui.tsx'

interface States {
  sync: string
  health: string
  drift: string
}

interface ApplicationView extends States {
  name: string
  swarm: string
  source: { repoURL: string; revision: string }
  commit: string | null
  error: string | null
  syncedAt: string | null
  policy: { automated: boolean }
  releases: (States & { release: string; revision: number | null; healthReason: string | null })[]
}

interface Change {
  kind: string
  name: string
  action: string
  why: string | null
  changes: { field: string; from: string | null; to: string | null }[]
}

interface Diff {
  text: string
  releases: { release: string; entries: Change[] }[] | null
}

const stateColumns: Columns<States> = {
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
    </Page>
  )
}

const Changes = ({ diff }: { diff: Diff }): JSX.Element => {
  const rows = (diff.releases ?? []).flatMap(({ entries }) => entries).filter(({ action }) => action !== 'unchanged')
  const columns: Columns<Change> = {
    Object: ({ kind, name }) => `${kind} ${name}`,
    Action: ({ action }) => <Badge text={action} />,
    Changes: ({ changes, why }) => (
      <>
        {why}
        {changes.map(({ field, from, to }) => (
          <p class="diff">
            {field} {from !== null && <del>− {from}</del>} {to !== null && <ins>+ {to}</ins>}
          </p>
        ))}
      </>
    ),
  }
  return <Table rows={rows} columns={columns} empty={<pre>{diff.text}</pre>} />
}

export const Application = ({ name }: { name: string }): JSX.Element => {
  const diff = useData<{ diff: Diff }>(at`/prune/applications/${name}/diff`)
  return (
    <Load from={useData<{ application: ApplicationView }>(at`/prune/applications/${name}`)}>
      {({ application: { source, commit, error, policy, releases, swarm, sync, health, syncedAt } }) => (
        <Page title={name} badge={sync} back={['#/applications', 'Swarm applications']}>
          {error && <Notice tone="warn">{sentence(error)}</Notice>}
          <Card title="Details">
            <Fields
              of={{
                Health: <Badge text={health} />,
                Swarm: swarm || 'default',
                Source: `${source.repoURL} at ${source.revision}`,
                Commit: commit && <code>{commit}</code>,
                Synced: <Time at={syncedAt} />,
                Sync: policy.automated ? 'automatic' : <Command line={`leasehold swarm apply ${quoted(name)}`} />,
              }}
            />
          </Card>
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
        </Page>
      )}
    </Load>
  )
}
