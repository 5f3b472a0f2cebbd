/** One month's machine hours and cost, by owner and by day. */
import type { JSX } from 'preact'
import { byCost, monthStart, sumByCurrency, toMicros } from '../../../src/model/cost.ts'
import type { CapView, Money, StatusView, UsageRow, UsageView } from '../../../src/model/wire/index.ts'
import { serverNow, useData, withQuery } from '../api.ts'
import { money, ownerText, sumsText } from '../cost.tsx'
import { Choice, ProjectChoice } from '../filters.tsx'
import { changedQuery, route } from '../route.ts'
import { Card, Empty, Load, Page, Table } from '../ui.tsx'

interface Sum {
  id: string
  hours: number
  unpriced: number
  cost: Money[]
}

const sumBy = (rows: readonly UsageRow[], keyOf: (row: UsageRow) => string): Sum[] =>
  [...Map.groupBy(rows, keyOf)].map(([id, some]) => ({
    id,
    hours: some.reduce((sum, { hours }) => sum + hours, 0),
    unpriced: some.reduce((sum, { unpricedHours }) => sum + unpricedHours, 0),
    cost: sumByCurrency(some.flatMap(({ cost }) => cost.map(({ currency, amount }) => ({ currency, micros: toMicros(amount) })))),
  }))

const hoursText = (hours: number): string => hours.toLocaleString('en', { minimumFractionDigits: 1, maximumFractionDigits: 1 })
const dateText = (date: string | number, options: Intl.DateTimeFormatOptions): string =>
  new Date(date).toLocaleDateString('en', { ...options, timeZone: 'UTC' })

const Sums = ({ title, rows, name }: { title: string; rows: Sum[]; name: (id: string) => JSX.Element | string }): JSX.Element => {
  const sums = rows.flatMap(({ cost }) => cost)
  // A bar compares a sum only with those in its own currency.
  const share = ({ currency, amount }: Money): number =>
    amount / (Math.max(...sums.filter((sum) => sum.currency === currency).map((sum) => sum.amount)) || 1)
  return (
    <Table
      rows={rows}
      columns={{
        [title]: ({ id }) => name(id),
        Hours: ({ hours, unpriced }) => (
          <>
            {hoursText(hours)}
            {unpriced >= 0.05 && <small class="muted">{hoursText(unpriced)} without a price</small>}
          </>
        ),
        Cost: ({ cost }) => (
          <label class="inline">
            <progress max={1} value={Math.max(0, ...cost.map(share))} />
            {sumsText(cost) || 'unknown'}
          </label>
        ),
      }}
      sorts={{ [title]: ({ id }) => id, Hours: ({ hours }) => hours }}
      costOf={({ cost }) => cost}
      empty={<Empty>No machine ran in this month.</Empty>}
    />
  )
}

const Caps = ({ caps }: { caps: CapView[] }): JSX.Element => (
  <Card title="Monthly caps">
    <Table
      rows={caps}
      columns={{
        Project: ({ project }) => project,
        'Spent this month': ({ spent, amount, currency }) => (
          <label class="inline">
            <progress max={amount || 1} value={amount ? spent : 1} />
            {money(spent, currency)} of {money(amount, currency)}
          </label>
        ),
      }}
    />
  </Card>
)

const monthOf = (ms: number): string => new Date(ms).toISOString().slice(0, 7)

export const Usage = (): JSX.Element => {
  const { month, owner, project } = route.use().query
  const months = Array.from({ length: 12 }, (_, back) => monthStart(serverNow(), -back))
  const start = months.find((ms) => monthOf(ms) === month)
  const period = start === undefined ? {} : { from: month, to: monthOf(monthStart(start, 1)) }
  // The query reads every machine of the month, which is too much to repeat after each event.
  const loaded = useData<{ usage: UsageView }>(withQuery('/usage', { ...period, project, per: 'day' }), 'slow')
  const caps = useData<{ status: StatusView }>('/status').data?.status.caps ?? []
  const options = Object.fromEntries(
    months.map((ms, back) => [back === 0 ? '' : monthOf(ms), dateText(ms, { month: 'long', year: 'numeric' })]),
  )
  const [all] = sumBy(loaded.data?.usage.rows ?? [], () => '')
  const apart = all && all.cost.length > 1 ? ' Currencies are not converted, so each is ranked apart.' : ''
  const lead =
    all &&
    `${sumsText(all.cost) || 'No price'} for ${hoursText(all.hours)} machine hours. Days are in UTC, and the figures are not a bill.${apart}`
  return (
    <Page
      title="Usage"
      lead={lead}
      actions={
        <>
          <ProjectChoice />
          <Choice name="month" label="Month" options={options} />
        </>
      }
    >
      <Load from={loaded}>
        {({ usage: { rows } }) => (
          <div class="pair">
            <Card title="By owner">
              <Sums
                title="Owner"
                rows={byCost(sumBy(rows, ownerText), ({ cost }) => cost)}
                name={(id) => <a href={changedQuery({ owner: id })}>{id}</a>}
              />
            </Card>
            <Card title={owner ? `By day: ${owner}` : 'By day'} aside={owner && <a href={changedQuery({ owner: null })}>All owners</a>}>
              <Sums
                title="Day"
                rows={sumBy(
                  rows.filter((row) => !owner || ownerText(row) === owner),
                  ({ day = '' }) => day,
                ).toSorted((a, b) => b.id.localeCompare(a.id))}
                name={(id) => dateText(id, { weekday: 'short', month: 'short', day: 'numeric' })}
              />
            </Card>
          </div>
        )}
      </Load>
      {caps.length > 0 && <Caps caps={caps} />}
    </Page>
  )
}
