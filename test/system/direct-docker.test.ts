/** The direct command line on a real Engine. Other files have direct boxes there too, which cleanup only reports. */
import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, it } from 'vitest'
import { type Boxes, openBoxes } from '../providers/docker/support.ts'
import { type Operator, main, openOperator } from '../support/operator.ts'
import { withDocker } from '../support/services/docker-suite.ts'
import { until } from '../support/until.ts'

const nothing = { containers: [], networks: [], volumes: [] }

withDocker('direct leases on Docker', () => {
  let boxes: Boxes
  let operator: Operator
  const addBackend = () =>
    operator.json('backend', 'add', 'boxes', '--provider', 'docker', '--host', boxes.proxy.host, '--image', boxes.engine.image, '--default')
  beforeEach(async () => {
    boxes = await openBoxes()
    operator = openOperator()
    await addBackend()
  })
  afterEach(async () => {
    await operator.dispose()
    await boxes.dispose()
  })
  const cleanup = async () => (await operator.cleanup()).filter(({ reason }) => reason !== 'unclaimed')

  it('run a command, are stopped by the guard when idle, and are removed by cleanup', async () => {
    const { leaseID } = await operator.warmup('work')
    const ran = await operator.start([main, 'run', '--id', 'work', '--', 'sh', '-c', 'cat /.leasehold-guard/labels; exit 3']).ended
    expect(ran).toMatchObject({ status: 3, out: expect.stringContaining('state=running') })
    expect(await cleanup()).toMatchObject([{ leaseID, reason: 'not_expired', guard: { kind: 'armed' } }])

    const [container = ''] = (await boxes.parts(`lease=${leaseID}`)).containers
    await operator.json('heartbeat', 'work', '--idle', '1s')
    await until(async () => !(await boxes.exists(container)), 'the guard stops the container')
    expect(await cleanup()).toMatchObject([{ leaseID, reason: 'expired', guard: { kind: 'ended' }, outcome: 'gone' }])
    expect([await boxes.parts(`lease=${leaseID}`), operator.claims()]).toEqual([nothing, []])
  })

  it('can be stopped after someone removed the container', async () => {
    const { leaseID, cloudID } = await operator.warmup('pruned')
    await boxes.call('DELETE', `/containers/${cloudID}?force=1`)
    expect(await cleanup()).toMatchObject([{ leaseID, reason: 'not_expired', guard: { kind: 'ended' } }])
    await operator.json('stop', 'pruned')
    expect([await boxes.parts(`lease=${leaseID}`), operator.claims()]).toEqual([nothing, []])
  })

  it("pass on the Engine's warning about their create", async () => {
    boxes.proxy.lies.push({
      when: /containers\/create/,
      status: 201,
      afterwards: true,
      body: (real) => ({ ...real, Warnings: ['Limitation discarded.'] }),
    })
    expect(await operator.cli('warmup')).toMatchObject({ status: 0, err: expect.stringContaining('Limitation discarded.') })
  })

  it('are only reported once database and claims are lost, and can be adopted and stopped', async () => {
    const { leaseID } = await operator.warmup('lost')
    for (const folder of ['direct', 'claims']) rmSync(join(operator.data, folder), { recursive: true })
    await addBackend()
    expect(await operator.cleanup()).toContainEqual(expect.objectContaining({ leaseID, action: 'report', reason: 'unclaimed' }))
    await operator.json('admin', 'claims', 'adopt', leaseID, '--provider', 'docker', '--yes')
    await operator.json('stop', 'lost')
    expect([await boxes.parts(`lease=${leaseID}`), operator.claims()]).toEqual([nothing, []])
  })

  // At the second step, the container has started with the labels of a ready box.
  it.each([/containers\/create/, /containers\/\w{64}\/json/])(
    'are left alone while their create is at %s, and deleted once it is killed there',
    async (step) => {
      const reached = Promise.withResolvers<void>()
      boxes.proxy.before = (call) => (step.test(call) ? new Promise(() => reached.resolve()) : undefined)
      const { child, ended } = operator.start([main, 'warmup'])
      await reached.promise
      boxes.proxy.before = null
      const leaseID = operator.claims()[0]?.leaseID
      expect(await cleanup()).toMatchObject([{ leaseID, reason: 'busy' }])
      child.kill('SIGKILL')
      await ended
      expect((await boxes.parts(`lease=${leaseID}`)).networks).toHaveLength(1)
      expect(await cleanup()).toMatchObject([{ leaseID, reason: 'create_interrupted', outcome: 'gone' }])
      expect([await boxes.parts(`lease=${leaseID}`), operator.claims()]).toEqual([nothing, []])
    },
  )
})
