/** Prepares connections to PostgreSQL: session settings, and checks at startup. */
import type pg from 'pg'
import type { Transport } from './transport.ts'

/**
 * Set after connecting, because poolers reject startup options and the URL may have its own.
 * - A stalled lock holder is disconnected before those who wait for its row time out.
 * - Queue tables fill faster than their statistics update, so index scans are preferred. JIT is off, because a remaining sequential scan then
 *   looks expensive enough to trigger it.
 */
export const applySettings = async (client: pg.ClientBase): Promise<void> =>
  void (await client.query(
    'set idle_in_transaction_session_timeout = 10000; set lock_timeout = 15000; set random_page_cost = 1.1; set enable_seqscan = off; set jit = off',
  ))

/** A connection of its own, outside the pool. */
export const openClient = (transport: Transport, config: pg.ClientConfig): Promise<pg.Client> =>
  transport.withFallback(async () => {
    const client = new transport.Client(config).on('error', () => {})
    try {
      await client.connect()
      return client
    } catch (error) {
      await client.end().catch(() => {})
      throw error
    }
  })

const backendOf = async (client: pg.Client): Promise<number | undefined> =>
  (await client.query<{ pid: number }>('select pg_backend_pid() as pid')).rows[0]?.pid

/** Behind a pooler in transaction mode, two clients share server processes or one client changes between them. */
const sharesBackends = async (first: pg.Client, transport: Transport, config: pg.ClientConfig): Promise<boolean> => {
  const own = await backendOf(first)
  if (own === (first as pg.Client & { processID?: number }).processID) return false
  const second = await openClient(transport, config)
  try {
    for (let round = 0; round < 3; round++) if ((await backendOf(second)) === own || (await backendOf(first)) !== own) return true
    return false
  } finally {
    await second.end().catch(() => {})
  }
}

const certificateCodes = /CERT|UNABLE_TO_VERIFY|UNABLE_TO_GET_ISSUER/

/** @throws with a remedy for an unverified certificate or a pooler in transaction mode */
export const connectChecked = async (transport: Transport, config: pg.ClientConfig): Promise<pg.Client> => {
  const client = await openClient(transport, config).catch((error: NodeJS.ErrnoException) => {
    if (!certificateCodes.test(error.code ?? '')) throw error
    const remedy = 'set sslrootcert=/path/to/ca.pem in the URL, or use only sslmode=no-verify to skip the check'
    throw new Error(`cannot verify the server's certificate (${error.message}): ${remedy}`, { cause: error })
  })
  try {
    if (await sharesBackends(client, transport, config))
      throw new Error(
        'the connection pooler is in transaction or statement mode: use pool_mode = session, or connect to PostgreSQL directly',
      )
    await applySettings(client)
    return client
  } catch (error) {
    await client.end().catch(() => {})
    throw error
  }
}
