/** A real coordinator is killed with SIGKILL during the removal of Azure groups. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { hex } from '../../src/lib/ids.ts'
import { sshPublicKey } from '../providers/azure/support.ts'
import { groupOf, startAzure } from '../support/azure/server.ts'
import { freePort, killCoordinators, request, startCoordinator } from '../support/coordinator.ts'
import { until } from '../support/until.ts'

it('ends as each policy says after a kill before and after each of the four deletions', { timeout: 240_000 }, async () => {
  const azure = await startAzure({ tls: true })
  const data = mkdtempSync(join(tmpdir(), 'leasehold-azure-kill-'))
  onTestFinished(async () => {
    await killCoordinators()
    await azure.stop()
    rmSync(data, { recursive: true })
  })
  azure.fake.lag = 0
  const options = { data, port: await freePort(), env: azure.env }
  let coordinator = await startCoordinator(options)
  const call = async (method, path, body) => (await request(coordinator, coordinator.token(), method, path, body)).body
  await call('POST', '/v1/backends', { name: 'stop', provider: 'azure', config: azure.settings })
  const continuing = { ...azure.settings, resourceGroup: 'other', onMissingMember: 'continue' }
  await call('POST', '/v1/backends', { name: 'continue', provider: 'azure', config: continuing })
  const points = [0, 1, 2, 3].flatMap((member) => ['before', 'after'].map((moment) => ({ member, moment })))
  const cases = await Promise.all(
    ['stop', 'continue'].flatMap((backend) =>
      points.map(async (point) => {
        const { lease } = await call('PUT', `/v1/leases/lh_${hex(6)}`, {
          backend,
          sshPublicKey,
          ttlSeconds: 7200,
          idleTimeoutSeconds: 7200,
        })
        return { ...point, id: lease.id, names: groupOf(lease.cloudID), stops: backend === 'stop' && point.moment === 'after' }
      }),
    ),
  )

  // Each removal hangs at its own point, so that one kill meets all sixteen.
  let hanging = 0
  const restore = azure.inject(({ method, path }, forward) => {
    const met = method === 'DELETE' && cases.find(({ names, member }) => path.endsWith(`/${names[member]}`))
    if (!met) return undefined
    if (met.moment === 'after') forward()
    hanging++
    return new Promise(() => {})
  })
  for (const { id } of cases) await call('POST', `/v1/leases/${id}/release`, {})
  await until(() => hanging === cases.length, 'every removal has reached its point', 55_000)
  await coordinator.kill()
  restore()
  coordinator = await startCoordinator(options)

  const findings = async () => (await call('GET', '/v1/findings?state=open')).findings
  const gone = async () => (await call('GET', '/v1/leases')).leases.filter(({ cleanup }) => cleanup.state === 'gone').map(({ id }) => id)
  await until(async () => (await gone()).length + (await findings()).length === cases.length, 'every removal has ended or stopped', 100_000)
  expect(new Set(await gone())).toEqual(new Set(cases.flatMap(({ id, stops }) => (stops ? [] : [id]))))
  expect(azure.leftovers()).toEqual(cases.flatMap(({ names, member, stops }) => (stops ? names.slice(member + 1) : [])).toSorted())
  const stopped = await findings()
  expect(stopped.map(({ code }) => code)).toEqual(Array(4).fill('unexplained-absence'))

  for (const { evidence } of stopped) {
    const { fingerprint } = (await call('GET', `/v1/removals/${evidence.removal}`)).removal
    await call('POST', `/v1/removals/${evidence.removal}/acknowledge-absence`, { fingerprint, reason: 'the coordinator was killed' })
  }
  await until(async () => (await gone()).length === cases.length, 'the acknowledged removals have ended', 60_000)
  expect([azure.leftovers(), await findings()]).toEqual([[], []])
})
