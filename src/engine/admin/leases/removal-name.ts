/** Resolves the name of a removal, which may be its lease's id or slug. */
import { LeaseholdError } from '../../../model/errors.ts'
import { isOverRemoval } from '../../../model/removal/state.ts'
import { removalsOfLeases } from '../../../store/removals.ts'
import { requireFull, type Actor } from '../../actor.ts'
import type { EngineContext } from '../../context.ts'
import { resolveLease } from '../../leases/name.ts'

const noOpenRemoval = (key: string): LeaseholdError =>
  new LeaseholdError(
    'not_found',
    `no open removal was found for "${key}" with this token. A slug means only its newest lease; use an id from "leasehold admin removals list"`,
  )

/**
 * The id of the lease's only unfinished removal. The id of a removal or a box record is returned unchanged.
 * @throws LeaseholdError forbidden, not_found, bad_request, ambiguous_name
 */
export const resolveRemoval = async ({ store }: EngineContext, actor: Actor, key: string): Promise<string> => {
  if (key.startsWith('rm_') || key.startsWith('in_')) return key
  requireFull(actor)
  const now = await store.now()
  const ids = await store.read(async (session) => {
    // As for a discard, a slug is refused while two boxes have it, and is never a reuse name.
    const lease = await resolveLease(session, actor, key, now, 'discard').catch((error: unknown) => {
      throw error instanceof LeaseholdError && error.code === 'not_found' ? noOpenRemoval(key) : error
    })
    const removals = await removalsOfLeases(session, [lease.id])
    return removals.filter(({ state }) => !isOverRemoval(state)).map(({ id }) => id)
  })
  const [id, another] = ids
  if (id === undefined) throw noOpenRemoval(key)
  if (another !== undefined) throw new LeaseholdError('ambiguous_name', `"${key}" may mean ${ids.join(' or ')}: specify the removal by id`)
  return id
}
