/** The actions on leases, findings, holds and freezes. Each says whether a machine will be deleted. */
import type { ComponentChildren, JSX } from 'preact'
import type { FindingView, FreezeView, HoldView, LeaseView, PlanView } from '../../src/model/wire/index.ts'
import { discardRefusal } from '../../src/model/keeping/discard-refusal.ts'
import type { KeepingView } from '../../src/model/wire/keeping.ts'
import type { PruneSweepView } from '../../src/model/wire/prune.ts'
import { AfterAction, AfterLift, AfterWideLift } from './after-action.tsx'
import { at, call, useData, viewer, viewerOwner, withQuery } from './api.ts'
import { Action } from './dialog.tsx'
import { count, duration } from './format.ts'
import { link } from './route.ts'
import { Notice } from './ui.tsx'

const holdKinds: Record<HoldView['targetType'], string> = {
  lease: 'the lease',
  instance: 'the box',
  resource: 'the resource',
  project: 'the project',
  scope: 'the account',
}

export const LiftHold = ({ hold }: { hold: HoldView }): JSX.Element => {
  const { targetType, targetName, targetID, createdBy, reason, owner } = hold
  const isOwn = targetType === 'resource' && owner !== undefined && owner === viewerOwner()
  const isWide = targetType === 'project' || targetType === 'scope'
  return (
    <Action
      label="Lift hold, allow deletion"
      role={isOwn ? 'operator, approver' : 'operator'}
      deletes
      effect={`This hold no longer protects ${holdKinds[targetType]} ${targetName ?? targetID}. ${createdBy} added it: ${reason}`}
      send={async (given) => (await call<{ hold: HoldView }>('DELETE', at`/holds/${hold.id}`, { reason: given })).hold.warning}
    >
      {isWide ? <AfterWideLift path={at`/holds/${hold.id}/machines`} /> : <AfterLift hold={hold} />}
    </Action>
  )
}

interface AddHoldProps {
  type: HoldView['targetType']
  id: string
  /** As lists show it. */
  name?: string | undefined
  /** An approver may hold it too. */
  isOrphan?: boolean
}

export const AddHold = ({ type, id, name = id, isOrphan = false }: AddHoldProps): JSX.Element => (
  <Action
    label="Hold, block deletion"
    role={isOrphan ? 'operator, approver' : 'operator'}
    opensWith="hold"
    effect={`Leasehold will not delete ${name === id ? id : `${name} (${id})`} until the hold is lifted. It keeps costing money.`}
    send={async (reason) => {
      const { hold } = await call<{ hold: HoldView }>('POST', '/holds', { targetType: type, targetID: id, reason })
      return hold.destroyedAt === undefined
        ? hold.warning
        : `The hold on ${hold.targetName ?? name} does not stop every deletion: ${hold.warning}`
    }}
  />
)

/** Leads to the orphan's page, and opens its dialog for a hold. */
export const HoldLink = ({ target, children }: { target: string; children: ComponentChildren }): JSX.Element => (
  <a href={withQuery(link('resources', target), { hold: 1 })}>{children}</a>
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
  const overrides = `overrides the reason to keep it (${signs.map(({ text }) => text).join('; ')})`
  const effect =
    warning === undefined
      ? `This permanently deletes ${deletes.join(', ')}, and ${overrides}.`
      : `This allows the permanent deletion of ${deletes.join(', ')}, and ${overrides}. But ${warning}.`
  return (
    <Action
      label={`Discard, delete ${count(deletes.length, 'resource')}`}
      role="approver"
      deletes
      effect={effect}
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

export const Dismiss = ({ finding }: { finding: FindingView }): JSX.Element => {
  const { id, code, target } = finding
  const isOrphan = code === 'orphan' || code === 'protected'
  const hasForecast = isOrphan || code === 'undeclared'
  return (
    <Action
      label={hasForecast ? 'Dismiss, only hide the finding' : 'Dismiss, delete nothing'}
      role="approver"
      effect={`${hasForecast ? 'This protects nothing, and sweeps still treat the resource as before.' : 'No machine is deleted or protected by this, and a bill continues.'} The finding stays closed until its evidence changes.`}
      send={async (reason) => void (await call('POST', at`/findings/${id}/dismiss`, { reason }))}
    >
      {hasForecast && (
        <p>
          <AfterAction subject={id} action={{}} />{' '}
          {code === 'orphan' && <HoldLink target={target.id}>To keep it, hold it instead.</HoldLink>}
        </p>
      )}
    </Action>
  )
}

/** A Swarm's plan is stored under its cluster id, and the other pages use its name. */
export const Planner = ({ provider, backend, scope }: PlanView): JSX.Element => {
  const sweeps = useData<{ status: { sweeps: PruneSweepView[] } }>(provider === 'swarm' ? '/prune/status' : null, 'once').data?.status
    .sweeps
  const own = sweeps?.find(({ clusterId }) => scope === `swarm:${clusterId}`)
  return <>{own ? `Swarm ${own.swarm || 'default'}` : backend}</>
}

export const Freeze = ({ scope, name }: { scope?: string; name?: string }): JSX.Element | null => {
  const freezes = useData<{ freezes: FreezeView[] }>('/freezes').data?.freezes
  if (freezes?.some((one) => one.scope === (scope ?? '*'))) return null
  return (
    <Action
      label={scope ? 'Freeze deletions here' : 'Freeze all deletions'}
      role="operator"
      effect={`Leasehold deletes no machine${scope ? ` of backend ${name}, or of any other backend in account ${scope},` : ''} until the freeze is lifted, even if its lease ends. Backstops are postponed, but can fire after seven days without a coordinator.`}
      send={async (reason) => (await call<{ freeze: FreezeView }>('POST', '/freezes', { scope, reason })).freeze.warning}
    />
  )
}

/** @param others where the other freezes are that still cover some of the same accounts */
export const LiftFreeze = ({ freeze, where, others }: { freeze: FreezeView; where: string; others: string[] }): JSX.Element => (
  <Action
    label={others.length === 0 ? 'Lift freeze, resume deletions' : 'Lift freeze'}
    role="operator"
    deletes
    effect={
      others.length === 0
        ? `Deletions resume ${where}. Everything that waits only for this freeze will be deleted at once.`
        : `This lifts the freeze ${where}. Another freeze remains ${others.join(' and ')}, and still blocks deletions there.`
    }
    send={async (reason) => (await call<{ freeze: FreezeView }>('DELETE', at`/freezes/${freeze.scope}`, { reason })).freeze.warning}
  >
    <AfterWideLift path={at`/freezes/${freeze.scope}/machines`} />
  </Action>
)
