/** The buttons that change something. Each says whether a machine will be deleted, and an operator's asks for a reason. */
import type { ComponentChildren, JSX } from 'preact'
import { useEffect, useId, useRef, useState } from 'preact/hooks'
import type { FindingView, FreezeView, HoldView, LeaseView, PlanView, ExplanationView } from '../../src/model/wire/index.ts'
import { discardRefusal } from '../../src/model/keeping/discard-refusal.ts'
import type { KeepingView } from '../../src/model/wire/keeping.ts'
import { at, call, viewerOwner, refresh, useData, viewer, type ApiError } from './api.ts'
import { count, duration, sentence } from './format.ts'
import { changedQuery, replace, route } from './route.ts'
import { createStore } from './store.ts'
import { Notice } from './ui.tsx'

/** A warning from the last action. It stays until it is dismissed, because the button may be gone by then. */
export const lastWarning = createStore<string | null>(null)

interface ActionProps {
  label: string
  /** Admins have both roles. */
  role: 'operator' | 'approver' | 'operator, approver'
  /** This user may do it without the role, unless they are a reader. */
  owner?: string | undefined
  /** Replaces the field for the reason. Its value has the name `value`. */
  field?: ComponentChildren
  /** What happens to machines. */
  effect: string
  deletes?: boolean
  /** The dialog cannot be confirmed yet. */
  isBlocked?: boolean
  /** The dialog opens when the address has this query key. The user still has to confirm. */
  opensWith?: string
  /** @returns a warning, if the answer has one */
  send: (value: string, form: FormData) => Promise<string | undefined | void>
}

export const Action = ({ label, role, owner, field, effect, deletes, isBlocked, opensWith, send }: ActionProps): JSX.Element => {
  const dialog = useRef<HTMLDialogElement>(null)
  const [state, setState] = useState<{ open?: boolean; busy?: boolean; error?: string }>({})
  const id = useId()
  const who = viewer.use()
  const allowed = who !== null && ([...role.split(', '), 'admin'].includes(who.role) || (viewerOwner() === owner && who.role !== 'reader'))
  const isLinked = opensWith !== undefined && opensWith in route.use().query
  useEffect(() => {
    if (!isLinked) return
    replace(changedQuery({ [opensWith]: null }))
    if (allowed) setState({ open: true })
    else lastWarning.set(`"${label}" needs the role ${role} or admin.`)
  }, [isLinked])
  useEffect(() => void (state.open && dialog.current?.showModal()), [state.open])
  const submit = (event: JSX.TargetedSubmitEvent<HTMLFormElement>): void => {
    event.preventDefault()
    setState({ open: true, busy: true })
    const form = new FormData(event.currentTarget)
    send(form.get('value') as string, form).then(
      (warning) => {
        lastWarning.set(warning ?? null)
        dialog.current?.close()
        refresh()
      },
      (error: unknown) => setState({ open: true, error: (error as ApiError).message }),
    )
  }
  // The button may be replaced by another, which would drop the focus.
  const close = (): void => {
    if (state.busy) document.querySelector('h1')?.focus()
    setState({})
  }
  const why = allowed ? undefined : `Needs the role ${role} or admin${owner ? ', unless you own the lease' : ''}`
  return (
    <>
      <button type="button" class={deletes ? 'danger' : ''} disabled={!allowed} title={why} onClick={() => setState({ open: true })}>
        {label}
      </button>
      {state.open && (
        <dialog ref={dialog} aria-labelledby={id} onClose={close}>
          <form onSubmit={submit}>
            <h2 id={id}>{label}</h2>
            <Notice tone={deletes ? 'warn' : 'busy'}>{effect}</Notice>
            {field ?? (
              <label>
                Reason, for the audit log
                <input name="value" required pattern=".*\S.*" maxLength={500} autocomplete="off" />
              </label>
            )}
            {state.error && <Notice tone="bad">{sentence(state.error)}</Notice>}
            <div class="actions">
              <button type="button" onClick={() => dialog.current?.close()}>
                Cancel
              </button>
              <button type="submit" class={deletes ? 'danger solid' : 'solid'} disabled={state.busy === true || isBlocked === true}>
                {label}
              </button>
            </div>
          </form>
        </dialog>
      )}
    </>
  )
}

export const LiftHold = ({ hold }: { hold: HoldView }): JSX.Element => (
  <Action
    label="Lift hold, allow deletion"
    role="operator"
    deletes
    effect={`${hold.targetName ?? hold.targetID} is no longer protected by this hold. If it is an orphan or its lease has ended, it can be deleted at once.`}
    send={async (reason) => void (await call('DELETE', at`/holds/${hold.id}`, { reason }))}
  />
)

export const AddHold = ({ type, id }: { type: HoldView['targetType']; id: string }): JSX.Element => (
  <Action
    label="Hold, block deletion"
    role="operator"
    opensWith="hold"
    effect={`Leasehold will not delete ${id} until the hold is lifted. It keeps costing money.`}
    send={async (reason) => {
      const { hold } = await call<{ hold: HoldView }>('POST', '/holds', { targetType: type, targetID: id, reason })
      return hold.destroyedAt === undefined ? hold.warning : `The hold does not stop every deletion: ${hold.warning}`
    }}
  />
)

export const returnsToFleet = ({ fleet, keep, endedAt }: LeaseView): boolean => Boolean(fleet) && !keep && endedAt === null

export const stopLease = async (lease: LeaseView): Promise<void> =>
  void (await call('POST', at`/leases/${lease.id}/release`, returnsToFleet(lease) ? {} : { delete: true }))

const keepingBlocks: readonly string[] = ['hold', 'freeze', 'stop', 'sign']

/** What stopping the lease will do to its machine. */
export const StopOutcome = ({ lease }: { lease: LeaseView }): JSX.Element => {
  const { data, error } = useData<{ explanation: ExplanationView }>(at`/explain/${lease.id}`, 'once')
  const end = returnsToFleet(lease) ? 'wiped for its fleet or deleted' : 'deleted'
  if (!data) return <>{error ? `${end}, unless it is held` : 'checking…'}</>
  const block = data.explanation.heldBack.find(({ kind = '' }) => keepingBlocks.includes(kind))
  return <>{block ? `keeps running, blocked by ${block.what}` : end}</>
}

export const Stop = ({ lease }: { lease: LeaseView }): JSX.Element => {
  const { slug, owner } = lease
  const returns = returnsToFleet(lease)
  return (
    <Action
      label={returns ? 'Stop, wipe the machine' : 'Stop, delete the machine'}
      role="operator"
      owner={owner}
      field={
        <p>
          {slug}: <StopOutcome lease={lease} />
        </p>
      }
      deletes
      effect={`The machine of ${slug} is ${returns ? 'wiped for its fleet or deleted' : 'deleted'}, and its data is lost. A hold or freeze delays this.`}
      send={() => stopLease(lease)}
    />
  )
}

export const Renew = ({ lease: { id, owner, idleTimeoutSeconds } }: { lease: LeaseView }): JSX.Element => (
  <Action
    label="Renew"
    role="operator"
    owner={owner}
    field={false}
    effect={`The idle timeout of ${duration(idleTimeoutSeconds)} starts again. The TTL does not change.`}
    send={async () => {
      const { lease } = await call<{ lease: LeaseView }>('POST', at`/leases/${id}/heartbeat`, {})
      const isCapped = Date.parse(lease.expiresAt) >= Date.parse(lease.createdAt) + lease.ttlSeconds * 1000
      return isCapped ? `The lease was renewed, but its TTL ends it at ${lease.expiresAt}.` : undefined
    }}
  />
)

export const Extend = ({ lease: { id, owner, idleTimeoutSeconds: idle, createdAt, ttlSeconds } }: { lease: LeaseView }): JSX.Element => {
  const [bySeconds, setBySeconds] = useState(3600)
  const leftSeconds = Math.ceil((Date.parse(createdAt) - Date.now()) / 1000) + ttlSeconds + bySeconds
  const idleText = `Without a command or heartbeat, the idle timeout still ends the lease earlier, after ${duration(idle)}.`
  const send = async (_value: string, form: FormData): Promise<string | undefined> => {
    const { lease } = await call<{ lease: LeaseView }>('POST', at`/leases/${id}/extend`, { bySeconds })
    if (!form.has('idle')) return idle < leftSeconds ? `The TTL was extended. ${idleText}` : undefined
    // An error would leave the dialog open, and a retry would extend the lease twice.
    return call('POST', at`/leases/${id}/heartbeat`, { idleTimeoutSeconds: lease.ttlSeconds }).then(
      () => undefined,
      (error: unknown) => `The TTL was extended, but the idle timeout was not: ${(error as ApiError).message}`,
    )
  }
  const field = (
    <>
      <label>
        Extend the TTL by
        <select value={bySeconds} onChange={(event) => setBySeconds(Number(event.currentTarget.value))}>
          {[1, 2, 4, 8].map((hours) => (
            <option value={hours * 3600}>{count(hours, 'hour')}</option>
          ))}
        </select>
      </label>
      {idle < leftSeconds && (
        <>
          <p>
            The TTL will end in {duration(leftSeconds)}. {idleText}
          </p>
          <label class="check">
            <input type="checkbox" name="idle" />
            Raise the idle timeout to match
          </label>
        </>
      )}
    </>
  )
  return (
    <Action
      label="Extend"
      role="operator"
      owner={owner}
      field={field}
      effect="The machine may run longer, and keeps costing money. The lease is also renewed."
      send={send}
    />
  )
}

/** Shown only if a discard would delete something. That takes a read at the provider, which only an approver may ask for. */
export const Discard = ({ id }: { id: string }): JSX.Element | null => {
  const mayRead = ['approver', 'admin'].includes(viewer.use()?.role ?? '')
  const { data, error } = useData<{ keeping: KeepingView }>(mayRead ? at`/keeping/${id}` : null, 'once')
  if (error && error.code !== 'not_found') return <Notice tone="warn">Discard is unavailable: {error.message}</Notice>
  const keeping = data?.keeping
  if (!keeping || discardRefusal(keeping) !== null) return null
  const { deletes, signs, fingerprint, isOrphan, warning } = keeping
  return (
    <Action
      label={`Discard, delete ${count(deletes.length, 'resource')}`}
      role="approver"
      deletes
      effect={`This permanently deletes ${deletes.join(', ')}, and overrides the reason to keep it (${signs.map(({ text }) => text).join('; ')}).`}
      send={async (reason) => {
        await call('POST', at`/keeping/${id}/discard`, { fingerprint, reason })
        if (warning !== undefined) return `The deletion is approved for a day, but ${warning}`
        return isOrphan ? 'The deletion is approved for a day. Sweeps in delete mode will delete it after a quarantine.' : undefined
      }}
    />
  )
}

export const Resolve = ({ finding }: { finding: FindingView }): JSX.Element => (
  <Action
    label="Resolve, delete nothing"
    role="approver"
    effect="No machine is deleted or protected by this. The finding opens again if its condition is seen again."
    send={async (reason) => void (await call('POST', at`/findings/${finding.id}/resolve`, { reason }))}
  />
)

export const Dismiss = ({ finding }: { finding: FindingView }): JSX.Element => (
  <Action
    label="Dismiss, delete nothing"
    role="approver"
    effect="No machine is deleted or protected by this, and a bill continues. The finding stays closed until its evidence changes."
    send={async (reason) => void (await call('POST', at`/findings/${finding.id}/dismiss`, { reason }))}
  />
)

/** What an approval would delete, such as `2 machines`. */
export const pendingText = (plan: PlanView, held: readonly string[] = []): string => {
  const due = plan.removals.filter(({ target }) => plan.pending.includes(target) && !held.includes(target))
  const areMachines = due.every(({ kind }) => ['machine', 'instance', 'vm', 'server'].includes(kind))
  const groups = count(due.length, plan.provider === 'swarm' ? 'release' : areMachines ? 'machine' : 'resource')
  return due.some(({ rule }) => rule.endsWith('undeclared')) ? `objects of ${groups}` : groups
}

export const PlanActions = ({ plan, held }: { plan: PlanView; held: readonly string[] }): JSX.Element => {
  const send = (verb: string) => async (reason: string) =>
    (await call<{ plan: PlanView }>('POST', at`/plans/${plan.id}/${verb}`, { reason })).plan.warning
  const what = pendingText(plan, held)
  return (
    <>
      <Action
        label="Cancel plan, delete nothing"
        role="approver"
        effect="Nothing is deleted. A later sweep can make a new plan."
        send={send('drop')}
      />
      <Action
        label={`Approve, delete ${what}`}
        role="approver"
        deletes
        effect={`${sentence(what)} will be permanently deleted, with all resources in the plan. Each is checked again first, and held ones are kept.`}
        send={send('approve')}
      />
    </>
  )
}

export const Freeze = ({ scope }: { scope?: string }): JSX.Element | null => {
  const freezes = useData<{ freezes: FreezeView[] }>('/freezes').data?.freezes
  if (freezes?.some((one) => one.scope === (scope ?? '*'))) return null
  return (
    <Action
      label={scope ? 'Freeze deletions here' : 'Freeze all deletions'}
      role="operator"
      effect={`Leasehold deletes no machine${scope ? ` in ${scope}` : ''} until the freeze is lifted, even if its lease ends. A cloud's own backstop still applies.`}
      send={async (reason) => (await call<{ freeze: FreezeView }>('POST', '/freezes', { scope, reason })).freeze.warning}
    />
  )
}

export const LiftFreeze = ({ freeze }: { freeze: FreezeView }): JSX.Element => (
  <Action
    label="Lift freeze, resume deletions"
    role="operator"
    deletes
    effect="Every machine whose deletion waits for this freeze will be deleted at once."
    send={async (reason) => void (await call('DELETE', at`/freezes/${freeze.scope}`, { reason }))}
  />
)
