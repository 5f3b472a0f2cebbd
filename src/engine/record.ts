/** Builds events and findings, which are written in the same transaction as the change that they report. */
import { uuidv7Hex } from '../lib/ids.ts'
import { eventCodes, eventText, type EventCode, type EventPayload, type FindingCode } from '../model/codes.ts'
import { resourceKey } from '../model/removal/identity.ts'
import { systemActor } from '../model/removal/evidence.ts'
import type { FindingEvidence } from '../model/findings/evidence.ts'
import type { EventTarget } from '../model/wire/index.ts'
import { appendEvents } from '../store/events.ts'
import type { NewEvent } from '../store/event-rows.ts'
import { markReported, resolveFindings, sight, type SweepColumns, type FindingOwner, type FindingRow } from '../store/findings.ts'
import type { FleetRow } from '../store/fleets.ts'
import type { InstanceRow } from '../store/instances.ts'
import type { LeaseRow } from '../store/leases.ts'
import type { Tx } from '../store/store.ts'

export type Target = EventTarget

export { systemActor }

/** What a finding is about. */
export const subjectOf = (row: FindingRow): Target => ({ type: row.target_type, id: row.target_id, name: row.target_name })

/** The project and targets of an event about a finding. */
export const aboutFinding = (row: FindingRow): { project: string | null; targets: Target[] } => ({
  project: row.project,
  targets: [{ type: 'finding', id: row.id, name: row.code }, subjectOf(row)],
})

export const leaseTarget = (lease: Pick<LeaseRow, 'id' | 'slug'>): Target => ({ type: 'lease', id: lease.id, name: lease.slug })
export const instanceTarget = (instance: Pick<InstanceRow, 'id' | 'name'>): Target => ({
  type: 'instance',
  id: instance.id,
  name: instance.name,
})

/** Each target has the key that holds use as its id, and the provider's id as its name. */
export const resourceTargets = (provider: string, resources: readonly { location: string; nativeId: string }[]): Target[] => [
  ...new Map(
    resources.map(({ location, nativeId }) => {
      const id = resourceKey(provider, location, nativeId)
      return [id, { type: 'resource', id, name: nativeId }]
    }),
  ).values(),
]
export const fleetTarget = (fleet: Pick<FleetRow, 'id' | 'name'>): Target => ({ type: 'fleet', id: fleet.id, name: fleet.name })

export const event = <C extends EventCode>(
  tx: Pick<Tx, 'now'>,
  code: C,
  payload: EventPayload<C>,
  about: { project: string | null; targets: Target[]; actor?: string },
): NewEvent => ({
  id: `ev_${uuidv7Hex(tx.now)}`,
  code,
  level: eventCodes[code].level,
  project: about.project,
  actor: about.actor ?? systemActor,
  message: eventText(code, payload),
  payload: payload as Record<string, unknown>,
  targets: about.targets,
})

export interface FindingAbout<C extends FindingCode> {
  code: C
  project: string | null
  scope: string | null
  target: Target
  message: string
  evidence: NoInfer<FindingEvidence<C>>
  /** A different fingerprint counts as a change of the finding. Default: the evidence. */
  fingerprint?: string
  /** Additional targets for the finding's events, such as the owner. */
  alsoTargets?: Target[]
  sweep?: SweepColumns
  /** An earlier finding reported the same condition, so opening this one emits no event. */
  wasReported?: boolean
}

/** Opens or updates a finding. Emits an event only when it appears or changes. */
export const reportFinding = async <C extends FindingCode>(tx: Tx, finding: FindingAbout<C>): Promise<void> => {
  const sighting = await sight(
    tx,
    {
      code: finding.code,
      project: finding.project,
      scope: finding.scope as never,
      target_type: finding.target.type,
      target_id: finding.target.id,
      target_name: finding.target.name,
      message: finding.message,
      evidence: finding.evidence,
      fingerprint: finding.fingerprint ?? JSON.stringify(finding.evidence),
      ...(finding.sweep ? { sweep: finding.sweep } : {}),
    },
    () => `fd_${uuidv7Hex(tx.now)}`,
  )
  if (sighting.kind === 'again') return
  await markReported(tx, sighting.row.id)
  if (sighting.kind === 'appeared' && finding.wasReported === true) return
  const targets = [{ type: 'finding', id: sighting.row.id, name: finding.code }, finding.target, ...(finding.alsoTargets ?? [])]
  const code = sighting.kind === 'appeared' ? 'finding.opened' : 'finding.changed'
  await appendEvents(tx, [event(tx, code, { code: finding.code, message: finding.message }, { project: finding.project, targets })])
}

export const resolveAbout = async (
  tx: Tx,
  targetType: string,
  targetIds: readonly string[],
  code: FindingCode | null = null,
  owner: FindingOwner = {},
): Promise<void> => {
  const resolved = await resolveFindings(tx, code, targetType, targetIds, owner)
  await appendEvents(
    tx,
    resolved.map((row) => event(tx, 'finding.resolved', { code: row.code }, aboutFinding(row))),
  )
}

/** Reports resources that have the instance's ref but that no attempt created. They are not modified. */
export const reportContradictions = async (
  tx: Tx,
  instance: Pick<InstanceRow, 'project' | 'scope' | 'provider' | 'id' | 'ref'>,
  contradictions: readonly { nativeId: string; location: string; why: string }[],
): Promise<void> => {
  for (const one of contradictions) {
    const key = resourceKey(instance.provider, one.location, one.nativeId)
    await reportFinding(tx, {
      code: 'contradiction',
      project: instance.project,
      scope: instance.scope,
      target: { type: 'resource', id: key, name: key },
      message: one.why,
      evidence: { ref: instance.ref, instance: instance.id, why: one.why },
    })
  }
}
