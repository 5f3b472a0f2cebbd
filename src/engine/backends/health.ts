/** Writes a backend's health record. A backend without failures causes no write. */
import { redact } from '../../lib/redact.ts'
import { nextHealth, parseHealth, type Observation } from '../../model/health.ts'
import type { BackendRow } from '../../store/backends.ts'
import { forUpdate } from '../../store/bulk.ts'
import type { Tx } from '../../store/store.ts'
import { isSkipped, type EngineContext } from '../context.ts'
import type { Unreached } from './reachability.ts'

type Backend = Pick<BackendRow, 'project' | 'name' | 'health'>

const changes = (backend: Backend, seen: Observation, now: number): boolean => {
  const health = parseHealth(backend.health)
  return nextHealth(health, seen, now) !== health
}

/** @param backend as the caller has read it */
export const recordHealth = async (tx: Tx, backend: Backend | undefined, seen: Observation): Promise<void> => {
  if (!backend || !changes(backend, seen, tx.now)) return
  const { project, name } = backend
  const row = await forUpdate(
    tx,
    tx.db.selectFrom('backends').select('health').where('project', '=', project).where('name', '=', name),
  ).executeTakeFirst()
  const next = nextHealth(parseHealth(row?.health), seen.kind === 'failed' ? { ...seen, error: redact(seen.error) } : seen, tx.now)
  const health = Object.keys(next).length === 0 ? null : JSON.stringify(next)
  await tx.db.updateTable('backends').set({ health }).where('project', '=', project).where('name', '=', name).execute()
}

/** For a caller that has no transaction. */
export const reportHealth = async ({ store }: EngineContext, backend: Backend, seen: Observation | null): Promise<void> => {
  if (seen !== null && changes(backend, seen, await store.now())) await store.write((tx) => recordHealth(tx, backend, seen))
}

/** Null if the account was only throttled, another replica reaches it, or it is another account, which has a finding. */
export const unreadAccount = (
  context: EngineContext,
  { project, name }: Backend,
  work: 'creates' | 'checks' | 'sweeps',
  { why, reached, cause }: Pick<Unreached, 'why' | 'reached' | 'cause'>,
): Observation | null => {
  if (reached !== null || cause === 'throttled' || isSkipped(context, { project, backend: name })) return null
  return { kind: 'failed', work, error: why, isCertain: cause === 'credentials' }
}
