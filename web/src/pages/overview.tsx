/** What runs and what it costs, what will be deleted and why, and what needs review. */
import type { JSX } from 'preact'
import { capThreshold, machineKinds } from '../../../src/model/cost.ts'
import type { ActivityView, CostTotal, FindingView, StatusView } from '../../../src/model/wire/index.ts'
import { useData, withQuery, type Query } from '../api.ts'
import { Chart } from '../chart.tsx'
import { largest, money, ownerText, totalText, unknownText } from '../cost.tsx'
import { count, duration, sentence } from '../format.ts'
import { link } from '../route.ts'
import { Badge, Card, Empty, Load, Notice, Page, Table, Time } from '../ui.tsx'
import { Orphans } from './review.tsx'

const Tile = (props: { name: string; value: string | number; note: string; href: string; alert?: boolean }): JSX.Element => (
  <a class={`card tile ${props.alert ? 'alert' : ''}`} href={props.href}>
    <span>{props.name}</span>
    <strong>{props.value.toLocaleString('en')}</strong>
    <small class="muted">{props.note}</small>
  </a>
)

const Tiles = ({ status }: { status: StatusView }): JSX.Element => {
  const { running } = status
  const { active = 0, provisioning = 0 } = status.counts.leases
  const { findings, oldestAgeSeconds } = status.review
  const found = (status.findingsByCode['orphan'] ?? 0) + (status.findingsByCode['protected'] ?? 0)
  const orphaned = running.byKind.find(({ kind }) => kind === 'orphan')
  const waste = orphaned?.perHour.length ? `${totalText(orphaned)} an hour` : found > 0 ? 'cost unknown' : 'none found'
  return (
    <div class="tiles">
      <Tile name="Running machines" value={running.count} note="of every kind" href="#/machines" />
      <Tile
        name="Cost per hour"
        value={totalText(running)}
        note={unknownText(running, 'machine') || 'of all running machines'}
        href="#/machines"
      />
      <Tile name="Live leases" value={active + provisioning} note={`${provisioning} starting`} href="#/leases" />
      <Tile name="Orphans" value={found} note={waste} href="#/review" alert={found > 0} />
      <Tile
        name="Needs review"
        value={findings}
        note={findings > 0 ? `oldest for ${duration(oldestAgeSeconds)}` : 'no open items'}
        href="#/review"
        alert={findings > 0}
      />
    </div>
  )
}

const Totals = ({ title, rows }: { title: string; rows: (CostTotal & { name: string; query: Query })[] }): JSX.Element => (
  <Table
    rows={rows}
    columns={{
      [title]: ({ name, query }) => <a href={withQuery('#/machines', query)}>{name}</a>,
      Machines: ({ count: machines }) => machines.toLocaleString('en'),
      Cost: (total) => (total.perHour.length > 0 ? `${totalText(total)}/h` : 'unknown'),
    }}
    sorts={{ [title]: ({ name }) => name, Machines: (total) => total.count, Cost: ({ perHour }) => largest(perHour) }}
  />
)

const Running = ({ running: { byKind, byOwner } }: StatusView): JSX.Element => (
  <div class="pair">
    <Card title="Running, by kind">
      <Totals title="Kind" rows={byKind.map((one) => ({ ...one, name: sentence(machineKinds[one.kind]), query: { kind: one.kind } }))} />
    </Card>
    <Card title={byOwner.length > 7 ? 'The most expensive owners' : 'Running, by owner'} aside={<a href="#/usage">Usage</a>}>
      <Totals
        title="Owner"
        rows={byOwner.slice(0, 7).map((one) => ({ ...one, name: ownerText(one), query: { owner: one.owner, project: one.project } }))}
      />
    </Card>
  </div>
)

const Alerts = ({ caps, notificationTroubles, applicationTroubles }: StatusView): JSX.Element => (
  <>
    {caps
      .filter((cap) => capThreshold(cap) > 0)
      .map(({ project, spent, amount, currency }) => (
        <Notice tone="warn">
          Project {project} has spent {money(spent, currency)} of its monthly cap of {money(amount, currency)}.
          {spent >= amount && ' New leases are refused.'}
        </Notice>
      ))}
    {applicationTroubles.map(({ application, message }) => (
      <Notice tone="warn">
        Application <a href={link('applications', application)}>{application}</a> is failing: {message}
      </Notice>
    ))}
    {notificationTroubles.map(({ target, message }) => (
      <Notice tone="warn">{sentence(`notifications to ${target}: ${message}`)}</Notice>
    ))}
  </>
)

const Charts = ({ activity }: { activity: ActivityView[] }): JSX.Element => {
  const hours = activity.map(({ from }) => from)
  const series = (name: string, key: Exclude<keyof ActivityView, 'from'>) => ({ name, values: activity.map((hour) => hour[key]) })
  return (
    <div class="pair">
      <Card title="Leases in the last 24 hours">
        <Chart hours={hours} series={[series('Created', 'leasesCreated'), series('Machines deleted', 'deletions')]} format={String} />
      </Card>
      <Card title="Time to verified deletion">
        <Chart
          hours={hours}
          series={[series('Mean', 'meanDeletionSeconds'), series('Longest', 'longestDeletionSeconds')]}
          format={duration}
        />
      </Card>
    </div>
  )
}

export const Overview = (): JSX.Element => {
  const status = useData<{ status: StatusView }>('/status')
  const orphans = useData<{ findings: FindingView[] }>('/findings?state=open&code=orphan,protected&limit=5')
  const activity = useData<{ activity: ActivityView[] }>('/activity')
  return (
    <Page title="Overview">
      <Load from={status}>
        {({ status: now }) => (
          <>
            {now.freezes.length > 0 && (
              <Notice tone="warn">
                <span>
                  Deletions are frozen. See <a href="#/review">Review</a>.
                </span>
              </Notice>
            )}
            {now.expiryPaused && <Notice tone="warn">Expiry is paused: {now.expiryPaused}</Notice>}
            <Alerts {...now} />
            <Tiles status={now} />
            {now.running.count > 0 && <Running {...now} />}
            <Card title="Needs review" aside={<a href="#/review">Review {count(now.review.findings, 'finding')}</a>}>
              <Table
                rows={now.review.items}
                columns={{
                  Finding: ({ code, findingID }) => (
                    <a href={link('findings', findingID)}>
                      <Badge text={code} />
                    </a>
                  ),
                  Subject: ({ target }) => target,
                  Message: ({ code, message }) => (code === 'plan-waiting' ? 'A deletion plan needs approval.' : sentence(message)),
                  Since: ({ since }) => <Time at={since} />,
                }}
                empty={<Empty>Nothing needs review.</Empty>}
              />
            </Card>
            <Card title="Orphans" aside={<a href="#/review">All orphans and removals</a>}>
              <Load from={orphans}>{({ findings }) => <Orphans findings={findings} status={now} />}</Load>
            </Card>
          </>
        )}
      </Load>
      <Load from={activity}>{(data) => <Charts {...data} />}</Load>
    </Page>
  )
}
