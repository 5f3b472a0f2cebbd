/** Real coordinators create EC2 leases on moto while they are killed and answers are lost. The `aws` CLI judges what is left. */
import { randomBytes } from 'node:crypto'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, it, onTestFinished } from 'vitest'
import { hex } from '../../src/lib/ids.ts'
import { sshKeyPair } from '../../src/lib/ssh-key.ts'
import { awsCli, newAwsAccount, withAws } from '../support/aws/suite.ts'
import { freePort, killCoordinators, request, startCoordinator } from '../support/coordinator.ts'
import { until } from '../support/until.ts'

const creates = Number(process.env['LEASEHOLD_AWS_CREATES'] ?? 20)
const kills = Number(process.env['LEASEHOLD_AWS_KILLS'] ?? 2)
const patienceMs = 120_000 + creates * 3000

withAws('aws under crashes', () => {
  it(
    `leaves exactly the leased machines after ${creates} creates, ${kills} kills and lost answers`,
    { timeout: 4 * patienceMs },
    async () => {
      const proxy = await newAwsAccount()
      const data = mkdtempSync(join(tmpdir(), 'leasehold-aws-kill-'))
      onTestFinished(async () => {
        await killCoordinators()
        await proxy.stop()
        rmSync(data, { recursive: true, force: true })
      })
      const options = { data, port: await freePort(), env: proxy.env }
      let coordinator = await startCoordinator(options)
      const token = coordinator.token()
      const call = (method: string, path: string, body?: object) =>
        until(() => request(coordinator, token, method, path, body).catch(() => null), `${method} ${path} is answered`, patienceMs)
      const config = { visibilitySeconds: 2, createDeadlineSeconds: 20, batchMilliseconds: 100, metadataUrl: proxy.url }
      expect((await call('POST', '/v1/backends', { name: 'ec2', provider: 'aws', config })).status).toBe(201)

      // Each kill comes after EC2 has launched an instance and before the coordinator hears of it.
      let [changes, launches, killed, lost] = [0, 0, 0, 0]
      let restarted: Promise<unknown> = Promise.resolve()
      proxy.onLaunch = async () => {
        if (++launches % Math.floor(creates / (kills + 1)) !== 0 || launches > kills * Math.floor(creates / (kills + 1))) return
        const dead = restarted.then(() => coordinator.kill())
        restarted = dead.then(async () => void (coordinator = await startCoordinator(options)))
        await dead
        killed++
      }
      proxy.inject(({ action }) => {
        if (!/^(RunInstances|ImportKeyPair|CreateTags)$/.test(action) || ++changes % 7 !== 0) return undefined
        lost++
        return 'lose-answer'
      })

      const body = { backend: 'ec2', sshPublicKey: sshKeyPair(randomBytes(32)).publicKey, ttlSeconds: 7200, idleTimeoutSeconds: 7200 }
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
      const leases = await until(
        async () => {
          await sleep(500)
          const all = (await call('GET', '/v1/leases?limit=500')).body.leases
          return all.every(({ state, cleanup }) => state === 'active' || cleanup.state === 'gone') && all
        },
        'every released lease is deleted',
        patienceMs,
      )
      const leased = leases.filter(({ state }) => state === 'active')
      expect(leased.map(({ id }) => id).toSorted()).toEqual(ids.filter((_, index) => index % 2 === 1).toSorted())

      const seen = async (command: string, query: string) => (await awsCli<string[]>(proxy, 'ec2', command, '--query', query)).toSorted()
      const machines = leased.map(({ cloudID }) => cloudID).toSorted()
      expect(await seen('describe-instances', "Reservations[].Instances[] | [?State.Name!='terminated'].InstanceId")).toEqual(machines)
      expect(await seen('describe-volumes', "Volumes[].not_null(Attachments[0].InstanceId, 'detached')")).toEqual(machines)
      expect(await seen('describe-network-interfaces', "NetworkInterfaces[].not_null(Attachment.InstanceId, 'detached')")).toEqual(machines)
      expect(await seen('describe-key-pairs', 'KeyPairs[].KeyName')).toEqual(
        machines.map((id) => proxy.instances.get(id).request.get('KeyName')).toSorted(),
      )
      expect((await call('GET', '/v1/findings?state=open')).body.findings).toEqual([])
      expect([killed, lost > creates / 5, proxy.instances.size]).toEqual([kills, true, creates])
      process.stdout.write(
        `${creates} creates, ${killed} kills, ${lost} lost answers: the aws CLI sees ${machines.length} leased machines and no other\n`,
      )
    },
  )
})
