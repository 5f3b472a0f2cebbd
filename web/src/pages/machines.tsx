/** Every running machine, whatever keeps it running. */
import type { JSX } from 'preact'
import { machineKinds } from '../../../src/model/cost.ts'
import type { Costs, CostTotal, MachineSort, MachineView } from '../../../src/model/wire/index.ts'
import { NotCounted, type LeftOut } from '../alerts.tsx'
import { viewerOwner, useData, withQuery } from '../api.ts'
import { Hourly, ownerText, totalText, unknownText } from '../cost.tsx'
import { Choice, filter, Mine, ProjectChoice, Search } from '../filters.tsx'
import { Deletion } from '../forecast.tsx'
import { count, sentence } from '../format.ts'
import { changedQuery, linkOfTarget, route } from '../route.ts'
import { Badge, Empty, Load, Notice, Page, Status, Table, Time, type Columns, type Order } from '../ui.tsx'

const pageSize = 50

export const MachineKind = ({ kind, status }: MachineView): JSX.Element =>
  status ? <Status of={status} /> : <Badge text={machineKinds[kind]} />

const machineColumns: Columns<MachineView> = {
  Machine: ({ subject, name, title, cloudID }) => (
    <>
      <a href={linkOfTarget(subject) ?? undefined}>{title}</a>
      {title !== name && <small class="muted mono">{name}</small>}
      {!name.endsWith(cloudID) && <small class="muted mono">{cloudID}</small>}
    </>
  ),
  Kind: MachineKind,
  Owner: ownerText,
  Backend: ({ backend, location }) => (
    <>
      {backend}
      <small class="muted">{location}</small>
    </>
  ),
  Cost: (machine) => <Hourly of={machine} />,
  Created: ({ createdAt }) => <Time at={createdAt} />,
  Deletion: ({ forecast }) => <Deletion forecast={forecast} />,
}

const sorts: Record<string, MachineSort> = {
  Machine: 'name',
  Kind: 'kind',
  Owner: 'owner',
  Backend: 'backend',
  Cost: 'cost',
  Created: 'created',
  Deletion: 'end',
}
const kinds = { '': 'All kinds', ...Object.fromEntries(Object.entries(machineKinds).map(([kind, text]) => [kind, sentence(text)])) }

const change = ({ column, descending }: Order): void => filter({ sort: sorts[column], order: descending ? 'desc' : 'asc' })

export const Machines = (): JSX.Element => {
  const { search, kind, mine, project, sort = 'cost', order = 'desc', ...rest } = route.use().query
  const [owner, offset] = [mine ? viewerOwner() : rest['owner'], Number(rest['offset']) || 0]
  const loaded = useData<{ machines: MachineView[]; total?: CostTotal; warnings?: string[] } & LeftOut>(
    withQuery('/machines', { search, kind, owner, project, sort, order, offset, limit: pageSize + 1 }),
  )
  const all = useData<{ costs: Costs }>('/costs').data?.costs.running
  const isFiltered = Boolean(search || kind || owner || project)
  const running = isFiltered ? loaded.data?.total : all
  const cost = running?.perHour.length ? `${totalText(running)} an hour` : ''
  const lead = running && [`${count(running.count, 'machine')} running`, cost, unknownText(running, 'machine')].filter(Boolean).join(', ')
  const apart = sort === 'cost' && running && running.perHour.length > 1 ? '. Currencies are not converted, so each is ranked apart.' : ''
  const column = Object.keys(sorts).find((name) => sorts[name] === sort) ?? ''
  const sorted = { columns: Object.keys(sorts), order: { column, descending: order === 'desc' }, change }
  const hasMore = loaded.data?.machines[pageSize] !== undefined
  const empty =
    isFiltered || offset ? (
      <Empty>
        No running machine matches. The <a href={withQuery('#/leases', { search, show: 'all' })}>leases</a> also include deleted ones.
      </Empty>
    ) : (
      <Empty command="leasehold warmup --ttl 1h">No recorded machine is running.</Empty>
    )
  return (
    <Page title="Machines" lead={lead && lead + apart}>
      {loaded.data?.warnings?.map((text) => (
        <Notice tone="warn">{sentence(text)}</Notice>
      ))}
      <NotCounted {...loaded.data} />
      <section class="card">
        <header class="filters">
          <Search name="search" label="Search machines" hint="Search by name, owner or cloud id" />
          <Choice name="kind" label="Kind" options={kinds} />
          <ProjectChoice />
          <Mine />
          {rest['owner'] && (
            <button type="button" class="quiet" onClick={() => filter({ owner: null, project: null })}>
              Clear filter: {loaded.data?.machines[0]?.ownerName ?? owner}
            </button>
          )}
        </header>
        <Load from={loaded}>
          {({ machines }) => <Table rows={machines.slice(0, pageSize)} columns={machineColumns} sorted={sorted} empty={empty} />}
        </Load>
        {(offset > 0 || hasMore) && (
          <footer>
            {offset > 0 && <a href={changedQuery({ offset: Math.max(0, offset - pageSize) })}>Previous</a>}
            {hasMore && <a href={changedQuery({ offset: offset + pageSize })}>Next</a>}
          </footer>
        )}
      </section>
    </Page>
  )
}
