/** Decides whether the apply or the prune runs first, and when a prune needs approval regardless of the limits. */
import type { SyncPolicy } from '../app-set.ts'
import { roleLabel } from '../role.ts'
import type { Rollout, ServiceRollout } from '../rollout/types.ts'
import { emptySetText } from './gate.ts'
import { objectText, type Outage, type PruneRule, type Unit } from './unit.ts'

/**
 * An application's progress at its current commit.
 * - `applied`: fully deployed.
 * - `prune-first`: its apply is ready, and waits for the dropped objects to be deleted.
 * - `pending`: anything else.
 */
export type Progress = 'applied' | 'prune-first' | 'pending'

export interface OrderingInput extends Pick<Unit, 'volumeNames' | 'adopted'> {
  rule: PruneRule
  /** Null: it is not in the app set. */
  application: { name: string; automated: boolean; progress: Progress } | null
  emptySet: boolean
  /** The controller was pointed at another app set than the one it registered with. */
  appSetChanged: boolean
  /** The volumes that its application would lose, if that declares no release any more. */
  emptiedOf?: readonly string[]
  /** Its volumes that others used while an earlier removal was waiting to delete them. */
  takenOver?: readonly string[]
  /** Describes the outage that stopping it caused at the current commit. */
  outage?: string | null
}

const whyApproval = ({ rule, application, emptySet, appSetChanged, volumeNames }: OrderingInput): string | null => {
  if (emptySet) return emptySetText
  if (appSetChanged) return "the controller's app set source has changed"
  if (rule === 'moved' && volumeNames.length > 0) return `the data in ${volumeNames.join(', ')} did not move with its application`
  // Dropping a release gives a sync nothing to write, so no operator has reviewed it yet.
  const unreviewed = rule === 'orphaned' && application?.automated === false && application.progress !== 'prune-first'
  return unreviewed ? `${application.name} uses manual sync` : null
}

const whyAdopted = ({ adopted = [] }: OrderingInput): string | null =>
  adopted.length === 0 ? null : `this deletes data from before the stack was adopted: ${adopted.map(objectText).join(', ')}`

const whyVolumes = ({ application, emptiedOf = [], takenOver = [] }: OrderingInput): string[] => [
  ...(emptiedOf.length === 0
    ? []
    : [`${application?.name} declares no releases any more and would lose the data in ${emptiedOf.join(', ')}`]),
  ...(takenOver.length === 0 ? [] : [`another release or service used ${takenOver.join(', ')} after its owner was dropped`]),
]

/**
 * Until its commit has worked, an application may still need what it dropped, also under a former name, or left on another Swarm. With
 * `pruneFirst`, dropped objects are deleted whatever becomes of the new ones.
 */
export const needsRollout = (
  { application: owner, rule }: Pick<Unit, 'application' | 'rule'>,
  { application, formerNames, policy }: { application: string; formerNames: readonly string[]; policy: Pick<SyncPolicy, 'pruneFirst'> },
): boolean => (rule === 'departed' ? formerNames.includes(owner) : application === owner) && (rule === 'moved' || !policy.pruneFirst)

const overrideText = (application: string): string => `to prune anyway, run "leasehold swarm override ${application} --reason TEXT"`

/** Why the application's dropped volumes must stay although its commit has worked; null if they need not. */
export const volumeWait = (application: string, services: readonly Pick<ServiceRollout, 'service' | 'blocksVolumes'>[]): string | null => {
  const names = services.flatMap((one) => (one.blocksVolumes ? [one.service] : []))
  return names.length === 0
    ? null
    : `service ${names.join(', ')} may be an unfinished migration, so the volumes stay until it completes; if it is a server, add ${roleLabel}: server to its deploy.labels; ${overrideText(application)}`
}

export const outageText = (release: string, { application, why }: Outage): string =>
  `${application} failed after prune stopped services of ${release} (${why}); they were restored, and stay until a new commit or an approval; to keep them, declare them again`

export type RolloutWait = Pick<Unit, 'stoppedBy' | 'waitsFor' | 'settling'>
export const noWait: RolloutWait = { stoppedBy: null, waitsFor: null, settling: null }

/** A failure stops a removal. A commit that only needs time uses the quarantine for that, so a routine prune takes no longer. */
export const rolloutWait = (application: string, progress: Progress, { state, why, steadyAt }: Rollout): RolloutWait => {
  if (state === 'worked') return noWait
  const cause = `the commit of ${application} has not worked yet (${why})`
  if (state === 'settling' && steadyAt !== null) return { ...noWait, settling: { until: steadyAt, why: cause } }
  const waitsFor = progress === 'pending' ? `${notAppliedText(application)} (${why})` : `${cause}; ${overrideText(application)}`
  return { ...noWait, waitsFor, stoppedBy: state === 'failed' ? waitsFor : null }
}

const notAppliedText = (application: string): string => `${application} has not been applied successfully at its current commit`

export const orderingOf = (input: OrderingInput): Pick<Unit, 'waitsFor' | 'needsPerson' | 'first'> => {
  const declaring = input.rule === 'orphaned' || input.rule === 'undeclared' ? input.application : null
  return {
    waitsFor: declaring?.progress === 'pending' ? notAppliedText(declaring.name) : null,
    needsPerson:
      [input.outage ?? null, whyApproval(input), whyAdopted(input), ...whyVolumes(input)].filter((why) => why !== null).join('; ') || null,
    first: declaring?.progress === 'prune-first',
  }
}
