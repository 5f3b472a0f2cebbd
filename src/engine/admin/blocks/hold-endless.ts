/** A direct hold raises a cloud machine's deadline, and only its own data folder can lower that again. A CI job's folder is soon gone. */
import { LeaseholdError } from '../../../model/errors.ts'
import { keepsFiles } from '../../../model/lease/stopped.ts'
import type { HoldView } from '../../../model/wire/index.ts'
import { everyScope } from '../../../store/holds.ts'
import type { Session } from '../../../store/store.ts'
import { parseResourceName } from './hold-target.ts'

const providersUnder = async ({ db }: Session, type: HoldView['targetType'], id: string): Promise<{ provider: string }[]> => {
  if (type === 'scope' && id === everyScope) return db.selectFrom('backends').select('provider').execute()
  if (type === 'resource') return [parseResourceName(id)]
  if (type === 'project' || type === 'scope') return db.selectFrom('backends').select('provider').where(type, '=', id).execute()
  return db
    .selectFrom('leases')
    .select('provider')
    .where(type === 'lease' ? 'id' : 'instance_id', '=', id as never)
    .execute()
}

const remedies = {
  hold: 'Give it an end, such as --for 24h',
  freeze: 'Use a hold with an end instead: "leasehold hold add default --type project --reason TEXT --for 24h"',
}

/** @throws LeaseholdError bad_request if the target can include a cloud machine or pod */
export const refuseEndless = async (
  session: Session,
  block: keyof typeof remedies,
  type: HoldView['targetType'],
  id: string,
): Promise<void> => {
  if ((await providersUnder(session, type, id)).every(keepsFiles)) return
  throw new LeaseholdError(
    'bad_request',
    `no ${block} was added: CI is set, and once this job's data folder is gone, nothing can lift a ${block} on a cloud machine, which is then billed without limit. ${remedies[block]}`,
  )
}
