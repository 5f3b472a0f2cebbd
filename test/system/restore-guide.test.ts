/** The backup guide's restore, with real coordinators, PostgreSQL's own tools and the printed commands. */
import { execFileSync } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, inject, it, onTestFinished } from 'vitest'
import { secret } from '../../src/lib/ids.ts'
import { sshKeyPair } from '../../src/lib/ssh-key.ts'
import { openPostgresStore } from '../../src/store/postgres/index.ts'
import { unpackBefore } from '../chaos/before.ts'
import { deregister } from '../simulation/cases/support.ts'
import { awsCli, newAwsAccount, withAws } from '../support/aws/suite.ts'
import { freePort, killCoordinators, leasehold, request, startCoordinator } from '../support/coordinator.ts'
import { asAdminOf } from '../support/copies.ts'
import { postgresDatabase } from '../support/databases.ts'
import { postgresPrograms } from '../support/services/postgres.ts'
import { until } from '../support/until.ts'

const guide = readFileSync(join(import.meta.dirname, '../../docs/guide/backup.md'), 'utf8')
/** Fails if the guide no longer prints the command. */
const printed = (command: string): string => {
  expect(guide).toContain(command)
  return command
}

const openSite = async (backendsIn, env = {}) => {
  const root = mkdtempSync(join(tmpdir(), 'leasehold-guide-'))
  const original = await postgresDatabase(inject('postgres').url)
  const restored = new URL(original.target)
  const name = `restored_${randomBytes(4).toString('hex')}`
  restored.pathname = `/${name}`
  onTestFinished(async () => {
    await killCoordinators()
    await original.drop()
    await asAdminOf(original.target, `drop database if exists ${name} with (force)`)
    rmSync(root, { recursive: true, force: true })
  })
  const token = secret('lhx_')
  writeFileSync(join(root, 'token'), token)
  const settings = {
    ...env,
    LEASEHOLD_ADMIN_TOKEN_FILE: join(root, 'token'),
    LEASEHOLD_LOCAL_BACKEND: 'off',
    LEASEHOLD_BACKENDS: JSON.stringify(backendsIn(root)),
    LEASEHOLD_ORPHAN_CLEANUP_MODE: 'delete',
    LEASEHOLD_ORPHAN_CLEANUP_GRACE_SECONDS: '1',
  }
  let coordinator
  const start = async (databaseUrl, program?) => {
    coordinator = await startCoordinator({
      data: mkdtempSync(join(root, 'data-')),
      port: await freePort(),
      databaseUrl,
      env: settings,
      program,
    })
    return coordinator
  }
  const shell = (line: string) => {
    const server = { PGHOST: restored.hostname, PGPORT: restored.port, PGUSER: restored.username, PGPASSWORD: restored.password }
    const variables = { ...server, PATH: `${postgresPrograms()}:${process.env.PATH}`, LEASEHOLD_DATABASE_URL: original.target }
    execFileSync('/bin/sh', ['-c', line.replace('restored', name)], { cwd: root, env: variables })
  }
  const call = async (method, path, body?) => (await request(coordinator, token, method, path, body)).body
  const client = () => ({ LEASEHOLD_DATA: join(root, 'client'), LEASEHOLD_URL: coordinator.url, LEASEHOLD_TOKEN: token })
  const attempt = (line: string) => leasehold(line.split(' ').slice(1), { env: client(), cwd: root })
  const run = async (line: string) => {
    const { status, stdout, stderr } = await attempt(line)
    expect(status, `${line}\n${stdout}${stderr}`).toBe(0)
    return stdout + stderr
  }
  await start(original.target)
  // A coordinator does not wait long for a slow cloud before it serves.
  await until(async () => (await call('GET', '/v1/backends')).backends.length > 0, 'the declared backend exists')
  return {
    call,
    attempt,
    run,
    use(other) {
      coordinator = other
    },
    /** Later commands go to this coordinator. */
    start: (program?) => start(restored.href, program),
    backUp: () => shell(printed('pg_dump --format=custom --file=leasehold.dump "$LEASEHOLD_DATABASE_URL"')),
    async restore() {
      await coordinator.stop()
      shell(printed('createdb restored'))
      shell(printed('pg_restore --no-owner --dbname=restored leasehold.dump'))
    },
    async lease(body = {}) {
      const { id } = (await call('POST', '/v1/leases', { ttlSeconds: 3600, ...body })).lease
      const read = async () => (await call('GET', `/v1/leases/${id}`)).lease
      await until(async () => (await read()).state === 'active', 'the lease is active')
      return read()
    },
    async abandon(lease) {
      const store = await openPostgresStore(restored.href)
      await deregister(store, lease)
      await store.close()
    },
    sweep: () => attempt('leasehold sweep'),
  }
}

const adopt = 'leasehold admin installation adopt --original-is-stopped --reason TEXT'

withAws('a restore on PostgreSQL', () => {
  it('counts the newer instances, postpones the backstop of a held one, and deletes a discarded one', { timeout: 240_000 }, async () => {
    const proxy = await newAwsAccount()
    onTestFinished(() => proxy.stop())
    const config = { envPrefix: 'TEAM', visibilitySeconds: 0, marginSeconds: 5, batchMilliseconds: 0, metadataUrl: proxy.url }
    const credentials = { TEAM_ACCESS_KEY_ID: 'dummy', TEAM_SECRET_ACCESS_KEY: 'dummy' }
    const site = await openSite(() => ({ ec2: { provider: 'aws', config } }), { ...proxy.env, ...credentials })
    site.backUp()
    const lease = () => site.lease({ sshPublicKey: sshKeyPair(randomBytes(32)).publicKey })
    const [wanted, unwanted] = [await lease(), await lease()]
    await site.restore()
    await site.start()

    expect(await site.run(printed('leasehold status'))).toMatch(/not counted/)
    await site.attempt(printed('leasehold sweep --all-projects'))
    const preview = await site.attempt(printed('leasehold admin installation adopt --reason TEXT'))
    for (const { cloudID } of [wanted, unwanted]) expect(preview.stdout).toMatch(new RegExp(`${cloudID} +owner \\S+, backstop at`))
    await site.run(printed(adopt))
    await until(async () => (await site.call('GET', '/v1/status')).status.running.count === 2, 'both instances are counted')
    expect(await site.run('leasehold status')).not.toMatch(/not counted/)
    expect(await site.run(printed('leasehold findings'))).toContain('Newer than the restored backup')

    const backstopSeconds = ({ cloudID }) =>
      Object.entries(proxy.instances.get(cloudID).tags).flatMap(([key, value]) => (key.includes('backstop') ? Number.parseInt(value) : []))
    expect(await site.run(printed('leasehold hold add ID --reason TEXT').replace('ID', wanted.cloudID))).not.toContain('destroyed')
    expect(Math.max(...backstopSeconds(wanted))).toBe(365 * 86_400)
    expect(Math.max(...backstopSeconds(unwanted))).toBeLessThan(4000)

    const discard = printed('leasehold discard ID... --reason TEXT')
    expect(await site.attempt(`${discard.replace('ID...', `${unwanted.cloudID} ${wanted.cloudID}`)} --yes`)).toMatchObject({
      status: 2,
      stderr: expect.stringContaining('nothing was discarded'),
    })
    expect(await site.run(`${discard.replace('ID...', unwanted.cloudID)} --yes`)).toContain('may still be in use')
    const keyPairs = () => awsCli(proxy, 'ec2', 'describe-key-pairs', '--query', 'length(KeyPairs)')
    expect(await keyPairs()).toBe(2)
    await until(() => site.sweep().then(() => proxy.instances.get(unwanted.cloudID).terminated), 'the instance is terminated', 90_000)
    await until(async () => (await keyPairs()) === 1, 'its key pair is deleted', 90_000)
    expect(proxy.instances.get(wanted.cloudID).terminated).toBeFalsy()
  })

  it('gives each of two projects its own machines, beside a replica of 0.9 that deletes them', { timeout: 240_000 }, async () => {
    const old = unpackBefore({ commit: '05a51cc5' })
    onTestFinished(() => old.remove())
    let config
    const site = await openSite((root) => {
      config = { path: join(root, 'cloud') }
      return { sim: { provider: 'simulated', default: true, config } }
    })
    await site.call('POST', '/v1/projects', { name: 'web' })
    await site.call('POST', '/v1/backends', { project: 'web', name: 'sim', provider: 'simulated', config })
    site.backUp()
    const boxes = [await site.lease({ slug: 'ours' }), await site.lease({ slug: 'theirs', project: 'web', backend: 'sim' })]
    await site.restore()
    const current = await site.start()
    const sweep = await site.attempt(printed('leasehold sweep --all-projects'))
    expect(sweep.stdout.split('NEEDS REVIEW').join().split(`/${boxes[1].cloudID} `).length).toBeLessThan(3)
    const preview = await site.attempt(printed('leasehold admin installation adopt --reason TEXT'))
    expect(preview.stdout).toMatch(/^ours +default .*backstop at/m)
    expect(preview.stdout).toMatch(/^theirs +web .*backstop at/m)
    await site.run(printed(adopt))
    const machinesOf = async (project) => (await site.call('GET', `/v1/machines?project=${project}`)).machines.map(({ cloudID }) => cloudID)
    await until(async () => (await site.call('GET', '/v1/status')).status.running.count === 2, 'both machines are recorded')
    const replica = await site.start(old.program)
    expect([await machinesOf('default'), await machinesOf('web')]).toEqual(boxes.map(({ cloudID }) => [cloudID]))

    site.use(current)
    await site.run('leasehold discard ours theirs --reason unused --yes')
    await current.stop()
    site.use(replica)
    const running = async () =>
      JSON.parse(await site.run(`leasehold admin simulate list --path ${config.path} --json`)).filter(({ state }) => state === 'running')
    await until(
      async () => (await site.attempt('leasehold sweep --all-projects')) && (await running()).length === 0,
      'both are deleted',
      90_000,
    )
  })

  it('gives a replica of 0.9 nothing to delete, until a discard', { timeout: 240_000 }, async () => {
    const old = unpackBefore({ commit: '05a51cc5' })
    onTestFinished(() => old.remove())
    let cloud
    const site = await openSite((root) => {
      cloud = join(root, 'cloud')
      return { sim: { provider: 'simulated', default: true, config: { path: cloud } } }
    })
    site.backUp()
    const boxes = [await site.lease(), await site.lease()]
    await site.restore()
    const current = await site.start()
    await site.run(adopt)
    await until(
      async () => (await site.sweep()) && (await site.call('GET', '/v1/status')).status.running.count === 2,
      'both machines are recorded',
    )
    await current.stop()
    await site.start(old.program)

    const running = async () =>
      JSON.parse(await site.run(`leasehold admin simulate list --path ${cloud} --json`)).filter(({ state }) => state === 'running')
    // Control: its sweeps delete an ordinary orphan, which is younger than the recorded machines.
    const orphan = await site.lease()
    await site.abandon(orphan)
    await until(
      async () => (await site.sweep()) && !(await running()).some(({ id }) => id === orphan.cloudID),
      'the orphan is deleted',
      90_000,
    )
    for (let round = 0; round < 3; round++) await site.sweep()
    expect((await running()).map(({ id }) => id)).toEqual(expect.arrayContaining(boxes.map(({ cloudID }) => cloudID)))
    expect((await site.call('GET', '/v1/status')).status.counts.removals).toMatchObject({ gone: 1 })

    await site.start()
    expect(await site.run(`leasehold discard ${boxes[0].cloudID} ${boxes[1].cloudID} --reason unused --yes`)).toMatch(
      /Approved[^]*Approved/,
    )
    await until(async () => (await site.sweep()) && (await running()).length === 0, 'both machines are deleted', 90_000)
  })
})
