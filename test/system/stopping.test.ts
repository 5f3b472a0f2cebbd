/** A real coordinator that gets SIGTERM during a call to an Engine. */
import { once } from 'node:events'
import { expect, it, onTestFinished } from 'vitest'
import { openComputer } from '../modes/world.ts'
import { request } from '../support/coordinator.ts'
import { startDockerProxy } from '../support/docker-proxy.ts'
import { dockerEngine, withDocker } from '../support/services/docker-suite.ts'
import { until } from '../support/until.ts'

/** The proxy holds the first call that matches, until `release`. */
const stopDuring = async (call, settings, stop = (coordinator) => coordinator.stop()) => {
  const engine = await dockerEngine()
  const proxy = await startDockerProxy(engine.host)
  onTestFinished(() => proxy.close())
  const { coordinator, ok, sql } = await openComputer('coordinator', { ...engine, host: proxy.host })
  await ok(`backend update boxes ${settings}`)
  const held = Promise.withResolvers()
  proxy.before = (one) => (call.test(one) ? held.promise : undefined)
  const asked = request(coordinator, coordinator.token(), 'POST', '/v1/leases', {})
  await until(() => proxy.seen.some((one) => call.test(one)), 'the call arrives')
  const stopped = stop(coordinator)
  expect((await asked).status).toBe(202)
  return { stopped, release: held.resolve, sql, child: coordinator.process }
}

withDocker('a stopping coordinator', () => {
  it('exits although the pull of an image never ends', async () => {
    const { stopped } = await stopDuring(/\/images\/create/, '--set image=127.0.0.1:1/absent:1 --set pull=missing')
    expect(await stopped).toBe(0)
  })

  it('records a create that ends within the grace period', async () => {
    const { stopped, release, sql } = await stopDuring(/\/containers\/[^/]+\/start/, '--set pull=never')
    release()
    expect([await stopped, sql('select outcome from attempts')]).toEqual([0, [{ outcome: 'bound' }]])
  })

  /** As under `npm start`. The pauses keep the kernel from merging the signals. */
  const interruptRepeatedly = ({ process: child }) => {
    for (let signal = 0; signal < 5; signal++) {
      child.kill('SIGINT')
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 30)
    }
    return once(child, 'exit')
  }

  it('records it too if one Ctrl-C arrives several times', async () => {
    const { stopped, release, sql } = await stopDuring(/\/containers\/[^/]+\/start/, '--set pull=never', interruptRepeatedly)
    release()
    expect([await stopped, sql('select outcome from attempts')]).toEqual([[0, null], [{ outcome: 'bound' }]])
  })

  it('ends at once for a later Ctrl-C', async () => {
    const { stopped, child } = await stopDuring(
      /\/images\/create/,
      '--set image=127.0.0.1:1/absent:1 --set pull=missing',
      interruptRepeatedly,
    )
    await until(() => !child.kill('SIGINT'), 'it has ended')
    expect(await stopped).toEqual([null, 'SIGINT'])
  })
})
