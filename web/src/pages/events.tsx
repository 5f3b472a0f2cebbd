import type { JSX } from 'preact'
import type { EventView } from '../../../src/model/wire/index.ts'
import { online, useData, withQuery } from '../api.ts'
import { changedQuery, link, linkOfTarget, route } from '../route.ts'
import { Badge, Card, Empty, Fields, Json, Load, NotFound, Page, Table, Time, type Columns } from '../ui.tsx'

const pageSize = 50

const Targets = ({ targets }: Pick<EventView, 'targets'>): JSX.Element => (
  <span class="tags">
    {targets.map((target) => {
      const [address, text] = [linkOfTarget(target), target.name.length > 30 ? target.type : `${target.type} ${target.name}`]
      return address ? <a href={address}>{text}</a> : <span>{text}</span>
    })}
  </span>
)

const columns: Columns<EventView> = {
  When: ({ at, seq }) => (
    <a href={link('events', String(seq))}>
      <Time at={at} />
    </a>
  ),
  Level: ({ level }) => <Badge text={level} />,
  Event: ({ message, code }) => (
    <>
      {message}
      <small class="muted mono">{code}</small>
    </>
  ),
  About: ({ targets }) => <Targets targets={targets.slice(0, 1)} />,
  By: ({ actor }) => actor,
}

export const Events = (): JSX.Element => {
  const { target, before } = route.use().query
  const loaded = useData<{ events: EventView[] }>(withQuery('/events', { target, before: before ?? 'newest', limit: pageSize }))
  const oldest = loaded.data?.events.at(-pageSize)
  const isLive = online.use() && before === undefined
  return (
    <Page title="Events" lead={`${target ? `About ${target}. ` : ''}${isLive ? 'New events appear as they happen.' : ''}`}>
      <section class="card">
        <Load from={loaded}>
          {({ events }) => (
            <Table
              rows={events.toReversed()}
              columns={columns}
              empty={<Empty command="leasehold run -- true">Nothing has happened yet.</Empty>}
            />
          )}
        </Load>
        {(before ?? oldest) && (
          <footer>
            {before && <a href={changedQuery({ before: null })}>Newest</a>}
            {oldest && <a href={changedQuery({ before: oldest.seq })}>Older</a>}
          </footer>
        )}
      </section>
    </Page>
  )
}

export const Event = ({ seq }: { seq: number }): JSX.Element => (
  <Load from={useData<{ events: EventView[] }>(`/events?after=${seq - 1}&limit=1`)}>
    {({ events: [event] }) =>
      event?.seq === seq ? (
        <Page title={event.code} badge={event.level} back={['#/events', 'Events']} lead={event.message}>
          <Card title="Details">
            <Fields
              of={{ When: new Date(event.at).toLocaleString(), By: event.actor, Project: event.project, About: <Targets {...event} /> }}
            />
            <Json title="Payload" value={event.payload} />
          </Card>
        </Page>
      ) : (
        <NotFound what="event" />
      )
    }
  </Load>
)
