/**
 * The registry of stable codes for all events and findings. An event's text is one line in the past tense. It omits the actor and the
 * target, which have their own fields.
 */
import { counted } from '../lib/counted.ts'
import { leftByForkText } from './installation/stop.ts'
import type { CapView } from './wire/index.ts'

export type Level = 'info' | 'warning' | 'error'

interface Entry<Payload> {
  level: Level
  text: (payload: Payload) => string
}
const entry = <Payload>(level: Level, text: (payload: Payload) => string): Entry<Payload> => ({ level, text })

interface GaveUp {
  name: string
  id: string
  backend: string
  /** How long the deletion was retried; 0 if it could not be attempted. */
  minutes: number
  error: string
}
const sentence = (text: string): string => `${`${text}`.trim().replace(/\.+$/, '')}.`
const gaveUp = (p: GaveUp): string =>
  `Gave up terminating box ${p.name} (${p.id}) on ${p.backend} after ${p.minutes} min: ${sentence(p.error)}`

interface Ran {
  program: string
  job: string | null
}
const ranText = (p: Ran): string => (p.job === null ? `Command ${p.program}` : `Job ${p.job} (${p.program})`)
const capUsage = (p: CapView): string =>
  `Project ${p.project} has spent ${(Math.round(p.spent * 100) / 100).toFixed(2)} of its monthly cap of ${p.amount} ${p.currency}`

export const eventCodes = {
  'lease.created': entry<{ provider: string; ttlSeconds: number; idleSeconds: number }>(
    'info',
    (p) => `Lease reserved on ${p.provider} with TTL ${p.ttlSeconds} s and idle timeout ${p.idleSeconds} s`,
  ),
  'lease.active': entry<{ cloudId: string; adopted: boolean }>('info', (p) =>
    p.adopted ? `Box ${p.cloudId} rediscovered after an interruption and adopted` : `Box ${p.cloudId} ready`,
  ),
  'lease.released': entry<{ retained: boolean; returned?: boolean; reason?: string }>('info', (p) => {
    const fate = p.retained ? 'retained' : 'to be deleted'
    return `Lease released, box ${p.returned ? 'to be wiped for its fleet' : fate}${p.reason ? `: ${p.reason}` : ''}`
  }),
  'lease.extended': entry<{ bySeconds: number; ttlSeconds: number; endsAt: string }>(
    'info',
    (p) => `TTL extended by ${p.bySeconds} s, to ${p.endsAt}`,
  ),
  'lease.retained': entry<Record<never, never>>('info', () => 'The kept box of the ended lease was retained, and can be entered again'),
  'lease.unretained': entry<Record<never, never>>('info', () => 'Retained box released, to be deleted'),
  'lease.expired': entry<{ clock: 'idle' | 'ttl' }>('info', (p) =>
    p.clock === 'ttl' ? 'Lease expired: TTL reached' : 'Lease expired: idle timeout reached',
  ),
  'lease.idle': entry<{ idleSeconds: number; leftSeconds: number; endsAt: string }>(
    'warning',
    (p) =>
      `Lease is close to its idle timeout of ${p.idleSeconds} s; it expires in ${p.leftSeconds} s, at ${p.endsAt}, unless a heartbeat renews it`,
  ),
  'lease.ending': entry<{ owner: string; leftSeconds: number; endsAt: string; action: 'extend' | 'save'; command: string }>(
    'warning',
    (p) =>
      `Lease of ${p.owner} reaches its TTL at ${p.endsAt}; ${p.action === 'extend' ? 'add time' : 'it cannot be extended, so save its files'} with "${p.command}"`,
  ),
  'lease.failed': entry<{ code: string; error: string }>('error', (p) => `Lease failed (${p.code}): ${p.error}`),
  'lease.cancelled': entry<Record<never, never>>('info', () => 'Create cancelled'),
  'run.detached': entry<Ran>('info', (p) => `${ranText(p)} started detached`),
  'run.ended': entry<Ran & { durationMs: number; exitStatus: number | null }>('info', (p) =>
    p.exitStatus === null
      ? `${ranText(p)} left without an exit status after ${p.durationMs / 1000} s`
      : `${ranText(p)} exited with status ${p.exitStatus} after ${p.durationMs / 1000} s`,
  ),
  'attempt.uncertain': entry<{ number: number; error: string }>(
    'warning',
    (p) => `Attempt ${p.number} has an unknown outcome and may have created a resource: ${p.error}`,
  ),
  'attempt.found': entry<{ number: number; cloudId: string; verdict: 'adopt' | 'take-back' }>(
    'warning',
    (p) => `Attempt ${p.number} found by its ref as ${p.cloudId}: ${p.verdict === 'adopt' ? 'adopted' : 'to be deleted'}`,
  ),
  'attempt.failed': entry<{ number: number; error: string }>('warning', (p) => `Attempt ${p.number} failed: ${p.error}`),
  'attempt.waiting': entry<{ number: number; reason: string }>('warning', (p) => `Attempt ${p.number} is waiting: ${p.reason}`),
  'attempt.absent': entry<{ number: number }>(
    'info',
    (p) => `Attempt ${p.number} ended: no resource appeared within the provider's consistency window`,
  ),
  'attempt.late': entry<{ number: number; cloudId: string }>(
    'warning',
    (p) => `Resource ${p.cloudId} from attempt ${p.number} appeared late and will be deleted`,
  ),
  'removal.opened': entry<{ cause: string }>('info', (p) => `Removal requested: ${p.cause}`),
  'removal.accepted': entry<{ cloudId: string }>('info', (p) => `Removal of ${p.cloudId} accepted by the provider`),
  'removal.failed': entry<{ failures: number; error: string; retryAt: string }>(
    'warning',
    (p) => `Removal failed (${p.failures} in a row), next retry at ${p.retryAt}: ${p.error}`,
  ),
  'removal.scaled': entry<{ until: string }>(
    'warning',
    (p) => `Services, if any, were scaled to zero; nothing is deleted before ${p.until}`,
  ),
  'removal.disk-waits': entry<{ cloudId: string; until: string; command: string }>(
    'warning',
    (p) => `The machine vanished for an unknown cause, so disk ${p.cloudId} is kept until ${p.until}. To keep it longer: ${p.command}`,
  ),
  'removal.held': entry<{ by: string }>('warning', (p) => `Removal blocked by ${p.by}`),
  'keeping.discarded': entry<{ signs: string; reason: string }>('warning', (p) => `Approved deletion despite ${p.signs}: ${p.reason}`),
  'keeping.machine-gone': entry<{ machine: string }>('warning', (p) => `The kept ${p.machine} is gone, and Leasehold did not delete it`),
  'removal.gone': entry<{ cloudId: string; proof: string }>('info', (p) => `Verified deletion of ${p.cloudId}: ${p.proof}`),
  'removal.member-gone': entry<{ cloudId: string; proof: string; left: number }>(
    'info',
    (p) => `Verified that ${p.cloudId} is gone, ${p.left} left in its group: ${p.proof}`,
  ),
  'removal.continued': entry<{ cause: string }>('info', (p) => `Removal resumed after its retries were exhausted: ${p.cause}`),
  'removal.absence-acknowledged': entry<{ missing: string; reason: string }>(
    'warning',
    (p) => `Absence of ${p.missing} acknowledged, removal resumed: ${p.reason}`,
  ),
  'removal.acknowledgement-lapsed': entry<{ missing: string; by: string }>(
    'warning',
    (p) => `${p.missing} reappeared, so the acknowledgement of its absence by ${p.by} no longer applies`,
  ),
  'removal.overtaken': entry<{ cloudId: string }>(
    'warning',
    (p) => `This removal does not cover ${p.cloudId}, which the attempt recorded; a separate removal will delete it`,
  ),
  'removal.left-to-sweeps': entry<{ cloudId: string }>(
    'warning',
    (p) =>
      `The discovered resources were deleted, but deletion of ${p.cloudId}, which the attempt recorded, is not verified; sweeps will evaluate it separately`,
  ),
  'removal.closed': entry<{ reason: string; left: string }>(
    'warning',
    (p) => `Removal closed manually without verifying deletion: ${p.reason}; left behind: ${p.left}`,
  ),
  'removal.dropped': entry<{ why: string }>('warning', (p) => `Removal cancelled, resource to be re-evaluated: ${p.why}`),
  'removal.needs-person': entry<{ error: string }>('error', (p) => `Removal stopped for manual review: ${p.error}`),
  // These two name their box, because they are read without context.
  'terminate.gave-up.cleanup-retries': entry<GaveUp>('warning', (p) => `${gaveUp(p)} Orphan cleanup will retry deleting it.`),
  'terminate.gave-up.manual': entry<GaveUp & { how: string }>('error', (p) => `${gaveUp(p)} Terminate it manually: ${sentence(p.how)}`),
  'finding.opened': entry<{ code: string; message: string }>('warning', (p) => `Finding ${p.code}: ${p.message}`),
  'finding.changed': entry<{ code: string; message: string }>('warning', (p) => `Finding ${p.code} changed: ${p.message}`),
  'finding.standing': entry<{ code: string; message: string; timesSeen: number }>(
    'warning',
    (p) => `Finding ${p.code} is still open, seen ${p.timesSeen} times: ${p.message}`,
  ),
  'finding.resolved': entry<{ code: string; reason?: string }>(
    'info',
    (p) => `Finding ${p.code} resolved${p.reason ? `: ${p.reason}` : ''}`,
  ),
  'finding.dismissed': entry<{ code: string; reason: string }>('info', (p) => `Finding ${p.code} dismissed: ${p.reason}`),
  'plan.approved': entry<{ removals: number; reason: string }>('warning', (p) => `Plan of ${p.removals} removals approved: ${p.reason}`),
  'plan.dropped': entry<{ pending: number; begun: number; reason: string }>(
    'warning',
    (p) =>
      `Plan cancelled: ${p.pending} pending removals dropped, ${p.begun} started removals closed before any provider call: ${p.reason}`,
  ),
  'plan.begun': entry<{ begun: number; dropped: number; pending: number }>(
    'info',
    (p) => `Approved plan: ${p.begun} removals started, ${p.dropped} dropped because they changed, ${p.pending} not seen yet`,
  ),
  'retain.overdue': entry<{ retainedAt: string; retainUntil: string }>(
    'warning',
    (p) => `Box retained since ${p.retainedAt}, past its reminder time of ${p.retainUntil}; delete it with "leasehold stop --delete"`,
  ),
  'clock.downtime': entry<{ gapSeconds: number; moved: number }>(
    'warning',
    (p) => `No coordinator ran for ${p.gapSeconds} s; ${p.moved} idle deadlines extended, because downtime does not count as idle time`,
  ),
  'clock.jumped': entry<{ seconds: number }>(
    'error',
    (p) => `The clock jumped ${p.seconds} s ahead; with PostgreSQL, expiry is paused until it is corrected or the coordinator restarts`,
  ),
  'clock.agreed': entry<Record<never, never>>('info', () => 'The clock was corrected, and expiry is not paused'),
  'fleet.created': entry<{ backend: string; size: number; ttlSeconds: number }>(
    'info',
    (p) => `Fleet created: a warm pool of ${p.size} boxes on ${p.backend}, each supporting a TTL of at least ${p.ttlSeconds} s`,
  ),
  'fleet.scaled': entry<{ from: number; to: number }>('info', (p) => `Fleet scaled from ${p.from} to ${p.to}`),
  'fleet.paused': entry<Record<never, never>>('info', () => 'Fleet paused: no boxes are created or replaced'),
  'fleet.resumed': entry<{ after: string }>('info', (p) => `Fleet resumed after it was ${p.after}`),
  'fleet.held': entry<{ why: string }>(
    'error',
    (p) => `Fleet held by the churn breaker, only trial boxes are created until one works or it is resumed: ${p.why}`,
  ),
  'fleet.replace-requested': entry<{ box: string }>('info', (p) => `Replacement of box ${p.box} requested`),
  'fleet.deleted': entry<Record<never, never>>('info', () => 'Fleet deleted; its unleased boxes will be deleted'),
  'fleet.box-ready': entry<{ cloudId: string; adopted: boolean }>('info', (p) =>
    p.adopted ? `Box ${p.cloudId} rediscovered after an interruption and adopted` : `Box ${p.cloudId} ready to lease`,
  ),
  'fleet.box-returned': entry<{ cloudId: string; proof: string }>('info', (p) => `Box ${p.cloudId} wiped and ready again: ${p.proof}`),
  'fleet.wipe-failed': entry<{ cloudId: string; why: string }>(
    'warning',
    (p) => `Wipe of box ${p.cloudId} could not be verified, box to be deleted: ${p.why}`,
  ),
  'hold.added': entry<{ reason: string; until: string | null }>(
    'info',
    (p) => `Hold added${p.until ? ` until ${p.until}` : ''}: ${p.reason}`,
  ),
  'hold.removed': entry<Record<never, never>>('info', () => 'Hold removed'),
  'freeze.added': entry<{ scope: string; reason: string }>(
    'warning',
    (p) => `Removals frozen in ${p.scope === '*' ? 'every scope' : p.scope}: ${p.reason}`,
  ),
  'freeze.removed': entry<{ scope: string }>('info', (p) => `Freeze lifted in ${p.scope === '*' ? 'every scope' : p.scope}`),
  'installation.stopped': entry<{ scope: string; why: string }>(
    'error',
    (p) =>
      `All removals stopped in ${p.scope === '*' ? 'every scope' : p.scope} until an admin confirms which database is authoritative: ${p.why}`,
  ),
  'installation.failover-accepted': entry<{ from: number; to: number }>(
    'warning',
    (p) => `PostgreSQL failover from timeline ${p.from} to ${p.to} accepted: the last commit of a running coordinator survived it`,
  ),
  'installation.adopted': entry<{ epoch: number; reason: string }>(
    'warning',
    (p) => `Database adopted as authoritative from epoch ${p.epoch}; removals resumed: ${p.reason}`,
  ),
  'installation.forked': entry<{ from: string; to: string; reason: string; left?: string[] }>(
    'warning',
    (p) =>
      `Database forked from installation ${p.from} as ${p.to}; it owns no resources and will not modify those of ${p.from}: ${p.reason}${Array.isArray(p.left) ? `; ${leftByForkText(p.left)}` : ''}`,
  ),
  'installation.key-rotated': entry<{ key: string; reason: string }>('info', (p) => `Tag signing key rotated to ${p.key}: ${p.reason}`),
  'sweep.let-pass': entry<{ why: string; reason: string }>(
    'warning',
    (p) => `Inventory sanity check overridden for one sweep (${p.why}): ${p.reason}`,
  ),
  'token.created': entry<{ role: string }>('info', (p) => `Token created with role ${p.role}`),
  'token.revoked': entry<Record<never, never>>('info', () => 'Token revoked'),
  'project.created': entry<Record<never, never>>('info', () => 'Project created'),
  'project.updated': entry<{ monthlyCap: string }>('info', (p) => `Monthly cap set to ${p.monthlyCap}`),
  'project.limited': entry<{ maxTtlSeconds: number | null; allowRetain: boolean }>(
    'info',
    (p) => `Limits set: maxTtl ${p.maxTtlSeconds === null ? 'none' : `${p.maxTtlSeconds} s`}, allowRetain ${p.allowRetain ? 'on' : 'off'}`,
  ),
  'project.cap-warning': entry<CapView>('warning', (p) => `${capUsage(p)}; a new lease that could exceed it is refused`),
  'project.cap-reached': entry<CapView>(
    'error',
    (p) => `${capUsage(p)}; new leases ${p.spent < p.amount ? 'that could exceed it ' : ''}are refused, and existing ones keep running`,
  ),
  'notification.set-aside': entry<{ target: string; events: number; firstSeq: number; error: string }>(
    'warning',
    (p) => `Set aside ${counted(p.events, 'event')} from number ${p.firstSeq}, which target ${p.target} refused: ${p.error}`,
  ),
  'project.deleted': entry<Record<never, never>>('info', () => 'Project deleted; its backends are draining'),
  'backend.created': entry<{ provider: string; scope: string | null }>(
    'info',
    (p) => `Backend created for ${p.provider}${p.scope ? `, account ${p.scope}` : ''}`,
  ),
  'host.requested': entry<{ type: string; zone: string }>('info', (p) => `Dedicated host requested: ${p.type} in ${p.zone}`),
  'host.allocated': entry<{ cloudId: string; adopted: boolean }>('info', (p) => `Dedicated host ${p.cloudId} allocated`),
  'backend.updated': entry<{ settings: string }>('info', (p) => `Backend updated: ${p.settings}`),
  'backend.left-account': entry<{ scope: string; machines: string }>(
    'warning',
    (p) => `Account ${p.scope} is no longer swept by this backend; these may still exist and be billed: ${p.machines}`,
  ),
  'backend.deleted': entry<Record<never, never>>('info', () => 'Backend deleted and draining'),
  'applications.loaded': entry<{ applications: number; source: string; commit: string | null }>(
    'info',
    (p) => `App set loaded from ${p.source}${p.commit ? ` at ${p.commit}` : ''}: ${counted(p.applications, 'application')}`,
  ),
  'applications.unreadable': entry<{ source: string; why: string; stale: boolean }>(
    'warning',
    (p) => `Failed to load the app set from ${p.source} (${p.stale ? 'the previous one stays in use' : 'nothing is deployed'}): ${p.why}`,
  ),
  'applications.empty': entry<{ source: string }>(
    'warning',
    (p) => `App set in ${p.source} is empty: its former applications are not pruned without confirmation`,
  ),
  'applications.writing': entry<{ swarm: string; epoch: number }>('info', (p) => `Controller active on Swarm ${p.swarm}, epoch ${p.epoch}`),
  'applications.report-only': entry<{ swarm: string; code: string; why: string }>(
    'warning',
    (p) => `Controller is read-only on Swarm ${p.swarm} (${p.code}): ${p.why}`,
  ),
  'application.added': entry<{ swarm: string }>(
    'info',
    (p) => `Application added to the app set${p.swarm ? `, for Swarm ${p.swarm}` : ''}`,
  ),
  'application.removed': entry<Record<never, never>>(
    'info',
    () => 'Application removed from the app set; its resources remain unless pruned',
  ),
  'application.requested': entry<{ plan: string | null }>('info', (p) => `Sync requested${p.plan ? ` for plan ${p.plan}` : ''}`),
  'application.request-ended': entry<{ outcome: string; text: string }>('info', (p) => `Requested sync finished (${p.outcome}): ${p.text}`),
  'application.out-of-sync': entry<{ commit: string; releases: string }>(
    'info',
    (p) => `Commit ${p.commit} is out of sync and needs a manual sync: ${p.releases}`,
  ),
  'application.sync-started': entry<{ commit: string; plan: string }>('info', (p) => `Sync to commit ${p.commit} started, plan ${p.plan}`),
  'application.synced': entry<{ commit: string; releases: string; warnings: string }>(
    'info',
    (p) => `Synced to commit ${p.commit}: ${p.releases}${p.warnings ? `. Warnings: ${p.warnings}` : ''}`,
  ),
  'application.sync-waiting': entry<{ why: string }>('warning', (p) => `Commit not deployed: ${p.why}`),
  'application.sync-failed': entry<{ failures: number; error: string }>(
    'warning',
    (p) => `Reconciliation failed (${p.failures} in a row): ${p.error}`,
  ),
  'application.recovered': entry<{ failures: number }>('info', (p) => `Reconciliation succeeded after ${p.failures} failed`),
  'application.drifted': entry<{ what: string }>('warning', (p) => `Drift detected: ${p.what}`),
  'application.drift-ended': entry<Record<never, never>>('info', () => 'Drift resolved'),
  'application.degraded': entry<{ health: string; what: string }>('warning', (p) => `Health ${p.health}: ${p.what}`),
  'application.healthy': entry<Record<never, never>>('info', () => 'Healthy again'),
  'application.service-bound': entry<{ service: string; node: string }>(
    'info',
    (p) =>
      `Service ${p.service} was bound to node ${p.node}, which has its data. To let it run on any node, add leasehold-local-data: disposable or shared to its deploy.labels`,
  ),
  'application.service-moved': entry<{ service: string; volume: string; why: string }>('warning', (p) => `Volume warning: ${p.why}`),
  'application.pruned': entry<{ release: string; rule: string; deleted: string; left: string; residual: boolean }>(
    'warning',
    (p) =>
      `Pruned${p.residual ? ' (residual)' : ''} ${p.release}, ${p.rule}: ${p.deleted || 'no object was deleted'}${p.left ? `; ${p.left}` : ''}`,
  ),
  'application.volumes-retained': entry<{ release: string; until: string; why: string }>(
    'warning',
    (p) => `Pruned the stack of ${p.release}: ${p.why}`,
  ),
  'application.prune-failed': entry<{ release: string; error: string }>(
    'warning',
    (p) => `Prune of ${p.release} failed, the next sweep will retry: ${p.error}`,
  ),
  'applications.bad-signature': entry<{ swarm: string; why: string }>('warning', (p) => `Invalid signature on Swarm ${p.swarm}: ${p.why}`),
  'applications.prune-held': entry<{ swarm: string; why: string }>('info', (p) => `Prune blocked on Swarm ${p.swarm}: ${p.why}`),
} as const

export type EventCode = keyof typeof eventCodes
export type EventPayload<C extends EventCode> = Parameters<(typeof eventCodes)[C]['text']>[0]

/** Deletion events, like deletion audit records, are kept forever regardless of the retention settings. */
export const isKeptForever = (code: string): boolean => code.startsWith('removal.') || code.startsWith('terminate.')

/** Always one line, whatever a provider or user put into the payload. */
export const eventText = <C extends EventCode>(code: C, payload: EventPayload<C>): string =>
  (eventCodes[code] as Entry<EventPayload<C>>)
    .text(payload)
    .replace(/[\s\p{Cc}]+/gu, ' ')
    .trim()

/** A finding is open while its condition holds, and resolves automatically afterwards. */
export const findingCodes = {
  contradiction: 'A resource has a ref of this installation, but the ownership evidence conflicts. The resource is not modified.',
  'retained-overdue': 'A box retained on release is past its reminder time.',
  kept: 'A label, flag, protection or attachment at the provider keeps a resource that would otherwise be deleted.',
  'kept-overdue': 'A resource has been kept from deletion for over a day, or its project does not allow retention.',
  'host-idle': 'A dedicated host has been idle and releasable for three days, and nothing will release it.',
  'backstop-due': 'A machine is being kept, but its backstop could not be postponed and will destroy it.',
  'expiry-paused': "The database's clock jumped ahead, so a coordinator ends no lease or hold, and runs no sweep.",
  'backstop-lost': 'A leased machine has lost its backstop, so only a running coordinator will end it.',
  orphan: 'A resource is no longer needed, and two independent facts verify that this installation manages it.',
  undeclared: 'Signed records show that this installation manages a release or object that git no longer declares.',
  'prune-unfinished': 'A removal on a Swarm failed or left resources behind. Every sweep retries it.',
  'swarm-stranded': 'A configured Swarm name now points to a different cluster, and releases remain on the previous one.',
  'bad-signature': 'A release record on a Swarm cannot be verified by its signature. It is ignored, and its release is not pruned.',
  'malformed-ref': 'A resource has a ref tag with an invalid value.',
  untracked: 'A resource with Leasehold labels that this database cannot claim is long past its expiry. It is never deleted.',
  stuck: 'A create has been pending far longer than an attempt may take, or it is unknown whether an attempt created a resource.',
  protected: 'A resource would be an orphan but is protected from deletion.',
  'left-behind': 'A manually closed removal left resources behind. They are not deleted automatically.',
  'not-seen': 'An expected box was absent from a complete inventory. Lookups by id will confirm whether it is missing.',
  missing: 'A box no longer exists or can never run again, and this installation did not end it.',
  'scope-stranded': 'A backend now points to a different account than the one that contains its boxes.',
  'denied-kind': 'Permission to list a resource kind was denied, so its resources are unknown.',
  'counts-implausible':
    'A listing returned far fewer resources than expected and failed the inventory sanity check. Its results are not used.',
  'plan-waiting': 'A deletion plan needs approval.',
  'fleet-kept': 'Signs at the provider keep so many unleased boxes of a fleet that it no longer replaces them.',
  'fleet-held':
    'Consecutive boxes of a fleet ended without being leased. Only trial boxes are created until one works or the fleet is resumed.',
  'removal-stuck': 'A removal has been retried for an hour, and the resource still exists or its deletion is unverified. Retries continue.',
  'removal-needs-person': 'A removal cannot finish without manual review.',
  elsewhere: 'The database was started in a different location and may be a copy. Removals of resources created before that are stopped.',
  rewound:
    'A managed resource exists that the database has no record of, so the database may be a restore or a copy. Removals in that scope are stopped.',
  'unexplained-absence':
    'A member of a group being deleted is missing, and no action of this installation explains it. The other members are not deleted.',
} as const
export type FindingCode = keyof typeof findingCodes
