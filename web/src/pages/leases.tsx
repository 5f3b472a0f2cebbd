import type { JSX } from 'preact'
import { useEffect, useRef, useState } from 'preact/hooks'
import type { LeaseView } from '../../../src/model/wire/index.ts'
import { useData, viewer, withQuery } from '../api.ts'
import { Hourly } from '../cost.tsx'
import { changedQuery, link, replace, route } from '../route.ts'
import { Badge, Empty, Load, Page, Table, Time, type Columns } from '../ui.tsx'

const pageSize = 50

const states: Record<string, string | null> = { live: 'provisioning,active', ended: 'released,expired,failed', all: null }

const cleanupText: Record<string, string> = { none: 'kept', gone: 'deleted', returned: 'returned to its fleet' }

const columns: Columns<LeaseView> = {
  Lease: ({ id, slug }) => (
    <>
      <a href={link('leases', id)}>{slug}</a>
      <small class="muted mono">{id}</small>
    </>
  ),
  State: ({ state }) => <Badge text={state} />,
  Owner: ({ owner, project }) => (project === 'default' ? owner : `${owner} in ${project}`),
  Backend: ({ backend, location, machine }) => (
    <>
      {backend}
      <small class="muted">{[location, machine?.type].filter(Boolean).join(', ')}</small>
    </>
  ),
  Cost: (lease) => <Hourly of={lease} />,
  Created: ({ createdAt }) => <Time at={createdAt} />,
  Ends: ({ endedAt, expiresAt, cleanup }) => (
    <>
      <Time at={endedAt ?? expiresAt} />
      {endedAt && <small class="muted">{cleanupText[cleanup.state] ?? `deletion ${cleanup.state}`}</small>}
    </>
  ),
}

export const Leases = (): JSX.Element => {
  const { search = '', show = 'live', mine, before } = route.use().query
  const [typed, setTyped] = useState(search)
  const box = useRef<HTMLInputElement>(null)
  const filter = (changes: Record<string, string | null>): void => replace(changedQuery({ ...changes, before: null }))
  useEffect(() => {
    const timer = setTimeout(() => typed.trim() !== search && filter({ search: typed.trim() }), 250)
    return () => clearTimeout(timer)
  }, [typed])
  useEffect(() => {
    const focus = (event: KeyboardEvent): void => {
      if (event.key !== '/' || event.target === box.current) return
      event.preventDefault()
      box.current?.focus()
    }
    addEventListener('keydown', focus)
    return () => removeEventListener('keydown', focus)
  }, [])
  const owner = mine && viewer.get()?.name
  const loaded = useData<{ leases: LeaseView[] }>(withQuery('/leases', { search, state: states[show], owner, before, limit: pageSize }))
  const last = loaded.data?.leases[pageSize - 1]
  const empty =
    search || mine || before ? (
      <Empty>No lease matches. Try another search, or show all states.</Empty>
    ) : (
      <Empty command="leasehold warmup --ttl 1h">
        There are no {show === 'all' ? '' : show} leases. A lease gives you a box, and deletes it when the lease ends.
      </Empty>
    )
  return (
    <Page title="Leases">
      <section class="card">
        <header class="filters">
          <input
            ref={box}
            type="search"
            aria-label="Search leases"
            placeholder="Search by name, id or owner (press /)"
            maxLength={100}
            value={typed}
            onInput={(event) => setTyped(event.currentTarget.value)}
          />
          <select aria-label="States" value={show} onChange={(event) => filter({ show: event.currentTarget.value })}>
            <option value="live">Live</option>
            <option value="ended">Ended</option>
            <option value="all">All states</option>
          </select>
          <label class="check">
            <input
              type="checkbox"
              checked={Boolean(mine)}
              onChange={(event) => filter({ mine: event.currentTarget.checked ? '1' : null })}
            />
            Mine
          </label>
        </header>
        <Load from={loaded}>{({ leases }) => <Table rows={leases} columns={columns} empty={empty} />}</Load>
        {(before ?? last) && (
          <footer>
            {before && <a href={changedQuery({ before: null })}>Newest</a>}
            {last && <a href={changedQuery({ before: last.id })}>Older</a>}
          </footer>
        )}
      </section>
    </Page>
  )
}
