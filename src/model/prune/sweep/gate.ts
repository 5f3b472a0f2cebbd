/**
 * Whether a sweep of one Swarm may conclude anything from what is not declared (prune R20). One snapshot gives the gate and the list of what is declared, so
 * that neither is older than the other (R22). Each Swarm has a gate of its own, and one that can't be reached holds only itself (7.2).
 *
 * Called anew in every pass, with nothing remembered: after a restart all hold that have no plan which still counts (R21, R30). A caller says the holds of
 * each pass, and sweeps with `ground` alone.
 */
import { planChange, type DeclaredFrom } from '../holds.ts'
import { placeKey, type DeclaredRelease, type Desired } from '../places.ts'
import type { Read } from './facts.ts'

/** What its last successful plan was made from, and what it declared. A failed attempt is no plan. */
export interface LastPlan extends DeclaredFrom {
  releases: readonly string[]
}

/** One application of the set that is loaded. */
export interface GateApplication {
  application: string
  /** Where it goes; null: that Swarm is not reached, and nothing says which one it is. */
  clusterId: string | null
  /** Of its spec as the set has it now. */
  specHash: string
  /** What its revision is in this pass; null: this pass could not find it out. */
  commit: string | null
  plan: LastPlan | null
}

/** A person lets one application's hold pass, exactly as it was shown (prune R30). */
export interface HoldOverride {
  id: string
  application: string
  code: 'never-planned' | 'plan-outdated'
  specHash: string
  commit: string | null
}

/** An application whose work has not ended: it left the set, or goes to another Swarm now. */
export interface Draining {
  application: string
  /** Where that work is; null: not known. */
  clusterId: string | null
}

export interface GateSnapshot {
  /** Of the app set, in this pass. A set that was loaded before and still runs is none. */
  load: Read<true>
  /** Applications that this pass failed to begin, change or end. */
  failed: readonly { application: string; why: string }[]
  applications: readonly GateApplication[]
  draining: readonly Draining[]
  overrides: readonly HoldOverride[]
}

export type HoldCode = 'load-failed' | 'diff-failed' | 'never-planned' | 'plan-outdated' | 'draining'
export interface GateHold {
  code: HoldCode
  /** Whose it is; null: the whole set's. */
  application: string | null
  /** One sentence, for people. */
  why: string
  /** What a person would let pass; null: nobody can. */
  overridable: Omit<HoldOverride, 'id'> | null
}

/** What a sweep of one Swarm stands on. */
export interface SweepGround {
  clusterId: string
  /** What the last plans of all applications declare, each place once for each application. Outranks every stamp (prune R16). */
  declared: readonly DeclaredRelease[]
  /** Which applications there are, and where each goes. */
  desired: readonly Desired[]
  /** The overrides that it stands on. */
  overridden: readonly HoldOverride[]
}

export type Gate =
  | { kind: 'open'; ground: SweepGround }
  /** Everything would be left over: the plan is shown, and exactly it is run once a person approved its hash (prune R18, case C6). */
  | { kind: 'needs-approval'; reason: 'empty set'; ground: SweepGround }
  | { kind: 'held'; by: readonly GateHold[] }

/** A stored list counts as a plan only while the spec, the commit and the Swarm are those that it was planned from (prune R30). */
export const countsAsPlan = ({ plan, ...now }: Omit<GateApplication, 'application'>): boolean =>
  plan !== null && planChange(plan, now) === null

const planHold = (one: GateApplication): GateHold | null => {
  if (countsAsPlan(one)) return null
  const { application, plan, specHash, commit } = one
  const code = plan === null ? 'never-planned' : 'plan-outdated'
  return { code, application, why: `${application}: ${whyUnplanned(one)}`, overridable: { application, code, specHash, commit } }
}

const whyUnplanned = ({ plan, ...now }: GateApplication): string => {
  if (plan === null) return 'it has not been planned yet'
  switch (planChange(plan, now)) {
    case 'moved':
      return 'it has not been planned for its destination Swarm'
    case 'changed':
      return 'it has not been planned since its app set entry changed'
    case 'unresolved':
      return 'its revision could not be resolved to a commit'
    case 'new-commit':
    case null:
      return `it has not been planned at its commit ${now.commit?.slice(0, 12)}`
  }
}

const sameHold = (override: HoldOverride, hold: Omit<HoldOverride, 'id'>): boolean =>
  override.application === hold.application &&
  override.code === hold.code &&
  override.specHash === hold.specHash &&
  override.commit === hold.commit

/** Of every application what it declared last, also where that is out of date: it may only spare more. */
const declaredIn = (applications: readonly GateApplication[]): DeclaredRelease[] => {
  const seen = new Set<string>()
  return applications.flatMap(({ application, plan }) =>
    (plan?.releases ?? []).flatMap((release): DeclaredRelease[] => {
      const one = { clusterId: plan?.clusterId ?? '', release, application }
      const key = `${application} ${placeKey(one)}`
      if (seen.has(key)) return []
      seen.add(key)
      return [one]
    }),
  )
}

/** May this application have to do with that Swarm? One that nobody can place may (prune R77: what went elsewhere holds only there). */
const concerns = (one: { clusterId: string | null }, clusterId: string): boolean => one.clusterId === null || one.clusterId === clusterId

const desiredOf = (one: GateApplication, waived: boolean): Desired => ({
  application: one.application,
  clusterId: one.clusterId,
  releases: countsAsPlan(one) || waived ? (one.plan?.releases ?? []) : null,
})

/** @param clusterId the Swarm to be swept (prune R18, R20-R22, R24, R30) */
export const gateOf = (snapshot: GateSnapshot, clusterId: string): Gate => {
  const { applications, draining, failed, load, overrides } = snapshot
  const holds = applications.filter((one) => concerns(one, clusterId)).flatMap((one) => planHold(one) ?? [])
  const used: HoldOverride[] = []
  const standing = holds.filter(({ overridable }) => {
    const override = overridable === null ? undefined : overrides.find((one) => sameHold(one, overridable))
    if (override !== undefined) used.push(override)
    return override === undefined
  })
  const by: GateHold[] = [
    ...(load.read ? [] : [fixed('load-failed', null, `the app set was not loaded in this reconciliation: ${load.why}`)]),
    ...failed.map((one) => fixed('diff-failed', one.application, `${one.application}: ${one.why}`)),
    ...standing,
    ...draining
      .filter((one) => concerns(one, clusterId))
      .map(({ application }) => fixed('draining', application, `${application}: it left the app set and still has operations in progress`)),
  ]
  if (by.length > 0) return { kind: 'held', by }
  const waived = new Set(used.map((one) => one.application))
  const ground: SweepGround = {
    clusterId,
    declared: declaredIn(applications),
    desired: applications.map((one) => desiredOf(one, waived.has(one.application))),
    overridden: used,
  }
  return ground.declared.length === 0 ? { kind: 'needs-approval', reason: 'empty set', ground } : { kind: 'open', ground }
}

const fixed = (code: HoldCode, application: string | null, why: string): GateHold => ({ code, application, why, overridable: null })

/**
 * One line, for people, with the command to go on by (prune R18, R21; case C6).
 * @param plan the hash of what a sweep would do; null: it was not made yet
 */
export const gateText = (gate: Gate, plan: string | null): string => {
  switch (gate.kind) {
    case 'open':
      return 'open'
    case 'needs-approval':
      return plan === null
        ? 'needs-approval(empty set): the app set is empty'
        : `needs-approval(empty set): the app set is empty; leasehold prune apply --approve ${plan}`
    case 'held':
      return `blocked: ${gate.by.map((one) => one.why).join('; ')}`
  }
}
