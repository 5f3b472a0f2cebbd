import type { JSX } from 'preact'
import { subjectOf } from '../../../src/model/notify/subject.ts'
import type { EventView } from '../../../src/model/wire/index.ts'
import { online, useData, withQuery } from '../api.ts'
import { Choice, ProjectChoice, Search } from '../filters.tsx'
import { sentence, words } from '../format.ts'
import { changedQuery, link, linkOfTarget, route } from '../route.ts'
import { Badge, Card, Empty, Fields, Json, Load, NotFound, Page, Table, Time, type Columns } from '../ui.tsx'

const pageSize = 50

const Targets = ({ targets }: Pick<EventView, 'targets'>): JSX.Element => (
  <span class="tags">
    {targets.map((target) => {
      const [address, text] = [
        linkOfTarget(target),
        target.name.length > 30 && target.name === target.id && target.type !== 'resource' ? target.type : `${target.type} ${target.name}`,
      ]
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
  Event: ({ message }) => sentence(message),
  About: (event) => <Targets targets={event.targets.filter((target) => target === subjectOf(event))} />,
  By: ({ actor }) => actor,
}

const subjects = {
  '': 'All subjects',
  'lease.*,attempt.*,retain.*': 'Leases',
  'removal.*,terminate.*,plan.*': 'Deletions',
  'finding.*': 'Findings',
  'hold.*,freeze.*': 'Holds and freezes',
  'fleet.*,host.*': 'Fleets and hosts',
  'application*': 'Applications',
  'project.*,backend.*,token.*,installation.*,notification.*,sweep.*,clock.*': 'Administration',
}
const levels = { '': 'All levels', error: 'Errors', warning: 'Warnings', info: 'Information' }

export const Events = (): JSX.Element => {
  const { target, code, level, before, project } = route.use().query
  const loaded = useData<{ events: EventView[] }>(
    withQuery('/events', { target, code, level, project, before: before ?? 'newest', limit: pageSize }),
  )
  const oldest = loaded.data?.events.at(-pageSize)
  const isLive = online.use() && before === undefined
  return (
    <Page title="Events" lead={`${target ? `About ${target}. ` : ''}${isLive ? 'New events appear as they happen.' : ''}`}>
      <section class="card">
        <header class="filters">
          <Search name="target" label="Filter events by name or id" hint="Exact name or id" />
          <Choice name="code" label="Subject" options={subjects} />
          <Choice name="level" label="Level" options={levels} />
          <ProjectChoice />
        </header>
        <Load from={loaded}>
          {({ events }) => (
            <Table
              rows={events.toReversed()}
              columns={columns}
              empty={
                target || code || level || project ? (
                  <Empty>No event matches.</Empty>
                ) : (
                  <Empty command="leasehold run -- true">Nothing has happened yet.</Empty>
                )
              }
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
        <Page title={sentence(words(event.code))} badge={event.level} back={['#/events', 'Events']} lead={sentence(event.message)}>
          <Card title="Details">
            <Fields
              of={{ When: new Date(event.at).toLocaleString(), By: event.actor, Project: event.project, About: <Targets {...event} /> }}
            />
            <Json title="Payload" value={{ code: event.code, ...event.payload }} />
          </Card>
        </Page>
      ) : (
        <NotFound what="event" />
      )
    }
  </Load>
)
