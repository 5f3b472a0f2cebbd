/** Real replicas with separate data folders, on PostgreSQL and moto. Only one of them has AWS credentials. */
import { randomBytes } from 'node:crypto'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, inject, it, onTestFinished } from 'vitest'
import { secret } from '../../src/lib/ids.ts'
import { sshKeyPair } from '../../src/lib/ssh-key.ts'
import { awsCli, newAwsAccount, withAws } from '../support/aws/suite.ts'
import { freePort, killCoordinators, request, startCoordinator } from '../support/coordinator.ts'
import { postgresDatabase } from '../support/databases.ts'
import { until } from '../support/until.ts'

withAws('replicas on different machines', () => {
  it('create and delete every machine through the replica that has credentials', async () => {
    const [proxy, database] = [await newAwsAccount(), await postgresDatabase(inject('postgres').url)]
    const root = mkdtempSync(join(tmpdir(), 'leasehold-replicas-'))
    onTestFinished(async () => {
      await killCoordinators()
      await Promise.all([proxy.stop(), database.drop()])
      rmSync(root, { recursive: true, force: true })
    })
    const token = secret('lhx_')
    writeFileSync(join(root, 'token'), token)
    const config = { envPrefix: 'TEAM', visibilitySeconds: 2, batchMilliseconds: 100, metadataUrl: proxy.url }
    const shared = {
      ...proxy.env,
      LEASEHOLD_ADMIN_TOKEN_FILE: join(root, 'token'),
      LEASEHOLD_LOCAL_BACKEND: 'off',
      LEASEHOLD_BACKENDS: JSON.stringify({ ec2: { provider: 'aws', config } }),
    }
    const start = async (env) =>
      startCoordinator({ data: mkdtempSync(join(root, 'data-')), port: await freePort(), databaseUrl: database.target, env })
    await start({ ...shared, TEAM_ACCESS_KEY_ID: 'dummy', TEAM_SECRET_ACCESS_KEY: 'dummy' })
    const other = await start(shared)
    const call = async (method, path, body?) => (await request(other, token, method, path, body)).body
    const gaps = async () => (await call('GET', '/v1/doctor')).checks.filter(({ name }) => name === 'replica backends')
    expect(await until(async () => (await gaps())[0], 'the replicas have compared backends')).toMatchObject({
      message: expect.stringContaining(`(pid ${other.process.pid}) leaves backend default/ec2`),
    })
    await until(() => other.log().includes('leaving backends to other replicas'), 'the replica skips the backend')

    const body = { sshPublicKey: sshKeyPair(randomBytes(32)).publicKey }
    const ids = await Promise.all(Array.from({ length: 6 }, async () => (await call('POST', '/v1/leases', body)).lease.id))
    const running = () =>
      awsCli(proxy, 'ec2', 'describe-instances', '--query', "length(Reservations[].Instances[] | [?State.Name!='terminated'])")
    const all = (is) => async () => (await Promise.all(ids.map((id) => call('GET', `/v1/leases/${id}`)))).every(({ lease }) => is(lease))
    await until(
      all(({ state }) => state === 'active'),
      'every lease is active',
    )
    expect(await running()).toBe(6)
    for (const id of ids) await call('POST', `/v1/leases/${id}/release`, {})
    await until(
      all(({ cleanup }) => cleanup.state === 'gone'),
      'every machine is deleted',
    )
    expect(await running()).toBe(0)
    const { events } = await call('GET', '/v1/events?limit=500')
    expect(events.filter(({ code }) => code === 'removal.gone')).toHaveLength(6)
    expect(events.filter(({ code }) => code.endsWith('failed'))).toEqual([])
  })
})
