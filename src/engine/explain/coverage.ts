/** Explains which sweeps saw a resource, what they could not list, and which sweep settings apply. */
import { briefDuration } from '../../lib/duration.ts'
import type { ExplanationNode } from '../../model/explain/index.ts'
import type { SweepSettings } from '../../model/settings/sweep.ts'
import type { FindingRow } from '../../store/findings.ts'
import type { Session } from '../../store/store.ts'
import { listSweeps, sweepById, type SweepRow } from '../../store/sweeps.ts'
import type { SweepReport } from '../sweep/report.ts'
import { node } from './types.ts'
import type { Scene } from './scene.ts'

const reportOf = (row: SweepRow | undefined): SweepReport | null =>
  row === undefined || row.certificate === null ? null : (JSON.parse(row.certificate) as SweepReport)

const newestOf = async (session: Session, project: string | null, backend: string | null): Promise<SweepRow | undefined> => {
  if (project === null || backend === null) return undefined
  const [row] = await listSweeps(session, { project, backend, limit: 1 })
  return row
}

/** If the report has cells, each carries its own error. */
const raisedError = (report: SweepReport): string | null => (report.cells.length === 0 ? report.error : null)

type Cell = SweepReport['cells'][number]
const isComplete = (cell: Cell): boolean => cell.state === 'complete'

const whyText = (cell: Cell): string => (cell.state === 'denied' ? `permission ${cell.why} is missing` : (cell.why ?? 'no reason given'))

/** One node for each incomplete cell, or a single node if the listing was complete. */
const coverageNodes = (report: SweepReport, location: string | null): ExplanationNode[] => {
  const at = report.endedAt
  const cells = report.cells.filter((cell) => location === null || cell.location === location)
  const missing = cells.filter((cell) => !isComplete(cell))
  const place = location ?? 'the account'
  const nodes = missing.map((cell) =>
    node(
      'coverage',
      at,
      `${cell.kind} in ${cell.location} was ${cell.state === 'denied' ? 'not listed' : 'partially listed'}: ${whyText(cell)}`,
    ),
  )
  if (missing.length === 0 && cells.length > 0)
    nodes.push(node('coverage', at, `Complete listing of ${place}: ${cells.map((cell) => cell.kind).join(', ')}`))
  if (report.guard !== 'passed' && report.guard !== 'none') nodes.push(node('coverage', at, `Inventory check: ${report.guard}`))
  return nodes
}

/**
 * The sweep that last classified the finding, and the latest sweep if it is a different one. An incomplete listing neither advances nor
 * resets a quarantine (I5).
 */
export const inventoryNodes = async (session: Session, row: FindingRow): Promise<ExplanationNode[]> => {
  if (row.sweep_id === null) return []
  const location = row.target_type === 'resource' ? (row.target_id.split('/')[1] ?? null) : null
  const sweep = await sweepById(session, row.sweep_id)
  const report = reportOf(sweep)
  const newest = await newestOf(session, row.project, row.backend)
  const later = newest !== undefined && newest.id !== row.sweep_id ? reportOf(newest) : null
  const nodes: ExplanationNode[] = []
  if (report)
    nodes.push(
      node('sweep', report.startedAt, `Last classified by sweep ${row.sweep_id} (${report.outcome})`, coverageNodes(report, location)),
    )
  if (later && newest && row.state === 'open')
    nodes.push(
      node(
        'sweep',
        later.startedAt,
        raisedError(later) === null
          ? `Latest sweep ${newest.id} (${later.outcome}) did not classify the resource`
          : `Latest sweep ${newest.id} failed: ${raisedError(later)}`,
        coverageNodes(later, location),
      ),
    )
  return nodes
}

export const settingsNode = (provider: string, { mode, intervalMs, graceMs }: SweepSettings, now: number): ExplanationNode =>
  node('mode', now, `Sweep mode for ${provider} is ${mode.value} (${mode.origin})`, [
    node('mode', now, `Sweep interval is ${briefDuration(intervalMs.value)} (${intervalMs.origin})`),
    node('mode', now, `Grace period for orphans is ${briefDuration(graceMs.value)} (${graceMs.origin})`),
  ])

/**
 * What the backend's latest sweep saw of an active instance's resource. Null if the instance is not active, or an open finding covers it.
 */
export const ownerSeenNode = async (session: Session, { owner, provider, marginMs }: Scene): Promise<ExplanationNode | null> => {
  const { instance, readAt } = owner
  if (instance === null || !['provisioning', 'idle', 'busy'].includes(instance.state)) return null
  if (owner.findings.some((row) => row.code === 'not-seen' || row.code === 'missing')) return null
  const newest = await newestOf(session, instance.project, instance.backend)
  const report = reportOf(newest)
  if (newest === undefined || report === null) return node('sweep', readAt, 'No sweep of the backend has finished yet')
  const about = (fact: string): ExplanationNode => node('sweep', report.startedAt, `Sweep ${newest.id} ${fact}`)
  if (raisedError(report) !== null) return about(`failed: ${report.error}`)
  const visibleAt = instance.changed_at + marginMs
  if (visibleAt > report.startedAt) return about('started before the resource was guaranteed to be visible')
  const cell = report.cells.find((one) => one.location === instance.location && one.kind === provider?.ownerKind)
  if (cell === undefined) return about(`did not list ${instance.location}`)
  if (report.guard.startsWith('tripped')) return about(`cannot verify missing resources: ${report.guard}`)
  if (!isComplete(cell)) return about(`could not list ${cell.kind} in ${cell.location} completely: ${whyText(cell)}`)
  return about('listed the location completely and found the resource')
}
