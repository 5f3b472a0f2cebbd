/** Reads each dedicated host periodically, and orders its release once it has been idle for long enough. */
import { iso } from '../../lib/iso-time.ts'
import { redact } from '../../lib/redact.ts'
import { upkeepMs } from '../../model/fleet/index.ts'
import { hostReleaseAt, idleSinceAfter, isForgotten, type HostFacts } from '../../model/host.ts'
import { hostCostText, remedyText } from '../../model/keeping/report.ts'
import { findSigns } from '../../model/keeping/rule.ts'
import { signText, type Sign } from '../../model/keeping/signs.ts'
import { blockedBy } from '../../model/removal/blocks.ts'
import { resourceKey } from '../../model/removal/identity.ts'
import type { Provider } from '../../providers/contract.ts'
import { identityOf } from '../../store/attempts.ts'
import { unlocked } from '../../store/due.ts'
import { hostRecord, type HostRecord } from '../../store/hosts.ts'
import { updateInstance } from '../../store/instances.ts'
import { readObstacles } from '../../store/obstacles.ts'
import type { Session, Tx } from '../../store/store.ts'
import type { EngineContext } from '../context.ts'
import { verifyBox } from '../fleet/verify.ts'
import { reportKeptFinding } from '../keeping/findings.ts'
import { keepingOf } from '../keeping/read.ts'
import type { RowLock } from '../pipeline/index.ts'
import { reload, type ProvisionWork } from '../provision/load.ts'
import { instanceTarget, reportFinding, resolveAbout } from '../record.ts'
import { openRemovals } from '../remove/open.ts'
import { hostPolicy } from '../backends/host-policy.ts'
import { expiryTime } from '../../store/expiry-time.ts'

/** The create's deadline is the latest time at which the host can have been allocated. */
export const releasableAt = ({ providers }: EngineContext, { instance, attempt }: HostRecord): number =>
  attempt.deadline_at + (providers.get(instance.provider)?.hosts?.minimumSeconds ?? 0) * 1000

const blockOf = async (session: Session, { instance, attempt }: HostRecord, now: number): Promise<string | null> => {
  const { holds, frozenScopes } = await readObstacles(session, now)
  const resourceKeys = [resourceKey(instance.provider, attempt.location, attempt.native_id ?? '')]
  const target = { resourceKeys, instanceId: instance.id, leaseId: null, project: instance.project, scope: attempt.scope }
  return blockedBy({ ...target, madeAt: attempt.opened_at, issuedAt: instance.created_at }, holds, frozenScopes)
}

const factsOf = (context: EngineContext, host: HostRecord): HostFacts => ({
  ...host,
  releasableAt: releasableAt(context, host),
  idleSince: host.instance.idle_since,
})

/** @returns the time from which the host is released, in ms; or why it is kept */
export const releaseAt = async (context: EngineContext, session: Session, host: HostRecord, now: number): Promise<number | string> => {
  const by = await blockOf(session, host, now)
  if (by !== null) return `its release is blocked by ${by}`
  return hostReleaseAt(factsOf(context, host), hostPolicy(context, host.instance.provider))
}

/** Opens or resolves the finding of a host that nobody uses or keeps, and that nothing will release. */
const reportIfForgotten = async (context: EngineContext, tx: Tx, host: HostRecord, signs: readonly Sign[]): Promise<void> => {
  const { instance, attempt } = host
  const facts = factsOf(context, host)
  const why = hostReleaseAt(facts, hostPolicy(context, instance.provider))
  const isUnaccounted = typeof why === 'string' && signs.length === 0 && isForgotten(facts, tx.now)
  if (!isUnaccounted || (await blockOf(tx, host, tx.now)) !== null) return resolveAbout(tx, 'instance', [instance.id], 'host-idle')
  const idleSince = iso(instance.idle_since ?? tx.now)
  await reportFinding(tx, {
    code: 'host-idle',
    project: instance.project,
    scope: attempt.scope,
    target: instanceTarget(instance),
    message: `host ${attempt.native_id} has been idle since ${idleSince}, and ${why}. ${hostCostText} To keep it, run "leasehold hold add ${instance.id} --reason TEXT".`,
    evidence: { ref: attempt.ref, idleSince },
  })
}

/** A host with a sign gets no removal, because it would take no leases while that waits. */
const reportKeptHost = (tx: Tx, { instance, attempt }: Pick<HostRecord, 'instance' | 'attempt'>, signs: readonly Sign[]): Promise<void> => {
  const by = redact(signs.map(signText).join('; '))
  const codes = signs.map(({ code }) => code)
  return reportKeptFinding(tx, {
    code: 'kept',
    project: instance.project,
    scope: attempt.scope,
    target: instanceTarget(instance),
    message: `the idle host ${attempt.native_id} is kept from its release (${by}), and still takes leases. ${hostCostText} ${remedyText(codes, instance.id)}`,
    evidence: { ref: attempt.ref, by, signs: codes },
  })
}

export const tendHost = async (context: EngineContext, lock: RowLock, work: ProvisionWork, provider: Provider): Promise<void> => {
  const { attempt } = work
  const identity = attempt ? identityOf(attempt) : null
  if (!attempt || !identity) return
  const check = await verifyBox(context, work, attempt, provider, identity, lock.signal)
  const subject = { attempt, provider, config: work.config, standing: 'own' } as const
  const signs = check.kind === 'ours' ? findSigns({ ...(await keepingOf(context, subject, [check.found])), block: null }) : []
  await context.store.write(async (tx) => {
    const fresh = await reload(tx, lock, work)
    if (!fresh) return
    const isIdle = check.kind === 'ours' && (check.found.inUse ?? null) === null
    const idleSince = idleSinceAfter(isIdle ? 'empty' : check.kind === 'unknown' ? 'failed' : 'other', fresh.instance.idle_since, tx.now)
    const instance = { ...fresh.instance, idle_since: idleSince }
    const host = await hostRecord(tx, instance)
    if (check.kind !== 'unknown') await reportIfForgotten(context, tx, host, signs)
    const at = isIdle ? await releaseAt(context, tx, host, tx.now) : null
    const isDue = typeof at === 'number' && at <= expiryTime(tx, tx.now)
    if (isDue && signs.length > 0) await reportKeptHost(tx, { instance, attempt }, signs)
    else if (check.kind !== 'unknown' && instance.state === 'idle') await resolveAbout(tx, 'instance', [instance.id], 'kept')
    const cause = check.kind === 'ended' ? 'host-vanished' : isDue && signs.length === 0 ? 'host-idle' : null
    const stays = instance.state === 'idle' && cause === null
    await updateInstance(tx, instance.id, { ...unlocked(stays ? tx.now + upkeepMs : null), idle_since: idleSince })
    if (instance.state === 'idle' && cause !== null) await openRemovals(tx, [{ instance, lease: null, attempt, cause }])
  })
  context.signals.wake('remove')
}
