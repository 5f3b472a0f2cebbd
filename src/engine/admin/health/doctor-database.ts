/** Checks that the database is reachable and that its commits are durable. */
import { sql } from 'kysely'
import { errorText } from '../../../lib/redact.ts'
import type { DoctorCheck } from '../../../model/wire/index.ts'
import type { Session, Store } from '../../../store/store.ts'
import { diskProblem } from '../../../store/unavailable.ts'

const name = 'database'
const ok = (message: string): DoctorCheck => ({ name, level: 'ok', message, remedy: null })

const setting = async (session: Session, query: string): Promise<string> => {
  const [row] = (await sql.raw<Record<string, string | number>>(query).execute(session.db)).rows
  return String(Object.values(row ?? {})[0] ?? 'unknown')
}

const checkSqlite = async (store: Store): Promise<DoctorCheck> => {
  // `synchronous` is a setting of the connection, so read it on the one that writes.
  const [journal, synchronous] = await store.write(
    async (tx) => [await setting(tx, 'pragma journal_mode'), await setting(tx, 'pragma synchronous')] as const,
  )
  if (journal === 'wal' && (store.flushesItself === true || synchronous === '2' || synchronous === '3'))
    return ok(`${store.description} is reachable, and every commit is flushed to disk`)
  return {
    name,
    level: 'error',
    message: `${store.description} runs with journal_mode ${journal} and synchronous ${synchronous}: a power failure can lose committed data`,
    remedy: 'move the data directory to a local file system, then restart',
  }
}

const checkPostgres = async (store: Store): Promise<DoctorCheck> => {
  const found = await store.read(async (session) => ({
    version: await setting(session, 'show server_version'),
    fsync: await setting(session, 'show fsync'),
    pages: await setting(session, 'show full_page_writes'),
    commit: await setting(session, 'show synchronous_commit'),
  }))
  const lossy = [
    found.fsync === 'off' ? 'fsync' : '',
    found.pages === 'off' ? 'full_page_writes' : '',
    found.commit === 'off' ? 'synchronous_commit' : '',
  ].filter((one) => one !== '')
  if (lossy.length === 0) return ok(`${store.description} (${found.version}) is reachable, and every commit is flushed to disk`)
  return {
    name,
    level: 'error',
    message: `${store.description} (${found.version}) has ${lossy.join(' and ')} off: a crash can lose committed data`,
    remedy: `set ${lossy.join(', ')} to on`,
  }
}

/** @returns `answers: false` if the database is unusable, so that no other check can run */
export const checkDatabase = async (store: Store): Promise<{ check: DoctorCheck; answers: boolean }> => {
  try {
    return { check: await (store.dialect === 'sqlite' ? checkSqlite(store) : checkPostgres(store)), answers: true }
  } catch (error) {
    const disk = diskProblem(error)
    if (disk !== null)
      return {
        check: { name, level: 'error', message: `${store.description} is not writable: ${errorText(error)}`, remedy: disk },
        answers: false,
      }
    const message = `${store.description} is unreachable: ${errorText(error)}`
    return { check: { name, level: 'error', message, remedy: 'start the database, or correct LEASEHOLD_DATABASE_URL' }, answers: false }
  }
}
