/** The leases that have or had a slug, each with what has become of its box. */
import { sql } from 'kysely'
import type { Bearer } from '../model/lease/name.ts'
import { expiryTime } from './expiry-time.ts'
import { updateLease, type LeaseRow } from './leases.ts'
import type { Session, Tx } from './store.ts'

export type BearerRow = Pick<LeaseRow, 'id' | 'slug' | 'project' | 'owner' | 'owner_name' | 'job' | 'created_at'> & Pick<Bearer, 'box'>

/** A literal, to match the partial index. */
const hasSlug = sql<boolean>`leases.state in ('provisioning', 'active') and leases.slug_ceded_at = 0`

/** A machine that outlived its record: a known orphan, or one whose removal was closed. The backstop's loop stops watching it once it is gone. */
const outlived = sql`exists (select 1 from attempts a where a.instance_id = instances.id and a.watch_at is not null
  and (a.orphan is not null or (a.outcome <> 'absent' and a.native_id is not null and a.machine_ended_at is null)))`

const boxAt = (now: number) => sql<Bearer['box']>`case
  when ${hasSlug} and leases.expires_at > ${now} then 'live'
  when instances.id is null then 'gone'
  when instances.state = 'terminated' then case when ${outlived} then 'ended' else 'gone' end
  when leases.release_deletes = 0 then 'retained'
  when instances.state = 'terminating' or leases.release_deletes = 1 then 'being deleted'
  else 'ended' end`

interface Where {
  project: string | null
  now: number
}

const newestFirst = (session: Session, { project, now }: Where) =>
  session.db
    .selectFrom('leases')
    .leftJoin('instances', (join) => join.onRef('instances.id', '=', 'leases.instance_id').onRef('instances.lease_id', '=', 'leases.id'))
    .select([
      'leases.id',
      'leases.slug',
      'leases.project',
      'leases.owner',
      'leases.owner_name',
      'leases.job',
      'leases.created_at',
      boxAt(expiryTime(session, now)).as('box'),
    ])
    .$if(project !== null, (query) => query.where('leases.project', '=', project as string))
    .orderBy('leases.created_at', 'desc')
    .orderBy('leases.id', 'desc')

export const liveBearers = (session: Session, slug: string, where: Where): Promise<BearerRow[]> =>
  newestFirst(session, where)
    .where('leases.slug', '=', slug)
    .where(hasSlug)
    .where('leases.expires_at', '>', expiryTime(session, where.now))
    .execute()

export const newestBearer = (session: Session, slug: string, where: Where): Promise<BearerRow[]> =>
  newestFirst(session, where).where('leases.slug', '=', slug).limit(1).execute()

/** Those whose machine exists. */
export const existingBearers = async (session: Session, slugs: readonly string[], where: Where): Promise<BearerRow[]> =>
  slugs.length === 0 ? [] : newestFirst(session, where).where('leases.slug', 'in', slugs).where(boxAt(where.now), '<>', 'gone').execute()

/** The owner's leases that asked for the slug and got a suffix. */
export const suffixedBearers = (session: Session, slug: string, owner: string, where: Where): Promise<BearerRow[]> =>
  newestFirst(session, where).where('leases.asked_slug', '=', slug).where('leases.owner', '=', owner).limit(100).execute()

/**
 * An expired lease stays `active` while its deletion is blocked, or in direct mode until a cleanup, but cedes its slug. A direct lease
 * with `keep` never expires.
 * @returns false if a live lease has the slug
 */
export const takeSlug = async (tx: Tx, project: string, slug: string): Promise<boolean> => {
  const query = tx.db.selectFrom('leases').select(['id', 'state', 'expires_at', 'keep', 'due_at'])
  const holder = await query.where('project', '=', project).where('slug', '=', slug).where(hasSlug).executeTakeFirst()
  if (holder === undefined) return true
  if (holder.state !== 'active' || holder.expires_at > expiryTime(tx, tx.now) || (holder.keep === 1 && holder.due_at !== null)) return false
  await updateLease(tx, holder.id, { slug_ceded_at: tx.now })
  return true
}

/** A woken lease gets back the slug that it ceded, unless a live lease has it. */
export const retakeSlug = async (tx: Tx, { id, project, slug }: LeaseRow): Promise<void> => {
  if (await takeSlug(tx, project, slug)) await updateLease(tx, id, { slug_ceded_at: 0 })
}
