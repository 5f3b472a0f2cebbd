import type { JSX } from 'preact'
import type { LeaseView } from '../../../src/model/wire/index.ts'
import { Renew, Stop } from '../action.tsx'
import { at, useData } from '../api.ts'
import { Hourly } from '../cost.tsx'
import { KeepButtons, Receipt, Timeline, useExplanation, Why } from '../evidence.tsx'
import { Extend } from '../extend.tsx'
import { expiryBlocks } from '../forecast.tsx'
import { duration, readable, sentence } from '../format.ts'
import { link } from '../route.ts'
import { Card, Command, Fields, LoadPage, Notice, Page, Tags, useNow, type Back } from '../ui.tsx'
import { canStop } from './leases.tsx'

const back: Back = ['#/leases', 'Leases']

const Clock = ({ name, note, left, seconds }: { name: string; note: string; left: number; seconds: number }): JSX.Element => (
  <label class="clock">
    <span>
      {name}
      <strong>{left > 0 ? `${duration(left)} left` : 'run out'}</strong>
    </span>
    <progress max={seconds} value={Math.max(0, left)} />
    <small class="muted">
      {duration(seconds)} {note}
    </small>
  </label>
)

/** `expiresAt` is the earlier clock. The coordinator can move it after its own downtime. */
const Clocks = ({ lease, stoppedAt }: { lease: LeaseView; stoppedAt: string | null }): JSX.Element => {
  const current = useNow()
  const now = stoppedAt ? Date.parse(stoppedAt) : current
  const left = (from: string, seconds: number): number => (Date.parse(from) - now) / 1000 + seconds
  const idle = Math.max(left(lease.lastTouchedAt, lease.idleTimeoutSeconds), left(lease.expiresAt, 0))
  return (
    <Card title={stoppedAt ? 'Clocks when the lease ended' : 'Clocks'}>
      <div class="body">
        <Clock name="Idle timeout" note="from the last heartbeat" left={idle} seconds={lease.idleTimeoutSeconds} />
        <Clock
          name="TTL"
          note="from creation; no heartbeat extends it"
          left={left(lease.createdAt, lease.ttlSeconds)}
          seconds={lease.ttlSeconds}
        />
      </div>
    </Card>
  )
}

const Details = ({ lease }: { lease: LeaseView }): JSX.Element => {
  const { id, project, backend, fleet, endedAt, cleanup, status } = lease
  const isUsable = status?.code === 'active' || status?.code === 'provisioning'
  const explained = useExplanation(id)
  const forecast = explained.data?.explanation.forecast
  const blocks = isUsable ? expiryBlocks(forecast) : []
  const commands = !isUsable
    ? [`explain ${id}`, `receipt ${id}`]
    : [`ssh ${id}`, `run --id ${id} -- make test`, `heartbeat ${id}`, `stop ${id}`]
  const backstop =
    lease.destroyedAt &&
    `The backstop is not being postponed: the box and its disk will be destroyed at ${new Date(lease.destroyedAt).toLocaleString()}, if it keeps running`
  const problems = [lease.failureError, cleanup.error, backstop, lease.warning, lease.accessWarning].flatMap((text) => text ?? [])
  return (
    <Page
      title={lease.slug}
      badge={status}
      back={back}
      lead={lease.progress ?? (status?.why && sentence(status.why))}
      actions={
        <>
          {status?.code === 'active' && <Renew lease={lease} />}
          {status?.code === 'active' && <Extend lease={lease} />}
          {cleanup.state !== 'gone' && cleanup.state !== 'returned' && (
            <KeepButtons type="lease" id={id} name={lease.slug} explained={explained} />
          )}
          {canStop(lease) && <Stop lease={lease} />}
        </>
      }
    >
      {problems.map((text) => (
        <Notice tone="warn">{sentence(text)}</Notice>
      ))}
      {blocks.map(({ what }) => (
        <Notice tone="warn">The lease's expiry will not delete its machine. Blocked by: {readable(what)}</Notice>
      ))}
      {endedAt && <Receipt subject={id} />}
      <div class="pair">
        <Card title="Details">
          <Fields
            of={{
              Id: <code>{id}</code>,
              Owner: lease.ownerName ?? lease.owner,
              Project: project,
              Backend: <a href={link('backends', project, backend)}>{backend}</a>,
              Fleet: fleet && <a href={link('fleets', project, fleet)}>{fleet}</a>,
              Location: lease.location,
              Resource: lease.cloudID && <code>{lease.cloudID}</code>,
              Machine: lease.machine && <Tags of={lease.machine} />,
              Spot: lease.spotFallback ? 'Fell back to on-demand' : undefined,
              Cost: <Hourly of={lease} />,
              Labels: <Tags of={lease.labels} />,
            }}
          />
        </Card>
        <div class="stack">
          <Clocks lease={lease} stoppedAt={endedAt ?? (isUsable ? null : lease.expiresAt)} />
          <Card title="Commands">
            <div class="body tight">
              {commands.map((line) => (
                <Command line={`leasehold ${line}`} />
              ))}
            </div>
          </Card>
        </div>
      </div>
      <Why explained={explained} />
      <Timeline target={id} />
    </Page>
  )
}

export const Lease = ({ id }: { id: string }): JSX.Element => (
  <LoadPage back={back} from={useData<{ lease: LeaseView }>(at`/leases/${id}`)}>
    {(data) => <Details {...data} />}
  </LoadPage>
)
