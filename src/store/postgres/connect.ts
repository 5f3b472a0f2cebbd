/** Prepares connections to PostgreSQL: the URL, session settings, and checks at startup. */
import pg from 'pg'

/**
 * The driver verifies the certificate under every `sslmode` that uses TLS, and warns about it on stderr. Naming the mode that it really applies
 * keeps the verification and avoids the warning.
 */
export const connectionString = (url: URL): string => {
  const { searchParams: given } = url
  const isImplied = !given.has('uselibpqcompat') && ['prefer', 'require', 'verify-ca'].includes(given.get('sslmode') ?? '')
  return isImplied ? url.href.replace(/([?&]sslmode=)[\w-]+/, '$1verify-full') : url.href
}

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

const backendOf = async (client: pg.Client): Promise<number | undefined> =>
  (await client.query<{ pid: number }>('select pg_backend_pid() as pid')).rows[0]?.pid

/** Behind a pooler in transaction mode, two clients share server processes or one client changes between them. */
const sharesBackends = async (first: pg.Client, config: pg.ClientConfig): Promise<boolean> => {
  const own = await backendOf(first)
  if (own === (first as pg.Client & { processID?: number }).processID) return false
  const second = new pg.Client(config).on('error', () => {})
  try {
    await second.connect()
    for (let round = 0; round < 3; round++) if ((await backendOf(second)) === own || (await backendOf(first)) !== own) return true
    return false
  } finally {
    await second.end().catch(() => {})
  }
}

const certificateCodes = /CERT|UNABLE_TO_VERIFY|UNABLE_TO_GET_ISSUER/

/** Connects the client. @throws with a remedy for an unverified certificate or a pooler in transaction mode */
export const connectChecked = async (client: pg.Client, config: pg.ClientConfig): Promise<void> => {
  await client.connect().catch((error: NodeJS.ErrnoException) => {
    if (!certificateCodes.test(error.code ?? '')) throw error
    const remedy = 'add sslrootcert=/path/to/ca.pem to the URL, or use sslmode=no-verify to skip the check'
    throw new Error(`cannot verify the server's certificate (${error.message}): ${remedy}`, { cause: error })
  })
  if (await sharesBackends(client, config))
    throw new Error('the connection pooler is in transaction or statement mode: use pool_mode = session, or connect to PostgreSQL directly')
  await applySettings(client)
}
