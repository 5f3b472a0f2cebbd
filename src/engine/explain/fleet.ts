/** Explains a fleet's current size, and a lease whose box was returned to its fleet. */
import { fleetCauses } from '../../model/explain/fleet-outlook.ts'
import { forecastText } from '../../model/explain/forecast-text.ts'
import { forecastOf, type Cause } from '../../model/explain/forecast.ts'
import { step } from '../../model/explain/next-step.ts'
import { decideFleet, isReady, earlyEnds } from '../../model/fleet/index.ts'
import { replacementQueue } from '../../model/fleet/replace.ts'
import { findBackend } from '../../store/backends.ts'
import { fleetById, type FleetRow } from '../../store/fleets.ts'
import type { InstanceRow } from '../../store/instances.ts'
import { leasesOf, type LeaseRow } from '../../store/leases.ts'
import type { Session } from '../../store/store.ts'
import type { EngineContext } from '../context.ts'
import { readCreateError, readFleetState } from '../fleet/members.ts'
import type { Owner } from './owner.ts'
import { leaseNode } from './owner-tree.ts'
import { once } from './shared-reads.ts'
import { conclusionNode, node, type Explained } from './types.ts'
import { briefDuration } from '../../lib/duration.ts'

const memberNode = (row: InstanceRow, ready: boolean, blocked: string | undefined, retained: boolean) => {
  const state = row.wiping_since === null ? row.state : 'being wiped'
  const leaseText = row.lease_id === null ? '' : `, of lease ${row.lease_id}`
  return node('instance', row.changed_at, `box record ${row.id} (${row.name}) is ${state}${ready ? ' and ready' : ''}${leaseText}`, [
    blocked === undefined ? null : node('instance', row.changed_at, `Set aside, so neither leased nor counted: ${blocked}`),
    retained ? node('instance', row.changed_at, `Retained until "leasehold stop ${row.lease_id}"`) : null,
    // A retained box's backstop is postponed without updating `dead_at`.
    row.dead_at === null || retained ? null : node('instance', row.dead_at, 'Box expires unless renewed'),
    row.checked_at === null ? null : node('instance', row.checked_at, 'Last successful health check'),
  ])
}

const pausedText = 'The fleet is paused: no boxes are created or replaced.'

const summaryOf = (row: FleetRow, missing: number, surplus: number, outdated: number): { verdict: string; text: string } => {
  if (row.deleted_at !== null)
    return {
      verdict: 'ended',
      text: 'The fleet is deleted and draining: no boxes are created, and idle ones are deleted.',
    }
  if (row.held_at !== null)
    return {
      verdict: 'held',
      text: `The fleet has stopped creating boxes: ${row.held_why ?? 'no reason recorded'}.`,
    }
  if (row.paused_at !== null)
    return {
      verdict: 'held',
      text: pausedText,
    }
  if (outdated > 0)
    return {
      verdict: 'tracked',
      text: `The fleet replaces ${outdated} of its idle boxes, one at a time.`,
    }
  return {
    verdict: 'tracked',
    text:
      missing > 0
        ? `The fleet is ${missing} below its target size and will create the missing boxes.`
        : `The fleet is ${surplus > 0 ? `${surplus} above` : 'at'} its target size, counting pending boxes.`,
  }
}

const readFleet = (session: Session, context: EngineContext, row: FleetRow, now: number) =>
  once(session, `fleet ${row.id}`, async () => {
    const { facts, living: members, blocked, members: all } = await readFleetState(session, row, now)
    const backend = await findBackend(session, row.project, row.backend)
    const rearms = context.providers.get(backend?.provider ?? '')?.rearm !== undefined
    return { facts, members, blocked, all, causes: fleetCauses(facts, all, rearms, now) }
  })

/** Undefined unless the box is idle in a fleet that will delete it. */
export const fleetCauseOf = async (
  session: Session,
  context: EngineContext,
  { instance }: Owner,
  now: number,
): Promise<Cause | undefined> => {
  const row = instance?.state === 'idle' ? await fleetById(session, `${instance.project}/${instance.fleet}`) : undefined
  return instance && row ? (await readFleet(session, context, row, now)).causes.get(instance.id) : undefined
}

export const explainFleet = async (session: Session, context: EngineContext, row: FleetRow, now: number): Promise<Explained> => {
  const { facts, members, blocked, all, causes } = await readFleet(session, context, row, now)
  const surplus = [...causes.values()].filter(({ condition, latest }) => condition === 'fleet-surplus' && latest !== null).length
  const replaced = new Set(replacementQueue(all).map(({ id }) => id))
  const ready = new Set(all.filter((one) => !one.aside && !replaced.has(one.id) && isReady(one, row.ttl_seconds, now)).map(({ id }) => id))
  const summary = summaryOf(row, decideFleet(facts, all, now).create, surplus, replaced.size)
  const notes = members.flatMap(({ id, name }) => {
    const cause = blocked.has(id) ? undefined : causes.get(id)
    return cause ? [`Box ${name}: ${forecastText(forecastOf({ causes: [cause], next: [] }), now).join(' ')}`] : []
  })
  const leases = await leasesOf(session, members)
  const retained = new Set<string | null>(
    leases.filter((lease) => lease.state === 'released' && lease.release_deletes === 0).map(({ id }) => id),
  )
  const createError = await readCreateError(session, facts, all)
  const failures = createError === null ? [] : [`a failed box: ${createError}`]
  const isPaused = facts.paused && !facts.deleted
  const resume = step(`fleet scale ${row.name} --resume --project ${row.project}`, 'resume the fleet')
  const resize = step(`fleet scale ${row.name} SIZE --project ${row.project}`, 'no action is needed; to change its size')
  const next = facts.deleted ? [] : [isPaused || row.held_at !== null ? resume : resize]
  const outlook = { notes: isPaused ? [pausedText, ...notes] : notes, next }
  const earlyFailures = earlyEnds(facts, all, now)
  return {
    type: 'fleet',
    project: row.project,
    subject: `fleet ${row.id}`,
    verdict: summary.verdict,
    reason: null,
    heldBack: [...failures, ...new Set(blocked.values())].map((what) => ({ what, until: null })),
    next,
    outlook: outlook.notes.length > 0 ? outlook : undefined,
    tree: conclusionNode({ ...summary, reason: null }, now, [
      node(
        'instance',
        row.changed_at,
        `Target size ${row.size} on backend ${row.backend}; each box must support a TTL of ${briefDuration(row.ttl_seconds * 1000)}`,
      ),
      earlyFailures.length === 0
        ? null
        : node(
            'instance',
            Math.max(...earlyFailures.map((one) => one.changedAt)),
            `Boxes that failed early without serving a lease: ${earlyFailures.length} (latest)`,
          ),
      ...members.map((member) => memberNode(member, ready.has(member.id), blocked.get(member.id), retained.has(member.lease_id))),
    ]),
  }
}

/** Does not show the box's current holder to the former one. */
export const explainReturned = (lease: LeaseRow): Explained => {
  const text = `The box was wiped and returned to fleet ${lease.fleet ?? ''}. No data of the lease remains.`
  return {
    type: 'lease',
    project: lease.project,
    subject: `lease ${lease.id} (${lease.slug})`,
    verdict: 'gone',
    reason: null,
    heldBack: [],
    outlook: {
      standing: 'returned',
      next: [step(`explain ${lease.project}/${lease.fleet ?? ''}`, 'check the fleet')],
    },
    tree: conclusionNode({ verdict: 'gone', reason: null, text }, lease.returned_at ?? lease.updated_at, [leaseNode(lease)]),
  }
}
