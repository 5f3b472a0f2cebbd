/** The actions on leases, findings, plans, holds and freezes. Each says whether a machine will be deleted. */
import type { ComponentChildren, JSX } from 'preact'
import type { FindingView, FreezeView, HoldView, LeaseView, PlanView } from '../../src/model/wire/index.ts'
import { discardRefusal } from '../../src/model/keeping/discard-refusal.ts'
import type { KeepingView } from '../../src/model/wire/keeping.ts'
import type { PruneSweepView } from '../../src/model/wire/prune.ts'
import { isDeletedByPlan } from '../../src/model/status/plan.ts'
import { AfterAction } from './after-action.tsx'
import { at, call, useData, viewer } from './api.ts'
import { Action } from './dialog.tsx'
import { count, duration, sentence } from './format.ts'
import { Notice } from './ui.tsx'

export const LiftHold = ({ hold }: { hold: HoldView }): JSX.Element => (
  <Action
    label="Lift hold, allow deletion"
    role="operator"
    deletes
    effect={
      <span>
        This hold no longer protects {hold.targetName ?? hold.targetID}.{' '}
        <AfterAction subject={hold.targetID} action={{ afterLift: hold.id }} />
      </span>
    }
    send={async (reason) => (await call<{ hold: HoldView }>('DELETE', at`/holds/${hold.id}`, { reason })).hold.warning}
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
      return hold.destroyedAt === undefined
        ? hold.warning
        : `The hold on ${hold.targetName ?? id} does not stop every deletion: ${hold.warning}`
    }}
  />
)

export const returnsToFleet = ({ fleet, keep, endedAt }: LeaseView): boolean => Boolean(fleet) && !keep && endedAt === null

export const stopLease = async (lease: LeaseView): Promise<void> =>
  void (await call('POST', at`/leases/${lease.id}/release`, returnsToFleet(lease) ? {} : { delete: true }))

export const StopOutcome = ({ lease }: { lease: LeaseView }): JSX.Element => (
  <AfterAction subject={lease.id} action={{ afterStop: returnsToFleet(lease) ? 'as-leased' : 'delete' }} />
)

export const Stop = ({ lease }: { lease: LeaseView }): JSX.Element => {
  const { slug, owner } = lease
  const returns = returnsToFleet(lease)
  return (
    <Action
      label={returns ? 'Stop, wipe the machine' : 'Stop, delete the machine'}
      role="operator"
      owner={owner}
      field={false}
      deletes
      effect={
        <span>
          This ends the lease {slug}. <StopOutcome lease={lease} />
        </span>
      }
      send={() => stopLease(lease)}
    />
  )
}

export const Renew = ({ lease: { id, slug, owner, idleTimeoutSeconds } }: { lease: LeaseView }): JSX.Element => (
  <Action
    label="Renew"
    role="operator"
    owner={owner}
    field={false}
    effect={`The idle timeout of ${duration(idleTimeoutSeconds)} starts again. The TTL does not change.`}
    send={async () => {
      const { lease } = await call<{ lease: LeaseView }>('POST', at`/leases/${id}/heartbeat`, {})
      const isCapped = Date.parse(lease.expiresAt) >= Date.parse(lease.createdAt) + lease.ttlSeconds * 1000
      return isCapped ? `Lease ${slug} was renewed, but its TTL ends it at ${lease.expiresAt}.` : undefined
    }}
  />
)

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
        if (warning !== undefined) return `The deletion of ${id} is approved for a day, but ${warning}`
        return isOrphan ? `The deletion of ${id} is approved for a day. Sweeps will delete it after a quarantine.` : undefined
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

/** A Swarm's plan is stored under its cluster id, and the other pages use its name. */
export const Planner = ({ provider, backend, scope }: PlanView): JSX.Element => {
  const sweeps = useData<{ status: { sweeps: PruneSweepView[] } }>(provider === 'swarm' ? '/prune/status' : null, 'once').data?.status
    .sweeps
  const own = sweeps?.find(({ clusterId }) => scope === `swarm:${clusterId}`)
  return <>{own ? `Swarm ${own.swarm || 'default'}` : backend}</>
}

/** What an approval would delete, such as `2 machines`. */
export const pendingText = (plan: PlanView): string => {
  const due = plan.removals.filter((entry) => (plan.state === 'begun' || plan.pending.includes(entry.target)) && isDeletedByPlan(entry))
  const areMachines = due.every(({ kind }) => ['machine', 'instance', 'vm', 'server'].includes(kind))
  const groups = count(due.length, plan.provider === 'swarm' ? 'release' : areMachines ? 'machine' : 'resource')
  return due.some(({ rule }) => rule.endsWith('undeclared')) ? `objects of ${groups}` : groups
}

/** @param blocks the notices of what delays the plan's deletions */
export const PlanActions = ({ plan, blocks }: { plan: PlanView; blocks: ComponentChildren }): JSX.Element => {
  const send = (verb: string) => async (reason: string) =>
    (await call<{ plan: PlanView }>('POST', at`/plans/${plan.id}/${verb}`, { reason })).plan.warning
  const what = pendingText(plan)
  const deletion = `${sentence(what)} will be permanently deleted, with all resources in the plan. Each is checked again first, and held ones are kept.`
  return (
    <>
      <Action
        label="Cancel plan, delete nothing"
        role="approver"
        effect="This plan then deletes nothing more. Orphans that need approval return in a new plan. A later sweep can delete any others, and a backstop still ends its machine."
        send={send('drop')}
      />
      {plan.state === 'waiting' && plan.status?.code !== 'empty' && (
        <Action
          label={`Approve, delete ${what}`}
          role="approver"
          deletes
          effect={plan.warning ? sentence(plan.warning) : deletion}
          isBlocked={plan.warning !== undefined}
          send={send('approve')}
        >
          {blocks}
        </Action>
      )}
    </>
  )
}

export const Freeze = ({ scope, name }: { scope?: string; name?: string }): JSX.Element | null => {
  const freezes = useData<{ freezes: FreezeView[] }>('/freezes').data?.freezes
  if (freezes?.some((one) => one.scope === (scope ?? '*'))) return null
  return (
    <Action
      label={scope ? 'Freeze deletions here' : 'Freeze all deletions'}
      role="operator"
      effect={`Leasehold deletes no machine${scope ? ` of backend ${name}, or of any other backend in account ${scope},` : ''} until the freeze is lifted, even if its lease ends. Backstops are postponed, but can fire after a day without a coordinator.`}
      send={async (reason) => (await call<{ freeze: FreezeView }>('POST', '/freezes', { scope, reason })).freeze.warning}
    />
  )
}

export const LiftFreeze = ({ freeze, where }: { freeze: FreezeView; where: string }): JSX.Element => (
  <Action
    label="Lift freeze, resume deletions"
    role="operator"
    deletes
    effect={`Deletions resume ${where}. Every machine that waits only for this freeze will be deleted at once.`}
    send={async (reason) => (await call<{ freeze: FreezeView }>('DELETE', at`/freezes/${freeze.scope}`, { reason })).freeze.warning}
  />
)
