import type { JSX } from 'preact'
import { subjectOf } from '../../../src/model/notify/subject.ts'
import type { EventView } from '../../../src/model/wire/index.ts'
import { online, useData, withQuery } from '../api.ts'
import { Choice, ProjectChoice, Search } from '../filters.tsx'
import { eventText, sentence, words } from '../format.ts'
import { changedQuery, link, linkOfTarget, route } from '../route.ts'
import { Badge, Card, Empty, Fields, Json, Load, LoadPage, NotFound, Page, Table, Time, type Back, type Columns } from '../ui.tsx'

const pageSize = 50
const mostOfPlan = 5

type Target = EventView['targets'][number]

const targetText = ({ type, id, name }: Target): string => {
  if (type === 'scope') return id === '*' ? 'all accounts' : `account ${name}`
  if (type === 'resource') return `resource ${id.split('/').slice(2).join('/')}`
  return name.length > 30 && name === id ? type : `${type === 'instance' ? 'box' : type} ${name}`
}

const Targets = ({ targets }: Pick<EventView, 'targets'>): JSX.Element => (
  <span class="tags">
    {targets.map((target) => {
      const address = linkOfTarget(target)
      return address ? <a href={address}>{targetText(target)}</a> : <span>{targetText(target)}</span>
    })}
  </span>
)

/** An orphan's events also name the box that it was created for, which may be in use with another machine. */
const subjectsOf = (event: EventView): Target[] => {
  const ofType = (...types: string[]): Target[] => event.targets.filter(({ type }) => types.includes(type))
  // A group's first resource is its machine, which tells a lease's machines apart.
  const resources = ofType('resource', 'release').slice(0, ofType('plan').length > 0 ? mostOfPlan : 1)
  const named = [...ofType('lease'), ...resources]
  return named.length > 0 ? named : event.targets.filter((target) => target === subjectOf(event))
}

/** A search by cloud id finds all events of that machine's box, including those of its duplicates. */
const About = ({ event }: { event: EventView }): JSX.Element => {
  const { target: sought } = route.use().query
  const isSought = ({ id, name }: Target): boolean => id === sought || name === sought || id.endsWith(`/${sought}`)
  const isOther = Boolean(sought) && event.targets.some(({ type }) => type === 'resource') && !event.targets.some(isSought)
  return (
    <>
      <Targets targets={subjectsOf(event)} />
      {isOther && <small class="muted">another machine of the same box</small>}
    </>
  )
}

const back: Back = ['#/events', 'Events']

const columns: Columns<EventView> = {
  When: ({ at, seq }) => (
    <a href={link('events', String(seq))}>
      <Time at={at} />
    </a>
  ),
  Level: ({ level }) => <Badge text={level} />,
  Event: eventText,
  About: (event) => <About event={event} />,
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
    withQuery('/events', { target, code, level, project, before: before ?? 'newest', limit: pageSize + 1 }),
  )
  const oldest = loaded.data?.events[pageSize] && loaded.data.events.at(-pageSize)
  const isLive = online.use() && before === undefined
  return (
    <Page title="Events" lead={`${target ? `About ${target}. ` : ''}${isLive ? 'New events appear as they happen.' : ''}`}>
      <section class="card">
        <header class="filters">
          <Search name="target" label="Filter events by name or id" hint="Exact name, id or cloud id" />
          <Choice name="code" label="Subject" options={subjects} />
          <Choice name="level" label="Level" options={levels} />
          <ProjectChoice />
        </header>
        <Load from={loaded}>
          {({ events }) => (
            <Table
              rows={events.toReversed().slice(0, pageSize)}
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

export const Event = ({ seq }: { seq: number }): JSX.Element =>
  Number.isSafeInteger(seq) && seq > 0 ? <StoredEvent seq={seq} /> : <NotFound what="event" />

const StoredEvent = ({ seq }: { seq: number }): JSX.Element => (
  <LoadPage back={back} from={useData<{ events: EventView[] }>(`/events?after=${seq - 1}&limit=1`)}>
    {({ events: [event] }) =>
      event?.seq === seq ? (
        <Page title={sentence(words(event.code))} badge={event.level} back={back} lead={eventText(event)}>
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
  </LoadPage>
)
