/** Extends a lease, once however often the dialog is confirmed. */
import type { JSX } from 'preact'
import { useState } from 'preact/hooks'
import { capSeconds } from '../../src/model/lease/clocks.ts'
import type { LeaseView, ProjectView } from '../../src/model/wire/index.ts'
import { at, call, serverNow, useData, type ApiError } from './api.ts'
import { Action } from './dialog.tsx'
import { duration } from './format.ts'
import { useNow } from './ui.tsx'

type Answer = { lease: LeaseView }

const idleText = ({ idleTimeoutSeconds }: LeaseView): string =>
  `Without a command or heartbeat, the idle timeout still ends the lease earlier, after ${duration(idleTimeoutSeconds)}.`

const Choices = ({ lease, room }: { lease: LeaseView; room: number }): JSX.Element => {
  // The page refreshes behind the dialog, but a retry must name the TTL that the first try did.
  const [{ from, choices }] = useState(() => ({
    from: lease.ttlSeconds,
    choices: [...new Set([1, 2, 4, 8].map((hours) => Math.min(hours * 3600, room)))],
  }))
  const [bySeconds, setBySeconds] = useState(choices[0] ?? room)
  const leftSeconds = Math.ceil((Date.parse(lease.createdAt) - useNow()) / 1000) + from + bySeconds
  // The coordinator raises an idle timeout that is at least the TTL by itself.
  const isIdleFirst = lease.idleTimeoutSeconds < Math.min(from, leftSeconds)
  return (
    <>
      <input type="hidden" name="from" value={from} />
      <label>
        Extend the TTL by
        <select name="value" value={bySeconds} onChange={(event) => setBySeconds(Number(event.currentTarget.value))}>
          {choices.map((seconds) => (
            <option value={seconds}>{duration(seconds)}</option>
          ))}
        </select>
      </label>
      <p>The TTL will end in {duration(leftSeconds)}.</p>
      {isIdleFirst && (
        <label class="check">
          <input type="checkbox" name="idle" defaultChecked />
          Raise the idle timeout of {duration(lease.idleTimeoutSeconds)} to match, which otherwise ends the lease earlier
        </label>
      )}
    </>
  )
}

/** An earlier try may have succeeded although its answer was lost. */
const extendOnce = async (
  id: string,
  fromTtlSeconds: number,
  bySeconds: number,
  onChanged: (lease: LeaseView) => void,
): Promise<LeaseView> => {
  try {
    return (await call<Answer>('POST', at`/leases/${id}/extend`, { bySeconds, fromTtlSeconds })).lease
  } catch (error) {
    if ((error as ApiError).code !== 'cannot_extend') throw error
    const { lease } = await call<Answer>('GET', at`/leases/${id}`)
    if (lease.ttlSeconds >= fromTtlSeconds + bySeconds) return lease
    if (lease.ttlSeconds === fromTtlSeconds) throw error
    onChanged(lease)
    const left = duration((Date.parse(lease.createdAt) - serverNow()) / 1000 + lease.ttlSeconds)
    throw new Error(`Someone else has extended the lease, and its TTL now ends in ${left}. Confirm again to extend it further.`, {
      cause: error,
    })
  }
}

export const Extend = ({ lease: shown }: { lease: LeaseView }): JSX.Element => {
  const [changed, setChanged] = useState<LeaseView | null>(null)
  const lease = changed && changed.ttlSeconds > shown.ttlSeconds ? changed : shown
  const { id, slug, owner } = lease
  const projects = useData<{ projects: ProjectView[] }>('/projects', 'once').data?.projects
  const most = projects?.find(({ name }) => name === lease.project)?.maxTtlSeconds ?? capSeconds
  const room = most - lease.ttlSeconds
  const send = async (value: string, form: FormData): Promise<string | undefined> => {
    const extended = await extendOnce(id, Number(form.get('from')), Number(value), setChanged)
    const raisesIdle = form.has('idle')
    if (raisesIdle) {
      await call('POST', at`/leases/${id}/heartbeat`, { idleTimeoutSeconds: extended.ttlSeconds }).catch((error: unknown) => {
        throw new Error(`The TTL was extended, but the idle timeout was not: ${(error as ApiError).message}`)
      })
    }
    // The next extension may begin before the page has refreshed, and must not be taken for a retry of this one.
    setChanged(extended)
    const endsEarlier = !raisesIdle && Date.parse(extended.expiresAt) < Date.parse(extended.createdAt) + extended.ttlSeconds * 1000
    return endsEarlier ? `The TTL of ${slug} was extended. ${idleText(extended)}` : undefined
  }
  return (
    <Action
      label="Extend"
      role="operator"
      owner={owner}
      field={
        room > 0 ? (
          <Choices key={`${most} ${changed?.ttlSeconds}`} lease={lease} room={room} />
        ) : (
          <p>The TTL is at its maximum of {duration(most)}. Create a new lease.</p>
        )
      }
      isBlocked={room <= 0}
      effect="The machine may run longer, and keeps costing money. The lease is also renewed."
      send={send}
    />
  )
}
