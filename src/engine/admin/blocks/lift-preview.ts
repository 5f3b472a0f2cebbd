/** The machines that a hold or freeze covers, and what its lift means for them. It only reads the records. */
import { LeaseholdError } from '../../../model/errors.ts'
import { liftOutcomes, type LiftPreview, outcomeOfLift } from '../../../model/keeping/lift.ts'
import { blocksOn, type HoldFacts, type HoldTargets } from '../../../model/removal/blocks.ts'
import { isOpenRemoval } from '../../../model/removal/state.ts'
import { readObstacles } from '../../../store/obstacles.ts'
import { unfinishedRemovals } from '../../../store/removals.ts'
import { machineOwners, type MachineOwner } from '../../../store/running.ts'
import type { Actor } from '../../actor.ts'
import type { EngineContext } from '../../context.ts'
import { listFreezes } from './freezes.ts'
import { listHolds } from './holds.ts'

const mostNamed = 20

interface Block {
  holds: HoldFacts[]
  frozenScopes: string[]
}

const targetsOf = (row: MachineOwner): HoldTargets => ({
  resourceKeys: [row.resource_key],
  instanceId: row.owner_instance_id,
  leaseId: row.owner_lease_id,
  project: row.project,
  scope: row.scope,
})

const preview = async ({ store }: EngineContext, actor: Actor, lifted: Block): Promise<LiftPreview> => {
  const now = await store.now()
  const covered = await store.read(async (session) => {
    const { holds, frozenScopes } = await readObstacles(session, now)
    const others = {
      holds: holds.filter(({ id }) => id !== lifted.holds[0]?.id),
      frozenScopes: frozenScopes.filter((scope) => scope !== lifted.frozenScopes[0]),
    }
    const removals = (await unfinishedRemovals(session, actor.project)).filter(({ state }) => isOpenRemoval(state))
    const ordered = new Set<string>(removals.map((row) => row.attempt_id))
    const rows = (await machineOwners(session, actor.project)).filter((row) => blocksOn(targetsOf(row), lifted).length > 0)
    return rows.map((row) => ({
      key: row.stray_key ?? row.subject,
      name: row.name,
      cloudID: row.native_id,
      outcome: outcomeOfLift({
        kind: row.kind,
        isOrdered: ordered.has(row.attempt_id),
        isOtherwiseKept: blocksOn(targetsOf(row), others).length > 0,
      }),
    }))
  })
  const byOutcome = liftOutcomes.map((outcome) => [outcome, covered.filter((one) => one.outcome === outcome)] as const)
  return {
    counts: Object.fromEntries(byOutcome.map(([outcome, some]) => [outcome, some.length])) as LiftPreview['counts'],
    machines: byOutcome.flatMap(([, some]) => some).slice(0, mostNamed),
  }
}

/** @throws LeaseholdError forbidden, not_found */
export const previewHoldLift = async (context: EngineContext, actor: Actor, id: string): Promise<LiftPreview> => {
  const hold = (await listHolds(context, actor)).find((one) => one.id === id)
  if (!hold) throw new LeaseholdError('not_found', `hold "${id}" is not active, or this token cannot read it; see "leasehold hold list"`)
  return preview(context, actor, { holds: [{ id, targetType: hold.targetType, targetId: hold.targetID }], frozenScopes: [] })
}

/** @throws LeaseholdError forbidden, not_found */
export const previewFreezeLift = async (context: EngineContext, actor: Actor, scope: string): Promise<LiftPreview> => {
  const isFrozen = (await listFreezes(context, actor)).some((one) => one.scope === scope)
  if (!isFrozen) throw new LeaseholdError('not_found', `"${scope}" is not frozen, or this token cannot read it; see "leasehold status"`)
  return preview(context, actor, { holds: [], frozenScopes: [scope] })
}
