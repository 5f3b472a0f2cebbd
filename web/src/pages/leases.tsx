import type { JSX } from 'preact'
import { useState } from 'preact/hooks'
import { sumByCurrency, toMicros } from '../../../src/model/cost.ts'
import type { LeaseView } from '../../../src/model/wire/index.ts'
import { Hourly, hourlySums, ownerText, sumsText } from '../cost.tsx'
import { StopMany } from '../daily-actions.tsx'
import { Choice, Mine, ProjectChoice, Search, useList } from '../filters.tsx'
import { Deletion } from '../forecast.tsx'
import { count } from '../format.ts'
import { changedQuery, link, route } from '../route.ts'
import { Empty, Load, Page, Status, Table, Time, type Columns } from '../ui.tsx'

const pageSize = 50

/** As in `leasehold list`, the default also shows the ended leases that still have a machine. */
const filters: Record<string, Record<string, string>> = {
  '': { withBox: 'true' },
  live: { state: 'provisioning,active' },
  ended: { state: 'released,expired,failed' },
}

const Ends = (lease: LeaseView): JSX.Element => {
  if (lease.forecast) return <Deletion forecast={lease.forecast} />
  if (lease.endedAt === null) return <span class="muted">no running machine</span>
  return <Time at={lease.endedAt} />
}

const isBilled = ({ endedAt, status }: LeaseView): boolean =>
  endedAt === null || ['retained', 'deleting', 'blocked', 'failing'].includes(status?.code ?? '')

export const canStop = ({ endedAt, status }: LeaseView): boolean => endedAt === null || status?.code === 'retained'

const columns: Columns<LeaseView> = {
  Lease: ({ id, slug }) => (
    <>
      <a href={link('leases', id)}>{slug}</a>
      <small class="muted mono">{id}</small>
    </>
  ),
  State: ({ status }) => <Status of={status} />,
  Owner: ownerText,
  Backend: ({ backend, location, machine }) => (
    <>
      {backend}
      <small class="muted">{[location, machine?.type].filter(Boolean).join(', ')}</small>
    </>
  ),
  Cost: (lease) => (isBilled(lease) ? <Hourly of={lease} /> : null),
  Created: ({ createdAt }) => <Time at={createdAt} />,
  Ends,
}

const sorts: Record<string, (lease: LeaseView) => string | number | undefined> = {
  Lease: ({ slug }) => slug,
  State: ({ status }) => status?.text,
  Owner: ownerText,
  Backend: ({ backend }) => backend,
  Created: ({ createdAt }) => createdAt,
  Ends: ({ endedAt, forecast }) => (forecast ? forecast.deletion?.at : endedAt) ?? undefined,
}

export const Leases = (): JSX.Element => {
  const { search, show = '', mine, before, project } = route.use().query
  const loaded = useList<{ leases: LeaseView[] }>('/leases', {
    search,
    ...filters[show],
    mine: mine && 'true',
    before,
    forecast: 'true',
    // One more row shows whether there is another page.
    limit: pageSize + 1,
  })
  const page = loaded.data?.leases.slice(0, pageSize) ?? []
  const last = loaded.data?.leases[pageSize] && page.at(-1)
  // An expired lease keeps the state `active` while its deletion is blocked.
  const leases = show === 'live' ? page.filter(({ status }) => status?.code === 'active' || status?.code === 'provisioning') : page
  const amounts = leases.filter(isBilled).flatMap(hourlySums)
  const cost = sumsText(sumByCurrency(amounts.map(({ currency, amount }) => ({ currency, micros: toMicros(amount) }))), 'hourly')
  const lead = loaded.data && `${count(leases.length, 'lease')}${(before ?? last) ? ' on this page' : ''}${cost && `, ${cost} an hour`}`
  const [checked, setChecked] = useState<readonly string[]>([])
  // Only leases that are shown can be stopped.
  const selected = leases.filter((lease) => checked.includes(lease.id) && canStop(lease))
  const uncheck = (ids: readonly string[]): void => setChecked((before) => before.filter((id) => !ids.includes(id)))
  const selectable: Columns<LeaseView> = {
    Select: (lease) =>
      canStop(lease) && (
        <input
          type="checkbox"
          aria-label={`Select ${lease.slug}`}
          checked={checked.includes(lease.id)}
          onChange={(event) => (event.currentTarget.checked ? setChecked([...checked, lease.id]) : uncheck([lease.id]))}
        />
      ),
    ...columns,
  }
  const empty =
    search || mine || before || project ? (
      <Empty>No lease matches. Try another search, or show all states.</Empty>
    ) : (
      <Empty command="leasehold warmup --ttl 1h">
        There are no {show === 'all' ? '' : show || 'live'} leases. A lease gives you a box, and deletes it when the lease ends.
      </Empty>
    )
  return (
    <Page title="Leases" lead={lead} actions={selected.length > 0 && <StopMany leases={selected} onStopped={uncheck} />}>
      <section class="card">
        <header class="filters">
          <Search name="search" label="Search leases" hint="Search by name, id, owner or cloud id" />
          <Choice name="show" label="States" options={{ '': 'Live, or with a machine', live: 'Live', ended: 'Ended', all: 'All states' }} />
          <ProjectChoice />
          <Mine />
        </header>
        <Load from={loaded}>
          {() => (
            <Table
              rows={leases}
              columns={selectable}
              sorts={sorts}
              costOf={(lease) => (isBilled(lease) ? hourlySums(lease) : [])}
              empty={empty}
            />
          )}
        </Load>
        {(before ?? last) && (
          <footer>
            <span class="muted">Sorting applies to this page.</span>
            {before && <a href={changedQuery({ before: null })}>Newest</a>}
            {last && <a href={changedQuery({ before: last.id })}>Older</a>}
          </footer>
        )}
      </section>
    </Page>
  )
}
