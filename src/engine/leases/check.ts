/**
 * The periodic check of active leases, independent of sweeps. One listing per location clears most machines; only those that it does not show are
 * read by id. A listing therefore never fails a lease, and a failed one only costs more reads.
 */
import { eachBounded } from '../../lib/bounded.ts'
import { admit } from '../budget/admit.ts'
import { withDeadline } from '../../lib/deadline.ts'
import { errorText } from '../../lib/redact.ts'
import { giveWay } from '../../lib/turns.ts'
import { whyBackstopLost } from '../../model/keeping/backstop.ts'
import type { Observation } from '../../model/health.ts'
import { cellKey } from '../../model/sweep/inventory.ts'
import type { BackendRow } from '../../store/backends.ts'
import { backendsToCheck, claimCheck, leasedMachines, type LeasedMachine } from '../../store/lease-checks.ts'
import { rethrowIfDeferred, WaitsForBudget } from '../budget/deferral.ts'
import type { EngineContext } from '../context.ts'
import { periodic, type Periodic } from '../pipeline/periodic.ts'
import { reportHealth, unreadAccount } from '../backends/health.ts'
import { createReach } from '../backends/reachability.ts'
import { withTiming } from '../backends/timing.ts'
import { checkMachines, type Checked, type Reads } from './check-machine.ts'
import { maySignify, reportForbiddenSigns } from './forbidden-signs.ts'
import { noticeListedSigns, signFields } from './listed-signs.ts'
import { reportLostBackstops, type ListedMachine } from './lost-backstops.ts'

const pageSize = 1_000
const listingDeadlineMs = 600_000
const concurrentBackends = 8

/** What the listings of one check have shown besides their machines. */
interface Seen {
  /** The refs of the machines that may have a sign of the keep rule. */
  marked: string[]
  /** The `cellKey` of each location whose machines were listed completely. */
  cells: string[]
  hasGap: boolean
}

/** The listed machines of one location that have not ended, by immutable id. The listing is abandoned once the machines are covered. */
const listMachines = async (
  { provider, config }: Checked,
  location: string,
  seen: Seen,
  signal: AbortSignal,
): Promise<Map<string, ListedMachine>> => {
  const listed = new Map<string, ListedMachine>()
  const isComplete = await withDeadline('listing machines', listingDeadlineMs, signal, async (inner) => {
    for await (const item of provider.list?.([location], config, { signal: inner, skipsDependents: true }) ?? []) {
      if (item.type === 'coverage' && item.coverage.kind === provider.ownerKind) return item.coverage.state.kind === 'complete'
      if (item.type !== 'page' || item.kind !== provider.ownerKind) continue
      const usable = item.resources.filter(({ existence, ended }) => existence !== 'gone' && ended === undefined)
      for (const one of usable)
        listed.set(one.resource.immutableId, {
          ...signFields(one),
          backstopLost: whyBackstopLost(provider, one),
          isStopped: one.power === 'stopped',
        })
      seen.marked.push(...item.resources.filter(maySignify).flatMap(({ tags }) => tags.ref ?? []))
    }
    return false
  }).catch(rethrowIfDeferred)
  if (isComplete) seen.cells.push(cellKey(location, provider.ownerKind))
  else seen.hasGap = true
  return listed
}

/** Machines that were not found before come first. The others start at a random place, so that a tight rate budget starves none. */
const machinesToRead = async (context: EngineContext, checked: Checked, seen: Seen, signal: AbortSignal): Promise<string[]> => {
  const listings = new Map<string, Map<string, ListedMachine>>()
  const suspects: string[] = []
  const unlisted: string[] = []
  for (let after: string | undefined = ''; after !== undefined; await giveWay()) {
    const from: string = after
    const page: LeasedMachine[] = await context.store.read((session) => leasedMachines(session, checked.backend, from, pageSize))
    const shown = new Map<LeasedMachine, ListedMachine>()
    for (const row of page) {
      const { ref, location, immutable_id: id, not_found_since: since } = row
      const listed = listings.get(location) ?? (await listMachines(checked, location, seen, signal))
      listings.set(location, listed)
      const machine = listed.get(id ?? '')
      if (machine) shown.set(row, machine)
      if (since !== null) suspects.push(ref)
      else if (!machine) unlisted.push(ref)
    }
    await noticeListedSigns(context, checked, shown)
    await reportLostBackstops(context, checked, shown)
    after = page[pageSize - 1]?.ref
  }
  const start = Math.floor(Math.random() * unlisted.length)
  return [...suspects, ...unlisted.slice(start), ...unlisted.slice(0, start)]
}

/** A check has failed if neither a listing nor a read by id reached some machines. Throttled reads are postponed, and have no error. */
const healthOfCheck = ({ cells, hasGap }: Seen, { answered, error }: Reads): Observation | null => {
  if (hasGap && answered === 0) return error === undefined ? null : { kind: 'failed', work: 'checks', error }
  return { kind: 'checked', cells }
}

export interface LeaseChecks extends Periodic {
  /** Checks the backends that are due. */
  run(): Promise<void>
}

export const createLeaseChecks = (context: EngineContext, intervalMs: number): LeaseChecks => {
  const { store, log } = context
  const reach = createReach(context)
  const task = periodic({ everyMs: Math.min(30_000, intervalMs / 4), work: () => run(), onError: (error) => report(error) })
  const { signal } = task
  const inProgress = new Set<string>()

  const check = async (backend: BackendRow): Promise<void> => {
    const provider = context.providers.get(backend.provider)
    const { project, name, scope } = backend
    if (!provider || scope === null) return
    const config = JSON.parse(backend.config) as Record<string, unknown>
    const checked = { backend, provider: withTiming(provider, config), config }
    // A replica that cannot reach the account leaves the check to one that can.
    const unreached = await reach({ ...checked, project, backend: name }, scope, signal)
    if (unreached !== null)
      return reportHealth(context, backend, signal.aborted ? null : unreadAccount(context, backend, 'checks', unreached))
    await admit(context, provider, { scope }, 'read')
    if (!(await store.write((tx) => claimCheck(tx, backend, intervalMs)))) return
    const seen: Seen = { marked: [], cells: [], hasGap: false }
    const reads = await checkMachines(context, checked, await machinesToRead(context, checked, seen, signal), signal)
    if (!signal.aborted) await reportHealth(context, backend, healthOfCheck(seen, reads))
    await reportForbiddenSigns(context, checked, seen.marked, signal)
  }
  const report = (error: unknown): void => {
    if (!signal.aborted && !(error instanceof WaitsForBudget)) log.warn({ error: errorText(error) }, 'could not check active leases')
  }
  const run = async (): Promise<void> => {
    const now = await store.now()
    const due = await store.read((session) => backendsToCheck(session, now))
    await eachBounded(due, concurrentBackends, async (backend) => {
      const id = `${backend.project}/${backend.name}`
      if (signal.aborted || inProgress.has(id)) return
      inProgress.add(id)
      await check(backend).catch(report)
      inProgress.delete(id)
    })
  }
  return { ...task, run }
}
