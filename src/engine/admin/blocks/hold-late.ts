/** Says if a hold came too late for a part of its target: a delete call cannot be undone. */
import { identityKey, named } from '../../../model/removal/identity.ts'
import { goneOf, identitiesOf } from '../../../model/removal/record.ts'
import type { HoldView } from '../../../model/wire/index.ts'
import { calledMembers } from '../../../store/audit.ts'
import { isInState, type RemovalRow } from '../../../store/removals.ts'
import type { Session } from '../../../store/store.ts'
import { mentions } from '../../explain/resolve.ts'
import { parseResourceName } from './hold-target.ts'

const mostRemovals = 20

const removalsUnder = ({ db }: Session, { targetType, targetID }: HoldView): Promise<RemovalRow[]> => {
  const removals = db.selectFrom('removals').selectAll().where('identity', 'is not', null).limit(mostRemovals)
  const id = targetID as never
  if (targetType === 'lease' || targetType === 'instance') return removals.where(`${targetType}_id`, '=', id).execute()
  if (targetType !== 'resource')
    return removals.where(isInState('open')).where('state', '=', 'verifying').where(targetType, '=', id).execute()
  const { provider, location, nativeId } = parseResourceName(targetID)
  return removals.where('provider', '=', provider).where('location', '=', location).where(mentions('identity', nativeId)).execute()
}

export const tooLateWarning = async (session: Session, hold: HoldView): Promise<string | null> => {
  const nativeId = hold.targetType === 'resource' ? parseResourceName(hold.targetID).nativeId : null
  const lost: string[] = []
  for (const row of await removalsUnder(session, hold)) {
    if (row.cause === 'leftover' && nativeId === null) continue
    const { answered, unanswered } = await calledMembers(session, row.id)
    const gone = new Set(goneOf(row).map(identityKey))
    for (const member of identitiesOf(row)) {
      const key = identityKey(member)
      const isGone = row.state === 'gone' || gone.has(key)
      if (isGone && (nativeId ?? member.nativeId) === member.nativeId) lost.push(`${named(member)} is already deleted`)
      if (!isGone && (answered.has(key) || unanswered.has(key))) lost.push(`the delete call for ${named(member)} was already sent`)
    }
  }
  return lost.length === 0 ? null : `the hold came too late: ${lost.join(', ')}. It protects only what remains`
}
