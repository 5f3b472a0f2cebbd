/** Real coordinators create leases on a cloud while they are killed and answers are lost. Half of the leases are released. */
import { randomBytes } from 'node:crypto'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, onTestFinished } from 'vitest'
import { hex } from '../../src/lib/ids.ts'
import { sshKeyPair } from '../../src/lib/ssh-key.ts'
import { freePort, killCoordinators, request, startCoordinator } from './coordinator.ts'
import { until } from './until.ts'

/** `LEASEHOLD_AWS_CREATES` and `LEASEHOLD_AWS_KILLS`, for example, choose a larger run. */
export const crashSize = (provider: string) => {
  const given = (what: string) => process.env[`LEASEHOLD_${provider.toUpperCase()}_${what}`]
  const [creates, kills] = [Number(given('CREATES') ?? 20), Number(given('KILLS') ?? 2)]
  const title = `leaves exactly the leased machines after ${creates} creates, ${kills} kills and lost answers`
  return { creates, kills, title, timeout: 4 * (120_000 + creates * 3000) }
}

export interface CrashingCloud {
  provider: string
  env: Record<string, string>
  config: object
  /**
   * Installs the faults. Await `launched` after the service has created a machine and before it answers: some calls kill the coordinator.
   * Ask `loses` at each request that creates or tags something: if true, carry it out and drop the answer.
   */
  arm: (faults: { launched: () => Promise<void>; loses: () => boolean }) => void
}

/** @returns the active leases once every other is deleted. The caller compares them with what the service holds. */
export const createUnderCrashes = async ({ provider, env, config, arm }: CrashingCloud) => {
  const { creates, kills, timeout } = crashSize(provider)
  const patienceMs = timeout / 4
  const data = mkdtempSync(join(tmpdir(), `leasehold-${provider}-kill-`))
  onTestFinished(async () => {
    await killCoordinators()
    rmSync(data, { recursive: true, force: true })
  })
  const options = { data, port: await freePort(), env }
  let coordinator = await startCoordinator(options)
  const token = coordinator.token()
  const call = (method: string, path: string, body?: object) =>
    until(() => request(coordinator, token, method, path, body).catch(() => null), `${method} ${path} is answered`, patienceMs)
  expect(await call('POST', '/v1/backends', { name: 'cloud', provider, config })).toMatchObject({ status: 201 })

  let [changes, launches, killed, lost] = [0, 0, 0, 0]
  let restarted: Promise<unknown> = Promise.resolve()
  const every = Math.floor(creates / (kills + 1))
  arm({
    async launched() {
      if (++launches % every !== 0 || launches > kills * every) return
      const dead = restarted.then(() => coordinator.kill())
      restarted = dead.then(async () => void (coordinator = await startCoordinator(options)))
      await dead
      killed++
    },
    loses: () => ++changes % 7 === 0 && ++lost > 0,
  })

  const body = { backend: 'cloud', sshPublicKey: sshKeyPair(randomBytes(32)).publicKey, ttlSeconds: 7200, idleTimeoutSeconds: 7200 }
  const ids = Array.from({ length: creates }, () => `lh_${hex(6)}`)
  const waiting = [...ids.entries()]
  const client = async (): Promise<void> => {
    for (let next = waiting.shift(); next; next = waiting.shift()) {
      const [index, id] = next
      await until(async () => (await call('PUT', `/v1/leases/${id}`, body)).status !== 202, `${id} is provisioned`, patienceMs)
      if (index % 2 === 0) await call('POST', `/v1/leases/${id}/release`, {})
    }
  }
  await Promise.all(Array.from({ length: 8 }, client))
  await restarted
  const settled = async () => {
    await sleep(500)
    const all = (await call('GET', '/v1/leases?limit=500')).body.leases
    return all.every(({ state, cleanup }) => state === 'active' || cleanup.state === 'gone') && all
  }
  const leased = (await until(settled, 'every released lease is deleted', patienceMs)).filter(({ state }) => state === 'active')
  expect(leased.map(({ id }) => id).toSorted()).toEqual(ids.filter((_, index) => index % 2 === 1).toSorted())
  expect((await call('GET', '/v1/findings?state=open')).body.findings).toEqual([])
  expect([killed, lost > creates / 10]).toEqual([kills, true])
  process.stdout.write(`${provider}: ${creates} creates, ${killed} kills, ${lost} lost answers, ${leased.length} leases active\n`)
  return { leased, machines: leased.map(({ cloudID }) => cloudID).toSorted() }
}
