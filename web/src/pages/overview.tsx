/** What runs and what it costs, what will be deleted and why, and what needs review. */
import type { JSX } from 'preact'
import type { Costs, ActivityView, FindingView, StatusView } from '../../../src/model/wire/index.ts'
import { useData } from '../api.ts'
import { Chart } from '../chart.tsx'
import { totalText, unknownText } from '../cost.tsx'
import { count, duration, sentence, withoutCommands } from '../format.ts'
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
  const { data, error } = useData<{ costs: Costs }>('/costs')
  const { leases, orphans } = data?.costs ?? {}
  const { active = 0, provisioning = 0 } = status.counts.leases
  const { findings, oldestAgeSeconds } = status.review
  const found = (status.findingsByCode['orphan'] ?? 0) + (status.findingsByCode['protected'] ?? 0)
  const missing = error ? 'cost could not be read' : 'loading'
  const wasted = orphans?.perHour.length ? `${totalText(orphans)} an hour` : null
  const waste = orphans && ([wasted, unknownText(orphans, 'orphan')].filter(Boolean).join(', ') || 'none found')
  return (
    <div class="tiles">
      <Tile name="Live leases" value={active + provisioning} note={`${provisioning} starting`} href="#/leases" />
      <Tile
        name="Cost per hour"
        value={leases ? totalText(leases) : '–'}
        note={leases ? unknownText(leases, 'lease') || 'of live leases' : missing}
        href="#/leases"
      />
      <Tile name="Orphans" value={found} note={waste ?? missing} href="#/review" alert={found > 0} />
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
  const orphans = useData<{ findings: FindingView[] }>('/findings?state=open&code=orphan&limit=5')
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
            <Tiles status={now} />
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
                  Message: ({ message }) => sentence(withoutCommands(message)),
                  Since: ({ since }) => <Time at={since} />,
                }}
                empty={<Empty>Nothing needs review.</Empty>}
              />
            </Card>
            <Card
              title={now.sweeps.some(({ mode }) => mode === 'delete') ? 'To be deleted' : 'Orphans'}
              aside={<a href="#/review">All orphans and removals</a>}
            >
              <Load from={orphans}>{({ findings }) => <Orphans findings={findings} status={now} />}</Load>
            </Card>
          </>
        )}
      </Load>
      <Load from={activity}>{(data) => <Charts {...data} />}</Load>
    </Page>
  )
}
