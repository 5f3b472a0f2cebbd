/** TLS to a real PostgreSQL server with a self-signed certificate. */
import { execFileSync } from 'node:child_process'
import { chmodSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { sql } from 'kysely'
import { afterAll, beforeAll, expect, inject, it, onTestFinished, vi } from 'vitest'
import { peekBackends } from '../../src/store/peek-backends.ts'
import { openPostgresStore } from '../../src/store/postgres/index.ts'
import { asAdminOf } from '../support/copies.ts'
import { scratchFolder } from '../support/git.ts'
import { startPostgres } from '../support/services/postgres.ts'
import { serviceOr } from '../support/services/skip.ts'

serviceOr(
  'PostgreSQL',
  inject('postgres').url !== null,
  'apt-get install postgresql',
)('TLS to PostgreSQL', () => {
  let server, scratch, cert, url, rulesFile, rules
  const open = async (query = '') => {
    const store = await openPostgresStore(`${url}${query}`)
    onTestFinished(() => store.close())
    return store
  }
  const rowsOf = async (store, query) => (await store.read(({ db }) => query.execute(db))).rows
  const isEncrypted = async (store) => (await rowsOf(store, sql`select ssl from pg_stat_ssl where pid = pg_backend_pid()`))[0].ssl
  /** @param accepts the kind of line in pg_hba.conf */
  const serve = async (ssl, accepts = 'host') => {
    // The first line lets the restart check the server.
    writeFileSync(rulesFile, `host postgres all 127.0.0.1/32 trust\n${rules.replaceAll(/^host\b/gm, accepts)}`)
    const settings = join(rulesFile, '../postgresql.auto.conf')
    writeFileSync(settings, `ssl = ${ssl}\nssl_key_file = '${join(scratch.folder, 'key.pem')}'\nssl_cert_file = '${cert}'\n`)
    await server.restart('fast')
  }

  beforeAll(async () => {
    server = await startPostgres()
    scratch = scratchFolder()
    chmodSync(scratch.folder, 0o777)
    const key = join(scratch.folder, 'key.pem')
    cert = join(scratch.folder, 'cert.pem')
    const subject = ['-subj', '/CN=database', '-addext', 'subjectAltName=IP:127.0.0.1']
    execFileSync('openssl', ['req', '-x509', '-newkey', 'rsa:2048', '-nodes', '-keyout', key, '-out', cert, ...subject], {
      stdio: 'ignore',
    })
    if (process.getuid() === 0) execFileSync('chown', ['postgres', key])
    await asAdminOf(server.url, 'create database tls')
    url = new URL(server.url)
    url.pathname = '/tls'
    const store = await openPostgresStore(url.href)
    rulesFile = (await rowsOf(store, sql`show hba_file`))[0].hba_file
    rules = readFileSync(rulesFile, 'utf8')
    await store.close()
  })
  afterAll(async () => {
    await server.stop()
    scratch.remove()
  })

  it.each([
    ['on', 'host', true],
    ['on', 'hostssl', true],
    ['on', 'hostnossl', false],
    ['off', 'host', false],
  ])('without a setting, and with ssl = %s and a %s rule, every connection has TLS: %s', async (ssl, accepts, expected) => {
    await serve(ssl, accepts)
    const store = await open()
    const heard = []
    onTestFinished(await store.news.subscribe((text) => heard.push(text)))
    await store.news.publish('hello')
    await expect.poll(() => heard).toEqual(['hello'])
    const all = await rowsOf(store, sql`select distinct ssl from pg_stat_ssl join pg_stat_activity using (pid) where datname = 'tls'`)
    expect(all).toEqual([{ ssl: expected }])
    expect(await peekBackends(url.href)).toEqual([])
  })

  it('decides again after a failed connection', async () => {
    await serve('off')
    const store = await open()
    const encryption = () => isEncrypted(store).catch(() => 'failed')
    await serve('on', 'hostssl')
    await expect.poll(encryption).toBe(true)
    await serve('on', '#')
    await expect.poll(encryption).toBe('failed')
    await serve('on', 'hostssl')
    await expect.poll(encryption).toBe(true)
    await serve('off')
    await expect.poll(encryption).toBe(false)
  })

  it("on a server without TLS, reports each failed connection's own cause, and then connects at once", async () => {
    await serve('off')
    const store = await open()
    await store.now()
    const burst = () => Promise.all(Array.from({ length: 30 }, () => isEncrypted(store).catch((error) => error.code ?? error.message)))
    await asAdminOf(server.url, 'alter database tls allow_connections false')
    const allow = () => asAdminOf(server.url, 'alter database tls allow_connections true')
    onTestFinished(allow)
    await server.restart('fast')
    expect(new Set(await burst())).toEqual(new Set(['55000']))
    await allow()
    expect(new Set(await burst())).toEqual(new Set([false]))
  })

  it('names the missing rule if the server accepts neither kind of connection', async () => {
    await serve('off')
    const store = await open()
    await serve('off', '#')
    await expect(store.now()).rejects.toThrow('pg_hba.conf')
  })

  it('verifies the certificate under an explicit mode, and names sslrootcert', async () => {
    await serve('on')
    await expect(open('?sslmode=require')).rejects.toThrow('sslrootcert')
    expect(await isEncrypted(await open(`?sslmode=require&sslrootcert=${cert}`))).toBe(true)
    expect(await isEncrypted(await open('?sslmode=no-verify'))).toBe(true)
    expect(await isEncrypted(await open('?sslmode=disable'))).toBe(false)
    vi.stubEnv('PGSSLMODE', 'require')
    await expect(open()).rejects.toThrow('sslrootcert')
    vi.stubEnv('PGSSLMODE', 'disable')
    expect(await isEncrypted(await open())).toBe(false)
  })

  it('never connects plainly under an explicit mode', async () => {
    await serve('off')
    for (const query of ['?sslmode=no-verify', '?sslrootcert=system']) await expect(open(query)).rejects.toThrow('does not support SSL')
  })

  it("verifies the certificate and the host against the system's certificates with sslrootcert=system", async () => {
    await serve('on')
    const query = '?sslmode=verify-full&sslrootcert=system'
    await expect(open(query)).rejects.toThrow("cannot verify the server's certificate")
    const module = new URL('../../src/store/postgres/index.ts', import.meta.url)
    const script = `const { openPostgresStore } = await import('${module.href}')
      await openPostgresStore(process.argv[1]).then((store) => store.close(), (error) => console.log(error.cause.code))`
    const errorFor = (address) =>
      execFileSync(process.execPath, ['--input-type=module', '-e', script, address], { env: { SSL_CERT_FILE: cert }, encoding: 'utf8' })
    expect(errorFor(`${url}${query}`)).toBe('')
    expect(errorFor(`${url}?sslrootcert=system`.replace('127.0.0.1', 'localhost'))).toBe('ERR_TLS_CERT_ALTNAME_INVALID\n')
  })
})
