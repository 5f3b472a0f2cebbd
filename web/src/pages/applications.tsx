/** Swarm applications: sync state, health and the diff against git. */
import type { JSX } from 'preact'
import { useEffect } from 'preact/hooks'
import { faultLine } from '../../../src/lib/yaml/fault.ts'
import type { ApplicationView, DiffView } from '../../../src/model/wire/swarm.ts'
import { at, refresh, useData } from '../api.ts'
import { Apply, Changes } from '../applications/apply.tsx'
import { Commits, Pruning, ReleaseHold, Services } from '../applications/cards.tsx'
import { readable, sentence } from '../format.ts'
import { link } from '../route.ts'
import { Badge, Card, Empty, Fields, Load, LoadPage, Notice, Page, Table, Time, type Back, type Columns } from '../ui.tsx'

const back: Back = ['#/applications', 'Swarm applications']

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

/** An apply runs after its dialog has closed, so the page reports its progress and its failure. */
const ApplyNotice = ({ request, ended, sync, drift }: ApplicationView): JSX.Element | null => {
  useEffect(() => {
    if (!request) return undefined
    const timer = setInterval(refresh, 2000)
    return () => clearInterval(timer)
  }, [request?.id])
  if (request) return <Notice tone="busy">{request.by} requested an apply, which has not finished.</Notice>
  const isDone = sync === 'synced' && drift !== 'detected'
  if (!ended || isDone || ended.outcome === 'applied' || ended.outcome === 'unchanged') return null
  return (
    <Notice tone="bad">
      <span>
        <strong>{ended.outcome === 'failed' ? 'The last apply failed' : 'Nothing was applied'}</strong> <Time at={ended.endedAt} />, for the
        request of {ended.by}: {readable(ended.text)}
      </span>
    </Notice>
  )
}

export const Application = ({ name }: { name: string }): JSX.Element => {
  const diff = useData<{ diff: DiffView }>(at`/prune/applications/${name}/diff`)
  // An apply deletes nothing, so it cannot repair a drift that consists of undeclared objects.
  const entries = diff.data?.diff.releases?.flatMap((release) => release.entries).filter(({ action }) => action !== 'unchanged') ?? []
  const isOnlyUndeclared = entries.length > 0 && entries.every(({ action }) => action === 'delete')
  return (
    <LoadPage back={back} from={useData<{ application: ApplicationView }>(at`/prune/applications/${name}`)}>
      {({
        application,
        application: { request, ended, drift, source, commit, error, policy, releases, swarm, sync, health, syncedAt },
      }) => (
        <Page
          title={name}
          badge={sync}
          back={back}
          actions={!request && (sync !== 'synced' || (drift === 'detected' && !isOnlyUndeclared)) && <Apply name={name} />}
        >
          <ApplyNotice {...application} />
          {error && (
            <Notice tone="warn">
              <div>
                {sentence(error)}
                {application.faults.map((fault) => (
                  <p class="mono">{faultLine(fault)}</p>
                ))}
              </div>
            </Notice>
          )}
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
          <Services {...application} />
          <Pruning of={application} />
          <Card title="Releases">
            <Table
              rows={releases}
              columns={{
                Release: ({ release }) => release,
                ...stateColumns,
                Revision: ({ revision }) => revision,
                Note: ({ healthReason }) => healthReason,
                Hold: ({ release }) => application.clusterId && <ReleaseHold target={`swarm/${application.clusterId}/${release}`} />,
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
    </LoadPage>
  )
}
