/** The rows of one ref as a tree of facts, each with its source and time. */
import { briefDuration } from '../../lib/duration.ts'
import type { ExplanationNode } from '../../model/explain/index.ts'
import { hardEnd } from '../../model/lease/clocks.ts'
import { isLive } from '../../model/lease/index.ts'
import { removalStateTexts, responseText } from '../../model/removal/state.ts'
import { isNewerThanBackup, type AttemptRow } from '../../store/attempts.ts'
import type { AuditRecord } from '../../store/audit.ts'
import type { FindingRow } from '../../store/findings.ts'
import type { FreezeRow, HoldRow } from '../../store/holds.ts'
import type { LeaseRow } from '../../store/leases.ts'
import type { RemovalRow } from '../../store/removals.ts'
import type { Owner } from './owner.ts'
import { node } from './types.ts'

export const endOfLife = (lease: LeaseRow): number => hardEnd({ createdAt: lease.created_at, ttlSeconds: lease.ttl_seconds })

export const leaseNode = (lease: LeaseRow, shownState = lease.state): ExplanationNode => {
  const live = isLive(lease.state)
  return node('lease', lease.updated_at, `lease ${lease.id} (${lease.slug}) of ${lease.owner_name ?? lease.owner} is ${shownState}`, [
    node('lease', lease.created_at, 'Created'),
    node('lease', lease.last_touched_at, `Last heartbeat; idle timeout is ${briefDuration(lease.idle_seconds * 1000)}`),
    live ? node('lease', lease.expires_at, 'Expires unless renewed') : null,
    live ? node('lease', endOfLife(lease), `TTL of ${briefDuration(lease.ttl_seconds * 1000)} ends`) : null,
    lease.ended_at === null ? null : node('lease', lease.ended_at, `Ended as ${lease.state}`),
    lease.retained_at === null || lease.release_deletes !== 0 ? null : node('lease', lease.retained_at, 'Released with the box retained'),
    lease.failure_code === null ? null : node('lease', lease.ended_at, `Failed: ${lease.failure_code}: ${lease.failure_error ?? ''}`),
    lease.may_exist === 1 ? node('lease', lease.updated_at, 'A resource may exist: the result of the create call is unknown') : null,
  ])
}

const identityText = (attempt: AttemptRow): string =>
  `${attempt.kind ?? 'resource'} ${attempt.native_id} (${attempt.immutable_id ?? 'no immutable id'}) in ${attempt.location} of ${attempt.scope}`

/** A check proves absence only for that moment: the resource may still appear later. */
export const absentText = (attempt: Pick<AttemptRow, 'called_at' | 'native_id'>): string => {
  if (attempt.called_at === null) return 'the provider was never called'
  if (attempt.native_id !== null) return 'the recorded resource was gone at the last check'
  return 'no resource was found; if one appears later, a sweep will evaluate it'
}

const outcomeTexts: Record<Exclude<AttemptRow['outcome'], 'absent'>, string> = {
  open: 'is open',
  bound: 'is bound',
  abandoned: 'was abandoned and may have created a resource',
}

const newerNode = (attempt: AttemptRow): ExplanationNode =>
  node('attempt', attempt.opened_at, `attempt ${attempt.id} is newer than the restored backup, and was recorded by a sweep`, [
    attempt.native_id === null ? null : node('attempt', attempt.opened_at, `Recorded ${identityText(attempt)}`),
  ])

const attemptNode = (attempt: AttemptRow, bound: boolean): ExplanationNode =>
  node(
    'attempt',
    attempt.ended_at ?? attempt.opened_at,
    `attempt ${attempt.number} (${attempt.id}) ${attempt.outcome === 'absent' ? `has ended: ${absentText(attempt)}` : outcomeTexts[attempt.outcome]}${bound ? '; its resource is the box' : ''}`,
    [
      node('attempt', attempt.opened_at, 'Started'),
      attempt.called_at === null ? null : node('attempt', attempt.called_at, 'Called the provider'),
      attempt.native_id === null ? null : node('attempt', attempt.ended_at ?? attempt.called_at, `Recorded ${identityText(attempt)}`),
      attempt.error === null ? null : node('attempt', attempt.ended_at ?? attempt.called_at, `Error: ${attempt.error}`),
      attempt.outcome === 'open' ? node('attempt', attempt.deadline_at, 'Deadline') : null,
      attempt.absent_since === null
        ? null
        : node('attempt', attempt.absent_since, `Not found in ${attempt.absent_count} consecutive checks since this time`),
      attempt.ended_at === null ? null : node('attempt', attempt.ended_at, 'Ended'),
    ],
  )

interface AuditBody {
  kind?: string
  request?: string
  identity?: { nativeId?: string }
  absent?: { nativeId?: string }
  proof?: string
  why?: string
  error?: string
  by?: string
}

const auditNode = (record: AuditRecord): ExplanationNode => {
  const body = JSON.parse(record.body) as AuditBody
  if (record.kind === 'proof')
    return node(
      'audit',
      record.at,
      `Verified deletion of ${body.absent?.nativeId ?? 'the resource'}: ${body.proof ?? 'no evidence recorded'}`,
    )
  const detail = body.why ?? body.error ?? body.by
  const fact =
    record.kind === 'intent'
      ? `Recorded intent to delete ${body.identity?.nativeId ?? 'the resource'}`
      : `${responseText(body)}${detail === undefined ? '' : `: ${detail}`}`
  return node('audit', record.at, fact)
}

const lastChange = (removal: RemovalRow): number =>
  removal.gone_at ?? Math.max(removal.opened_at, removal.started_at ?? 0, removal.accepted_at ?? 0, removal.failed_at ?? 0)

const removalNode = (removal: RemovalRow, audit: readonly AuditRecord[]): ExplanationNode =>
  node('removal', lastChange(removal), `removal ${removal.id} ${removalStateTexts[removal.state]} (cause: ${removal.cause})`, [
    node('removal', removal.opened_at, 'Requested'),
    ...audit.filter((record) => record.removal_id === removal.id).map(auditNode),
    removal.accepted_at === null ? null : node('removal', removal.accepted_at, 'Accepted by the provider'),
    removal.error === null
      ? null
      : node(
          'removal',
          removal.failed_at,
          `${removal.failures === 0 ? 'Last error' : `Failed ${removal.failures} consecutive times; last error`}: ${removal.error}`,
        ),
    removal.retry_at === null ? null : node('removal', removal.retry_at, 'Next retry'),
    removal.state === 'gave-up' ? node('removal', removal.failed_at, 'Retries exhausted') : null,
    removal.closed_at === null
      ? null
      : node('removal', removal.closed_at, `Closed by ${removal.closed_by ?? 'an unknown user'}: ${removal.closed_reason ?? ''}`),
    removal.held_by === null ? null : node('removal', removal.due_at, `Blocked by ${removal.held_by}; next check`),
    removal.gone_at === null ? null : node('removal', removal.gone_at, 'Deletion verified'),
  ])

export const holdNode = (hold: HoldRow): ExplanationNode =>
  node('hold', hold.created_at, `Hold ${hold.id} on ${hold.target_type} ${hold.target_id}, added by ${hold.created_by}: ${hold.reason}`, [
    hold.until_at === null ? null : node('hold', hold.until_at, 'Hold expires'),
  ])

export const freezeNode = (freeze: FreezeRow): ExplanationNode =>
  node(
    'hold',
    freeze.created_at,
    `${freeze.created_by} froze all deletions${freeze.scope === '*' ? '' : ` in ${freeze.scope}`}: ${freeze.reason}`,
  )

export const findingNode = (finding: FindingRow): ExplanationNode =>
  node('finding', finding.last_seen_at, `finding ${finding.id} (${finding.code}) on ${finding.target_id}: ${finding.message}`)

/** The facts from the ledger, instance, attempts, lease, removals, findings, holds and freezes. */
export const ownerNodes = (owner: Owner): ExplanationNode[] => {
  const { ledger, instance } = owner
  const nodes = [
    node(
      'ledger',
      ledger.issued_at,
      `ref ${owner.ref} was issued to ${ledger.owner_name} (${ledger.owner_id}) of project ${ledger.project}`,
      [ledger.owner_closed_at === null ? null : node('ledger', ledger.owner_closed_at, 'The box that owned this ref ended')],
    ),
    instance === null
      ? node('instance', owner.readAt, `Box record ${ledger.owner_id} is missing`)
      : node('instance', instance.changed_at, `box record ${instance.id} is ${instance.state}`, [
          instance.terminated_at === null
            ? null
            : node('instance', instance.terminated_at, 'Terminated: no resource was found at the last check'),
          instance.gave_up_at === null ? null : node('instance', instance.gave_up_at, 'Deletion retries exhausted'),
        ]),
    owner.lease === null ? null : leaseNode(owner.lease),
    ...owner.attempts.map((attempt) =>
      isNewerThanBackup(attempt) ? newerNode(attempt) : attemptNode(attempt, instance?.attempt_id === attempt.id),
    ),
    ...owner.events.map((event) => node('event', event.at, `${event.code}: ${event.message}`)),
    ...owner.removals.map((removal) => removalNode(removal, owner.audit)),
    ...owner.findings.map(findingNode),
    ...owner.holds.map(holdNode),
    ...owner.freezes.map(freezeNode),
  ]
  return nodes.filter((one) => one !== null)
}
