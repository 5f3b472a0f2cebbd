/** The buttons for sweeps, fleets and several leases at once. */
import type { JSX } from 'preact'
import { largestFleet } from '../../src/model/fleet/index.ts'
import type { BackendView, FleetView, LeaseView, SweepView } from '../../src/model/wire/index.ts'
import { stopLease, StopOutcome } from './action.tsx'
import { at, call, refresh, withQuery, type ApiError } from './api.ts'
import { ownerText } from './cost.tsx'
import { Action } from './dialog.tsx'
import { count } from './format.ts'
import { link } from './route.ts'

export const SweepNow = ({ backend: { project, name } }: { backend: BackendView }): JSX.Element => (
  <Action
    label="Sweep now"
    role="operator"
    field={false}
    effect={`This lists the account of ${name}, which can take a minute. Outside report mode it also deletes the orphans that are due and need no further approval.`}
    send={async (_value, _form, isOpen) => {
      const [sweep] = (await call<{ sweeps: SweepView[] }>('POST', '/sweeps', { project, backend: name })).sweeps
      if (!sweep?.id || sweep.state === 'pending') return 'The sweep is still running. Its report will appear under "Recent sweeps".'
      if (isOpen()) location.hash = link('sweeps', sweep.id)
      return undefined
    }}
  />
)

const changeFleet = async ({ project, name }: FleetView, change: { size: number } | { paused: boolean }): Promise<string | undefined> =>
  (await call<{ warnings?: string[] }>('PATCH', withQuery(at`/fleets/${name}`, { project }), change)).warnings?.join(' ')

export const FleetActions = ({ fleet }: { fleet: FleetView }): JSX.Element | null => {
  if (fleet.state === 'draining') return null
  const size = (
    <label>
      Number of ready boxes
      <input name="value" type="number" required min={0} max={largestFleet} defaultValue={fleet.size} />
    </label>
  )
  return (
    <>
      <Action
        label="Scale"
        role="operator"
        field={size}
        effect="A larger size creates boxes, which cost money. A smaller one deletes idle boxes at once. Leased boxes are not affected."
        send={(value) => changeFleet(fleet, { size: Number(value) })}
      />
      {fleet.state !== 'paused' && (
        <Action
          label="Pause"
          role="operator"
          field={false}
          effect="No box is created or replaced until the fleet is resumed. Its ready boxes can still be leased, and keep costing money."
          send={() => changeFleet(fleet, { paused: true })}
        />
      )}
      {fleet.state !== 'running' && (
        <Action
          label="Resume"
          role="operator"
          field={false}
          effect={`The fleet creates boxes again, up to its size of ${fleet.size}.`}
          send={() => changeFleet(fleet, { paused: false })}
        />
      )}
    </>
  )
}

interface StopManyProps {
  leases: readonly LeaseView[]
  onStopped: (ids: readonly string[]) => void
}

/** One failure does not stop the others. The dialog then stays open, with the leases that are left. */
export const StopMany = ({ leases, onStopped }: StopManyProps): JSX.Element => {
  const [owner, otherOwner] = new Set(leases.map((lease) => lease.owner))
  const send = async (): Promise<void> => {
    const stopped: string[] = []
    const failures: string[] = []
    for (const lease of leases)
      await stopLease(lease).then(
        () => stopped.push(lease.id),
        (error: unknown) => failures.push(`${lease.slug}: ${(error as ApiError).message}`),
      )
    onStopped(stopped)
    if (failures.length === 0) return
    refresh()
    throw new Error(`Stopped ${stopped.length} of ${count(leases.length, 'lease')}. Not stopped: ${failures.join('; ')}`)
  }
  const list = (
    <ul class="facts">
      {leases.map((lease) => (
        <li key={lease.id}>
          {lease.slug} ({lease.id}) of {ownerText(lease)}: <StopOutcome lease={lease} />
        </li>
      ))}
    </ul>
  )
  return (
    <Action
      label={`Stop ${count(leases.length, 'lease')}`}
      role="operator"
      owner={otherOwner === undefined ? owner : undefined}
      field={list}
      deletes
      effect="This ends these leases."
      send={send}
    />
  )
}
