import type { JSX } from 'preact'
import type { Costs, FleetBoxView, FleetView } from '../../../src/model/wire/index.ts'
import { useData, withQuery } from '../api.ts'
import { totalText } from '../cost.tsx'
import { FleetActions } from '../daily-actions.tsx'
import { ProjectChoice, useList } from '../filters.tsx'
import { duration, quoted, sentence } from '../format.ts'
import { link, linkOfTarget } from '../route.ts'
import { Badge, Card, Command, Empty, Fields, Load, LoadPage, NotFound, Notice, Page, Table, Tags, Time, type Back } from '../ui.tsx'

const back: Back = ['#/fleets', 'Fleets']

const Ready = ({ fleet: { ready, size } }: { fleet: FleetView }): JSX.Element => (
  <label class="inline">
    <progress max={Math.max(1, size)} value={ready} />
    {ready} of {size}
  </label>
)

/** Of the machines that have no lease. */
const IdleCost = ({ fleet: { project, name } }: { fleet: FleetView }): JSX.Element => {
  const { data, error } = useData<{ costs: Costs }>('/costs')
  const total = data?.costs.running.byOwner.find((one) => one.project === project && one.owner === `fleet:${name}`)
  return total?.perHour.length ? <>{totalText(total)}/h</> : <span class="muted">{total || error ? 'unknown' : '–'}</span>
}

const Boxes = ({ project, name }: { project: string; name: string }): JSX.Element => (
  <Card title="Boxes">
    <Load from={useData<{ boxes: FleetBoxView[] }>(withQuery(`/fleets/${encodeURIComponent(name)}/boxes`, { project }))}>
      {({ boxes }) => (
        <Table
          rows={boxes}
          columns={{
            Box: (box) => (
              <>
                <a href={linkOfTarget({ type: 'instance', id: box.instanceID }) ?? undefined}>{box.name}</a>
                <small class="muted mono">{box.cloudID}</small>
              </>
            ),
            State: ({ state, setAsideWhy }) => (
              <>
                <Badge text={state} />
                {setAsideWhy && <small class="muted">{sentence(setAsideWhy)}</small>}
              </>
            ),
            Created: ({ createdAt }) => <Time at={createdAt} />,
          }}
          empty={<Empty>The fleet has no boxes.</Empty>}
        />
      )}
    </Load>
  </Card>
)

export const Fleets = (): JSX.Element => (
  <Page title="Fleets" lead="A fleet is a warm pool of boxes, so that a lease starts at once." actions={<ProjectChoice />}>
    <section class="card">
      <Load from={useList<{ fleets: FleetView[] }>('/fleets')}>
        {({ fleets }) => (
          <Table
            rows={fleets}
            columns={{
              Fleet: ({ project, name }) => <a href={link('fleets', project, name)}>{name}</a>,
              State: ({ state, createError }) => (
                <>
                  <Badge text={state} />
                  {createError && <small class="muted">Last error: {createError}</small>}
                </>
              ),
              Project: ({ project }) => project,
              Backend: ({ backend }) => backend,
              Ready: (fleet) => <Ready fleet={fleet} />,
              Starting: ({ coming }) => coming,
              Leased: ({ taken }) => taken,
              'Idle cost': (fleet) => <IdleCost fleet={fleet} />,
            }}
            empty={<Empty command="leasehold fleet create ci --size 2">There are no fleets.</Empty>}
          />
        )}
      </Load>
    </section>
  </Page>
)

export const Fleet = ({ project, name }: { project: string; name: string }): JSX.Element => (
  <LoadPage back={back} from={useData<{ fleets: FleetView[] }>(withQuery('/fleets', { project }))}>
    {({ fleets }) => {
      const fleet = fleets.find((one) => one.name === name)
      if (!fleet) return <NotFound what="fleet" />
      const setAside =
        fleet.setAsideWhy && `${fleet.setAside === 1 ? '1 box is' : `${fleet.setAside} boxes are`} set aside: ${fleet.setAsideWhy}`
      return (
        <Page title={name} badge={fleet.state} back={back} actions={<FleetActions fleet={fleet} />}>
          {[fleet.createError && `last error: ${fleet.createError}`, fleet.heldWhy, setAside].map(
            (text) => text && <Notice tone="warn">{sentence(text)}</Notice>,
          )}
          <Card title="Details">
            <Fields
              of={{
                Ready: <Ready fleet={fleet} />,
                Starting: fleet.coming,
                Leased: fleet.taken,
                'Idle cost': <IdleCost fleet={fleet} />,
                'Being deleted': fleet.ending,
                'To be replaced': fleet.outdated,
                ...(fleet.retryAt && { 'Next retry': <Time at={fleet.retryAt} /> }),
                Backend: <a href={link('backends', project, fleet.backend)}>{fleet.backend}</a>,
                'Longest lease': duration(fleet.ttlSeconds),
                Machine: <Tags of={fleet.machine} />,
                Labels: <Tags of={fleet.labels} />,
                Command: <Command line={`leasehold run --fleet ${quoted(name)} --project ${quoted(project)} -- make test`} />,
              }}
            />
          </Card>
          <Boxes project={project} name={name} />
        </Page>
      )
    }}
  </LoadPage>
)
