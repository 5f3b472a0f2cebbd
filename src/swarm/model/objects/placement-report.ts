/** What a plan and a status say about the placement of a release's services. */
import type { SyncPolicy } from '../app-set.ts'
import { nameIn, type Listing, type LiveObject, type LiveTask } from '../diff/observed.ts'
import { isWriting, type ReleasePlan } from '../diff/plan.ts'
import type { JsonMap } from '../../../lib/yaml/document.ts'
import { restartOf } from '../role.ts'
import { boundNode, staysWithData } from './binding.ts'
import {
  movesOf,
  nodeNames,
  partnersOf,
  placementOf,
  replicasWarning,
  roamText,
  whyAway,
  whyStartsEmpty,
  type MoveReport,
  type VolumeLocations,
} from './placement.ts'
import type { ReleaseObjects } from './types.ts'
import { hasFinished } from './writers.ts'

interface Binding {
  service: LiveObject
  node: string
}

export interface PlacementReport {
  refusals: string[]
  warnings: string[]
  /** Why services would start away from their data. */
  emptied: string[]
  /** Those of unchanged services. A service that changes is bound by its update, so that no binding alters the plan's hash. */
  bindings: Binding[]
  moves: MoveReport[]
  /** By service name, why its node runs no task. */
  away: Map<string, string>
}

interface PlacementInput {
  services: Listing<LiveObject>
  tasks: Listing<LiveTask>
  locations: VolumeLocations | undefined
  policy: SyncPolicy
}

/** Any write would resume a paused update, or end the watch over a running one. */
const isUpdating = ({ UpdateStatus: status }: LiveObject): boolean => status !== undefined && !status.State.endsWith('completed')

export const checkPlacement = (objects: ReleaseObjects, plan: ReleasePlan, input: PlacementInput): PlacementReport => {
  const { services, tasks, locations, policy } = input
  const report: PlacementReport = { refusals: [], warnings: [], emptied: [], bindings: [], moves: [], away: new Map() }
  if (!services.ok || locations === undefined) return report
  const facts = { ...locations, services: services.list, tasks: tasks.ok ? tasks.list : [] }
  const all = objects.services as unknown as JsonMap[]
  for (const declared of all) {
    const name = nameIn(declared)
    const entry = plan.entries.find((one) => one.kind === 'service' && one.name === name)
    if (entry === undefined || entry.action === 'taken') continue
    const moves = movesOf(declared, locations)
    // The origin is needed until the commit that chooses a node is deployed.
    report.moves.push(...moves.map((one) => (isWriting(entry) ? { ...one, isSettled: false } : one)))
    report.warnings.push(...moves.flatMap(({ text, isSettled }) => (isSettled ? [] : (text ?? []))))
    const service = services.list.find(({ ID }) => ID === entry.id)
    // The step from one replica to several needs an approval, which has its own advice.
    if (!staysWithData(service?.Spec ?? {})) report.warnings.push(...replicasWarning(declared, locations))
    const { node, bindFirst, bindsAtStart, refusal } = placementOf(declared, service, facts)
    if (isWriting(entry) && refusal !== undefined && !(refusal.isNew && policy.disposable)) report.refusals.push(refusal.text)
    const isChecked = isWriting(entry) && refusal === undefined && !policy.disposable
    const emptied = isChecked ? whyStartsEmpty(declared, service, partnersOf(declared, all), facts) : null
    if (emptied !== null) report.emptied.push(emptied)
    if (service === undefined) continue
    const away = whyAway(service.Spec, locations)
    if (away !== null) report.away.set(name, away)
    if (!tasks.ok) {
      if (isWriting(entry) && (bindsAtStart || bindFirst))
        report.refusals.push(`service ${name} is not bound to a node yet, and the tasks could not be listed: ${tasks.why}`)
      continue
    }
    // A service that never ran has no node of its own, and follows its volume.
    const target = bindFirst ?? (entry.action === 'unchanged' && boundNode(service.Spec) === undefined ? node : undefined)
    if (target === undefined || restartOf(service.Spec) === 'job' || hasFinished(service, tasks.list)) continue
    const isBindable = entry.action === 'unchanged' && !isUpdating(service)
    if (isBindable) report.bindings.push({ service, node: target })
    const later = isBindable ? '"leasehold swarm apply" binds it' : 'it is bound when its update has completed, or by its next change'
    const when = isWriting(entry) ? 'the apply of its change binds it first' : later
    report.warnings.push(`service ${name} is not bound to node ${nodeNames([target], locations)}, which has its data: ${when}; ${roamText}`)
  }
  return report
}
