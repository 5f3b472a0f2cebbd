/** After an adoption, records the listed groups that are newer than the restored backup. `model/sweep/newer.ts` decides which. */
import { iso } from '../../lib/iso-time.ts'
import { redact } from '../../lib/redact.ts'
import type { Ref, ScopeId } from '../../model/ids.ts'
import { parseMac } from '../../model/labels/mac.ts'
import { holdAmong, type HoldFacts } from '../../model/removal/blocks.ts'
import { resourceKey } from '../../model/removal/identity.ts'
import { leader } from '../../model/sweep/group.ts'
import { completeCell } from '../../model/sweep/inventory.ts'
import {
  createdAtOf,
  hasBothProofs,
  isUnknownGroup,
  labelledBackend,
  shouldRecord,
  shownBackstop,
  wasPostponed,
} from '../../model/sweep/newer.ts'
import type { OwnIdentity } from '../../model/sweep/own-identity.ts'
import { identityColumns } from '../../store/attempts.ts'
import { listBackends } from '../../store/backends.ts'
import { stillLocked } from '../../store/due.ts'
import { insertNewerAttempt, type NewerAttempt } from '../../store/newer.ts'
import { readObstacles } from '../../store/obstacles.ts'
import type { Tx } from '../../store/store.ts'
import type { EngineContext } from '../context.ts'
import { readOwnIdentity } from '../identity/own-identity.ts'
import { holdAsPossiblyKept } from '../keeping/adoption-hold.ts'
import { requestedFrom } from '../keeping/requested.ts'
import type { RowLock } from '../pipeline/index.ts'
import type { Classified } from './classify.ts'
import type { Inspected } from './inspected.ts'
import { backstopPolicyOf, unenrolledWork, type SweepWork } from './load.ts'
import { locationsOf } from './run.ts'
import { listedIdentity } from './sightings.ts'

interface Recorder extends Pick<SweepWork, 'backend' | 'provider' | 'config'> {
  project: string
  locations: readonly string[]
}

/** The backends of the account that can take a record, beginning with the sweeping one. */
const recordersOf = async (context: EngineContext, work: SweepWork, scope: string): Promise<Recorder[]> => {
  const backends = await context.store.read((session) => listBackends(session, null))
  const sharing = backends.filter((one) => one.scope === scope && one.project !== work.backend.project && one.deleted_at === null)
  const others = await Promise.all(sharing.map((backend) => unenrolledWork(context, backend)))
  const works = [work, ...others.filter((one) => one !== undefined)]
  return Promise.all(works.map(async (one) => ({ ...one, project: one.backend.project, locations: await locationsOf(context, one) })))
}

/** The immutable ids are recorded, so that a later resource with the same name and tags is not taken for a member. */
const attemptFor = (tx: Tx, work: SweepWork, labelled: Recorder | undefined, { group }: Classified, own: OwnIdentity): NewerAttempt => {
  const { backend, provider, config } = labelled ?? work
  const verified = group.members.filter((member) => hasBothProofs(member, own))
  const companions = verified.filter((member) => member !== group.owner)
  const machine = group.owner && listedIdentity(group.owner)
  const openedAt = createdAtOf(group) ?? tx.now
  return {
    ref: group.ref as Ref,
    token: verified[0]?.fixedAttemptToken ?? '',
    mac_key: parseMac(verified[0]?.tags.mac ?? '')?.keyId ?? null,
    project: backend.project,
    backend: backend.name,
    scope: leader(group).resource.scope as ScopeId,
    location: group.location,
    opened_at: openedAt,
    deadline_at: openedAt + provider.createDeadlineSeconds * 1000,
    requested: JSON.stringify({
      ...requestedFrom(provider, config, {}),
      isNewerThanBackup: true,
      ...(labelled && { isProjectLabelled: true }),
    }),
    members: JSON.stringify(companions.map((member) => ({ resource: listedIdentity(member), cascade: false }))),
    choice: JSON.stringify(group.owner?.choice ?? {}),
    backstop_at: shownBackstop(group.owner, backstopPolicyOf(provider))?.at ?? null,
    // A hold from before the adoption must take effect at once.
    ...(machine && { ...identityColumns(machine), watch_at: tx.now }),
  }
}

/** Why a newer group gets adoption's hold when it is recorded; null if it does not. */
export const whyNewerIsHeld = ({ provider }: SweepWork, { group }: Classified, holds: readonly HoldFacts[]): string | null => {
  const deadline = group.owner?.backstopAt
  if (deadline === undefined || provider.rearm === undefined || !wasPostponed(group.owner, backstopPolicyOf(provider))) return null
  const resourceKeys = group.members.map(({ resource }) => resourceKey(provider.name, resource.location, resource.nativeId))
  if (holdAmong(holds, { resourceKeys, instanceId: null, leaseId: null, project: null, scope: null })) return null
  return `its backstop is set for ${iso(deadline)}, later than its tags imply`
}

/** @returns whether the verdicts are outdated, because this sweep or another project's has recorded a group */
export const recordNewer = async (context: EngineContext, lock: RowLock, work: SweepWork, inspected: Inspected): Promise<boolean> => {
  const { provider } = work
  const unknown = inspected.classified.filter(({ verdict, group }) => {
    // The machine of these parts may be on a page that failed.
    const mayHideMachine = group.owner === null && completeCell(inspected.inventory, group.location, provider.ownerKind) === null
    return isUnknownGroup(verdict.reason) && !mayHideMachine && leader(group).resource.scope === inspected.scope
  })
  if (unknown.length === 0) return false
  const recorders = await recordersOf(context, work, inspected.scope)
  return context.store.write(async (tx) => {
    if ((await stillLocked(tx, 'cleanups', [lock])).size === 0) return false
    const own = await readOwnIdentity(tx, context.installation.installation_id, provider.writesMac === true)
    // One attempt can show as several groups, and the first one records it. That must be the one with the machine.
    const wanted = unknown
      .filter(({ verdict, group }) => shouldRecord(verdict.reason, group, own))
      .toSorted((a, b) => Number(b.group.owner !== null) - Number(a.group.owner !== null))
    const { holds } = await readObstacles(tx, tx.now)
    for (const one of wanted) {
      const { labels, name } = leader(one.group)
      const attempt = attemptFor(tx, work, labelledBackend(one.group, recorders), one, own)
      const isNew = await insertNewerAttempt(tx, redact(labels?.['slug'] ?? name), attempt)
      const why = isNew ? whyNewerIsHeld(work, one, holds) : null
      if (why !== null) await holdAsPossiblyKept(tx, { type: 'resource', id: one.target, name: one.target }, attempt.project, why)
    }
    return wanted.length > 0
  })
}
