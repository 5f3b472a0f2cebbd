/**
 * Checks that the database is still where it was last used: at each start, before any deletion, and every 10 s. If it is not, removals of what it
 * recorded until then stop until an operator adopts or forks it.
 */
import { errorText } from '../../lib/redact.ts'
import {
  comparePlaces,
  describePlace,
  lostInFailover,
  remember,
  survivedFailover,
  type LastCommit,
  type Place,
} from '../../model/installation/place.ts'
import { appendEvents } from '../../store/events.ts'
import { lockInstallation, updateInstallation, type InstallationRow } from '../../store/installation.ts'
import { readMark, writeMark, type Mark } from '../../store/restore-marker.ts'
import { readLocation } from '../../store/location.ts'
import { addStop, everywhere, listStops, renewStops } from '../../store/stops.ts'
import type { Store, Tx } from '../../store/store.ts'
import type { Log } from '../context.ts'
import { periodic, type Periodic } from '../pipeline/periodic.ts'
import { event, reportFinding } from '../record.ts'

const checkEveryMs = 10_000

export interface LocationCheck extends Pick<Periodic, 'runDue'> {
  /** Increments the epoch and checks the location, then repeats the check periodically if `watch` is set. */
  start(): Promise<void>
  check(): Promise<void>
  stop(): Promise<void>
  /** Resolves when the database has a different installation id. This process must then restart. */
  readonly forked: Promise<void>
}

export const installationTarget = (id: string) => ({ type: 'installation', id, name: id })

/**
 * Stops removals, once. If the database moves again during the stop, the stop restarts from now.
 * @param rewritten the evidence is not a new location, so it is new each time
 * @returns whether the stop is new
 */
const stopEverything = async (tx: Tx, row: InstallationRow, why: string, found: Place, rewritten: boolean): Promise<boolean> => {
  const evidence = { place: JSON.parse(row.place ?? 'null') as Place | null, found }
  const stop = { scope: everywhere, code: 'elsewhere', why, evidence: JSON.stringify(evidence), epoch: null } as const
  const existing = (await listStops(tx)).find(({ scope }) => scope === everywhere)
  if (existing) {
    const before = (JSON.parse(existing.evidence) as { found?: Place }).found
    if (rewritten || before === undefined || comparePlaces(before, found).kind === 'elsewhere') await renewStops(tx, stop.evidence)
    return false
  }
  await addStop(tx, stop)
  const target = installationTarget(row.installation_id)
  const message = `Removals of existing resources are stopped: ${why}. Leases created from now on are cleaned up as usual. If no coordinator uses the other database any more, run "leasehold admin installation adopt"; otherwise run "leasehold admin installation fork"`
  await appendEvents(tx, [event(tx, 'installation.stopped', { scope: everywhere, why }, { project: null, targets: [target] })])
  await reportFinding(tx, { code: 'elsewhere', project: null, scope: null, target, message, evidence })
  return true
}

const acceptFailover = async (tx: Tx, row: InstallationRow, timelines: { from: number; to: number }): Promise<void> => {
  const targets = [installationTarget(row.installation_id)]
  await appendEvents(tx, [event(tx, 'installation.failover-accepted', timelines, { project: null, targets })])
}

/** Detects a marker file that is newer than the database, or belongs to another one. */
const markerProblem = (row: InstallationRow, mark: Mark | null): string | null => {
  // A database that was never started cannot have been restored, so any marker is a leftover of another.
  if (mark === null || row.place === null) return null
  const former = JSON.parse(row.former) as string[]
  if (mark.installation !== row.installation_id && !former.includes(mark.installation))
    return 'a different database was last used under this file name'
  return mark.mark > row.mark ? 'the database file is older than when it was last used, so a backup was written over it' : null
}

/** @param synchronousFailover accept a PostgreSQL failover that kept this process's last commit */
export const createLocationCheck = (
  store: Store,
  installation: string,
  log: Log,
  watch: boolean,
  synchronousFailover = false,
): LocationCheck => {
  const forked = Promise.withResolvers<void>()
  let checking: Promise<void> | undefined
  let last: LastCommit | null = null

  const checkOnce = async (begin: boolean): Promise<void> => {
    const { place, marker } = await store.read(async (session) => ({ place: await readLocation(session), marker: await readMark(session) }))
    const { mark, toLog } = await store.write(async (tx) => {
      const row = await lockInstallation(tx)
      if (row.installation_id !== installation) {
        forked.resolve()
        return { mark: null, toLog: null }
      }
      const isStopped = async (): Promise<boolean> => (await listStops(tx)).some((one) => one.code === 'elsewhere')
      const then = row.place === null ? null : (JSON.parse(row.place) as Place)
      const survived = synchronousFailover && then !== null ? survivedFailover(then, place, last, row.mark) : null
      const failover = survived !== null && !(await isStopped()) ? survived : null
      if (failover) await acceptFailover(tx, row, failover)
      const verdict = then === null || failover ? { kind: 'same' as const } : comparePlaces(then, place)
      const lost = then !== null && verdict.kind !== 'elsewhere' && !failover && lostInFailover(then, last)
      const rewritten = lost ? 'a PostgreSQL failover lost a commit of this coordinator' : markerProblem(row, begin ? marker : null)
      const why = verdict.kind === 'elsewhere' ? verdict.why : rewritten
      const fresh = why !== null && (await stopEverything(tx, row, why, place, rewritten !== null))
      const values = { mark: row.mark + 1, ...(begin ? { epoch: row.epoch + 1 } : {}) }
      // Details such as the device number are kept up to date. During a stop, only an operator changes the location.
      const here = { ...remember(then, place), ...(failover ? { failoverMark: row.mark } : {}) }
      await updateInstallation(tx, (await isStopped()) ? values : { ...values, place: JSON.stringify(here) })
      return { mark: { installation: row.installation_id, mark: values.mark }, toLog: fresh || begin ? why : null }
    })
    if (toLog !== null)
      log.error({ why: toLog, place: describePlace(place) }, 'removals of existing resources are stopped: this database may be a copy')
    if (mark === null) return
    last = { timeline: place.kind === 'server' ? place.timeline : null, mark: mark.mark }
    try {
      await store.read((session) => writeMark(session, mark))
    } catch (error) {
      // The disk may be full. An older mark detects fewer restores, but stops nothing.
      log.warn({ error: errorText(error) }, 'could not write the mark file beside the database')
    }
  }
  const check = (begin = false): Promise<void> => {
    checking ??= checkOnce(begin).finally(() => {
      checking = undefined
    })
    return checking
  }

  const task = periodic({
    everyMs: checkEveryMs,
    work: () => check(),
    onError: (error) => log.error({ error: errorText(error) }, 'could not check the location of the database'),
  })

  return {
    runDue: async (now) => watch && task.runDue(now),
    forked: forked.promise,
    async start() {
      await check(true)
      if (watch) task.start()
    },
    check: () => check(),
    async stop() {
      await task.stop()
      await checking?.catch(() => {})
      // Update the marker, so that it covers the writes since the last check.
      await check().catch(() => {})
    },
  }
}
