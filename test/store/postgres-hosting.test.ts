/** A real PostgreSQL server as it is run in practice: behind PgBouncer, over a socket, read-only and restarting. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { chmodSync, existsSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { sql } from 'kysely'
import { afterAll, beforeAll, expect, inject, it, onTestFinished } from 'vitest'
import { databaseTrouble } from '../../src/engine/admin/index.ts'
import { getLease } from '../../src/engine/leases/index.ts'
import { openPostgresStore } from '../../src/store/postgres/index.ts'
import { asAdminOf } from '../support/copies.ts'
import { ann, leaseOn, makeEngine } from '../support/engine.ts'
import { scratchFolder } from '../support/git.ts'
import { scriptedProvider } from '../support/scripted-provider.ts'
import { startPostgres } from '../support/services/postgres.ts'
import { serviceOr } from '../support/services/skip.ts'
import { drain, startEngine } from '../support/drain.ts'
import { advance, setClock } from '../support/stores.ts'
import { until } from '../support/until.ts'

const pgbouncer = '/usr/sbin/pgbouncer'

serviceOr(
  'PostgreSQL and PgBouncer',
  inject('postgres').url !== null && existsSync(pgbouncer),
  'apt-get install postgresql pgbouncer',
)('PostgreSQL in practice', () => {
  let server, scratch
  let made = 0
  beforeAll(async () => {
    server = await startPostgres()
    scratch = scratchFolder()
    chmodSync(scratch.folder, 0o777)
  })
  afterAll(async () => {
    await server.stop()
    scratch.remove()
  })
  const database = async () => {
    const url = new URL(server.url)
    url.pathname = `/d${++made}`
    await asAdminOf(server.url, `create database d${made}`)
    return url
  }
  const open = async (url) => {
    const store = await openPostgresStore(String(url))
    onTestFinished(() => store.close())
    return store
  }
  const setting = async (store, name) =>
    (await store.read(({ db }) => sql`select current_setting(${name}) as value`.execute(db))).rows[0].value

  /** Listens on a Unix socket only. */
  const pooled = async (mode, more = '') => {
    const { username, password, port, pathname } = await database()
    const [config, users] = ['pgbouncer.ini', 'users'].map((name) => join(scratch.folder, name))
    writeFileSync(users, `"${username}" "${password}"\n`)
    const settings = `unix_socket_dir = ${scratch.folder}\nlisten_port = ${made}\nauth_type = plain\nauth_file = ${users}\npool_mode = ${mode}\n${more}`
    writeFileSync(config, `[databases]\n* = host=127.0.0.1 port=${port}\n[pgbouncer]\n${settings}`)
    const child = spawn(pgbouncer, process.getuid() === 0 ? ['-u', 'nobody', config] : [config], { stdio: 'ignore' })
    onTestFinished(() => (child.kill('SIGKILL'), once(child, 'exit').then(() => {})))
    await until(() => existsSync(join(scratch.folder, `.s.PGSQL.${made}`)), 'PgBouncer listens')
    return `postgres://${username}:${password}@${pathname}?host=${scratch.folder}&port=${made}`
  }

  it('works over a socket behind PgBouncer in session mode, with its settings in force', async () => {
    const store = await open(await pooled('session'))
    const values = await Promise.all(Array.from({ length: 30 }, () => setting(store, 'lock_timeout')))
    expect(new Set(values)).toEqual(new Set(['15s']))
  })

  it.each(['', 'server_round_robin = 1\nmin_pool_size = 3\n'])('refuses transaction mode at the start %#', async (more) => {
    await expect(open(await pooled('transaction', more))).rejects.toThrow('pool_mode = session')
  })

  it('applies options from the URL beside its own', async () => {
    const store = await open(`${await database()}?options=-c%20work_mem%3D7MB`)
    expect([await setting(store, 'work_mem'), await setting(store, 'lock_timeout')]).toEqual(['7MB', '15s'])
  })

  it('is not ready while the database is read-only, and recovers on a new connection', async () => {
    const url = await database()
    const store = await open(url)
    expect(await databaseTrouble({ store })).toBeNull()
    await store.read(({ db }) => sql`set default_transaction_read_only = on`.execute(db))
    expect(await databaseTrouble({ store })).toMatch(/read-only/)
    expect(await databaseTrouble({ store })).toBeNull()
  })

  it.each([
    [true, 'active'],
    [false, 'expired'],
  ])('after 20 s with an outage (%s), a lease with an idle timeout of 10 s is %s', async (outage, state) => {
    const store = await open(await database())
    await setClock(store, Date.now())
    const engine = await makeEngine(store, scriptedProvider('process'), { watchClocks: true })
    onTestFinished(() => engine.stop())
    await startEngine(engine)
    const { id } = await leaseOn(engine, { idleTimeoutSeconds: 10 })
    if (outage) {
      const shutdown = sql`do 'begin raise admin_shutdown; end'`
      await expect(store.read(({ db }) => shutdown.execute(db))).rejects.toThrow('admin_shutdown')
    }
    await advance(store, 20_000)
    await drain(engine)
    await engine.liveness.catchUp()
    await drain(engine)
    expect((await getLease(engine.context, ann, id)).state).toBe(state)
  })
})
