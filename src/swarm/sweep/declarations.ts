/** A snapshot of all applications' declarations. The gate and everything that a sweep spares come from the same snapshot. */
import type { SyncPolicy } from '../model/app-set.ts'
import type { Rollout, RolloutHistory } from '../model/rollout/types.ts'
import type { ReleaseObjects } from '../model/objects/types.ts'
import { countsAsPlan, type GateApplication, type GateSnapshot } from '../model/sweep/gate.ts'
import type { Progress } from '../model/sweep/ordering.ts'
import type { PruneRule, Unit, UnitObject } from '../../model/swarm/unit.ts'
import { namesIn } from '../model/sweep/wanted.ts'
import { applicationFactsOf, type Entry } from '../loop/entry.ts'

export interface Declaration extends GateApplication {
  policy: SyncPolicy
  progress: Progress
  /** For each refusal of its current commit, the live service that causes it; null if it has another cause. */
  refusalCauses: readonly (string | null)[]
  /** The releases of departed applications in whose place its services would start empty. */
  departedPredecessors: readonly string[]
  /** Its current commit is deployed at its destination. */
  converged: boolean
  rollout: Rollout
  history: RolloutHistory
  formerNames: readonly string[]
  /** As they were last rendered. */
  releases: readonly ReleaseObjects[]
}

export interface Declarations extends Omit<GateSnapshot, 'overrides'> {
  applications: readonly Declaration[]
}

/** @param found the id of its destination Swarm; null if that is unreachable */
export const declarationOf = (entry: Entry, found: string | null): Declaration => {
  const { application, clusterId, specHash, resolved, declared, declaredFrom, unread = false } = applicationFactsOf(entry, found)
  const { shown, rendered } = entry
  const policy = entry.application.syncPolicy
  const plan = declared === null || declaredFrom === null ? null : { ...declaredFrom, releases: declared }
  // A running reconciliation may have rendered a commit that it has not planned yet.
  const { commit } = entry.newer ?? (rendered !== null && resolved === plan?.commit ? rendered : { commit: resolved })
  const gate = { application, clusterId, specHash, commit, plan, unread, starting: !entry.reconciled }
  const current = rendered !== null && countsAsPlan(gate)
  const synced = current && found !== null && shown.sync === 'synced'
  // `pruneFirst` does not wait for the rollout, but `wait` still delays the objects that are pruned after its apply.
  const applied = synced && (!policy.pruneFirst || !policy.wait || shown.health === 'healthy')
  const progress = applied ? 'applied' : current && entry.prunesFirstAt === commit ? 'prune-first' : 'pending'
  return {
    ...gate,
    policy,
    progress,
    refusalCauses: current && shown.sync === 'out-of-sync' ? entry.refusalCauses : [],
    departedPredecessors: entry.departedPredecessors,
    converged: synced,
    rollout: entry.rollout,
    history: entry.rolloutHistory,
    formerNames: entry.rolloutHistory.formerNames ?? [],
    releases: rendered?.releases.map((one) => one.objects) ?? [],
  }
}

/** The text changes whenever something that a sweep relies on changes. The commit and the spec hash represent the rendered objects. */
export const basisOf = ({ applications, ...rest }: Declarations): string =>
  JSON.stringify([
    rest,
    applications.map((one) => [
      one.application,
      one.clusterId,
      one.specHash,
      one.commit,
      one.plan,
      one.progress,
      one.refusalCauses,
      one.departedPredecessors,
      one.converged,
      one.unread,
      one.rollout.state,
      one.rollout.services.some((service) => service.blocksVolumes),
    ]),
  ])

/** Whether `syncPolicy.disposable` covers the dropped release now. */
export const isDisposable = (
  { applications }: Declarations,
  { application, rule, release }: Pick<Unit, 'application' | 'rule' | 'release'>,
): boolean =>
  rule === 'orphaned' &&
  applications.some((one) => one.application === application && one.policy.disposable && one.history.disposable?.includes(release))

export const sameName = (a: string, b: string): boolean => a.toLowerCase() === b.toLowerCase()

/** Whether these releases declare something that the removal would delete (I10). */
export const declaresAgain = (
  releases: readonly ReleaseObjects[],
  { release, body }: { release: string; body: { rule: PruneRule; members: readonly UnitObject[] } },
): boolean =>
  releases.some(
    (objects) =>
      sameName(objects.release, release) &&
      (body.rule !== 'undeclared' || body.members.some(({ kind, name }) => namesIn(objects, kind).some((one) => sameName(one, name)))),
  )
