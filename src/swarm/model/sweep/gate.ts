/**
 * Decides whether a sweep of one Swarm may treat a release as undeclared. The gate and the list of declared releases come from one
 * snapshot, so neither is staler than the other. Each Swarm has its own gate, and an unreachable one blocks only itself.
 *
 * Every reconciliation evaluates the gate again and stores nothing. After a restart, every application without a valid plan blocks it. The
 * caller reports the blockers, and sweeps only with the result of the gate.
 */
import { planChange, startingText, unreadText, type DeclaredFrom } from '../holds.ts'
import { placeKey, type DeclaredRelease, type Desired } from '../places.ts'
import type { Read } from './facts.ts'
import type { PlanBlock, HoldOverride } from '../../../model/swarm/stored.ts'

/** The inputs and releases of an application's last successful plan. */
export interface LastPlan extends DeclaredFrom {
  releases: readonly string[]
}

/** An application in the loaded app set. */
export interface GateApplication {
  application: string
  /** Its destination; null if that Swarm is unreachable and its id is unknown. */
  clusterId: string | null
  /** The hash of its current app set entry. */
  specHash: string
  /** The commit that this reconciliation resolved its revision to; null if that failed. */
  commit: string | null
  /** This process has not reconciled it yet. */
  starting?: boolean
  /** This process has not rendered its current declarations. A stored plan names releases, but not the objects that they use. */
  unread?: boolean
  plan: LastPlan | null
}

/** An application that left the set or moved to another Swarm, and still has operations in progress. */
export interface Draining {
  application: string
  /** The Swarm of those operations; null if unknown. */
  clusterId: string | null
}

export interface GateSnapshot {
  /** Whether this reconciliation loaded the app set. An earlier load that is still in use does not count. */
  load: Read<true>
  /** Applications that this reconciliation failed to start, update or stop. */
  failed: readonly { application: string; why: string }[]
  applications: readonly GateApplication[]
  draining: readonly Draining[]
  overrides: readonly HoldOverride[]
}

export type HoldCode = 'load-failed' | 'diff-failed' | 'never-planned' | 'plan-outdated' | 'draining'
export interface GateHold {
  code: HoldCode
  /** Null if the block concerns the whole app set. */
  application: string | null
  /** One readable sentence. */
  why: string
  /** The override that would lift the block; null if it cannot be overridden. */
  overridable: (Omit<HoldOverride, 'id' | 'code' | 'services'> & { code: PlanBlock }) | null
}

/** The declarations that a sweep of one Swarm is based on. */
export interface SweepBasis {
  clusterId: string
  /** The releases in every application's last plan, once per application. A declaration overrides any stamp. */
  declared: readonly DeclaredRelease[]
  /** All applications, with their destinations. */
  desired: readonly Desired[]
  /** The overrides that were used. */
  overridden: readonly HoldOverride[]
}

export type Gate =
  | { kind: 'open'; ground: SweepBasis }
  /** Every release would be undeclared. The plan is shown, and runs only after an operator approves its hash. */
  | { kind: 'needs-approval'; reason: 'empty set'; ground: SweepBasis }
  | { kind: 'held'; by: readonly GateHold[] }

/** A stored plan is valid only while the spec, the commit and the Swarm are unchanged, and its declarations can be read. */
export const countsAsPlan = ({ plan, ...now }: Omit<GateApplication, 'application'>): boolean =>
  plan !== null && now.unread !== true && planChange(plan, now) === null

const planHold = (one: GateApplication): GateHold | null => {
  if (countsAsPlan(one)) return null
  const { application, plan, specHash, commit } = one
  const code = plan === null ? 'never-planned' : 'plan-outdated'
  const next = `; fix the error that "leasehold swarm status ${application}" shows, such as a deleted branch, or run "leasehold swarm override ${application} --reason TEXT"`
  const isUnresolved = commit === null && one.clusterId !== null && one.starting !== true
  return {
    code,
    application,
    why: `${application}: ${whyUnplanned(one)}${isUnresolved ? next : ''}`,
    overridable: { application, code, specHash, commit },
  }
}

const whyUnplanned = ({ plan, ...now }: GateApplication): string => {
  if (plan === null) return 'it has not been planned yet'
  switch (planChange(plan, now)) {
    case 'moved':
      return 'it has not been planned for its destination Swarm'
    case 'changed':
      return 'it has not been planned since its app set entry changed'
    case 'unresolved':
      return now.starting ? startingText : 'its revision could not be resolved to a commit'
    case null:
      return unreadText
    case 'new-commit':
      return `it has not been planned at its commit ${now.commit?.slice(0, 12)}`
  }
}

export const sameHold = (override: HoldOverride, hold: Omit<HoldOverride, 'id'>): boolean =>
  override.application === hold.application &&
  override.code === hold.code &&
  override.specHash === hold.specHash &&
  override.commit === hold.commit

/** Every application's last declared releases. Outdated plans are included, because they can only spare more. */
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

/** Whether the application may affect this Swarm. One with an unknown destination may affect any. */
const concerns = (one: { clusterId: string | null }, clusterId: string): boolean => one.clusterId === null || one.clusterId === clusterId

const desiredOf = (one: GateApplication, waived: boolean): Desired => ({
  application: one.application,
  clusterId: one.clusterId,
  releases: countsAsPlan(one) || waived ? (one.plan?.releases ?? []) : null,
})

/** @param clusterId the Swarm to sweep */
export const gateOf = (snapshot: GateSnapshot, clusterId: string): Gate => {
  const { applications, draining, failed, load, overrides } = snapshot
  const holds = applications.filter((one) => concerns(one, clusterId)).flatMap((one) => planHold(one) ?? [])
  const used: HoldOverride[] = []
  const unwaived = holds.filter(({ overridable }) => {
    const override = overridable === null ? undefined : overrides.find((one) => sameHold(one, overridable))
    if (override !== undefined) used.push(override)
    return override === undefined
  })
  const by: GateHold[] = [
    ...(load.read ? [] : [fixed('load-failed', null, `the app set was not loaded in this reconciliation: ${load.why}`)]),
    ...failed.map((one) => fixed('diff-failed', one.application, `${one.application}: ${one.why}`)),
    ...unwaived,
    ...draining
      .filter((one) => concerns(one, clusterId))
      .map(({ application }) => fixed('draining', application, `${application}: it left the app set and still has operations in progress`)),
  ]
  if (by.length > 0) return { kind: 'held', by }
  const waived = new Set(used.map((one) => one.application))
  const ground: SweepBasis = {
    clusterId,
    declared: declaredIn(applications),
    desired: applications.map((one) => desiredOf(one, waived.has(one.application))),
    overridden: used,
  }
  return ground.declared.length === 0 ? { kind: 'needs-approval', reason: 'empty set', ground } : { kind: 'open', ground }
}

const fixed = (code: HoldCode, application: string | null, why: string): GateHold => ({ code, application, why, overridable: null })

export const emptySetText = 'the app set declares no releases'

/** The state of the gate, in one line. */
export const gateText = (gate: Gate, hasPlan = false): string => {
  switch (gate.kind) {
    case 'open':
      return 'open'
    case 'needs-approval':
      if (!hasPlan) return `no plan waits for approval. Any prune will need approval while ${emptySetText}`
      return `needs-approval(empty set): ${emptySetText}`
    case 'held':
      return `blocked: ${gate.by.map((one) => one.why).join('; ')}`
  }
}
