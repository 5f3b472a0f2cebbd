/** A real coordinator that gets SIGTERM during a call to an Engine. */
import { expect, it, onTestFinished } from 'vitest'
import { openComputer } from '../modes/world.ts'
import { request } from '../support/coordinator.ts'
import { startDockerProxy } from '../support/docker-proxy.ts'
import { dockerEngine, withDocker } from '../support/services/docker-suite.ts'
import { until } from '../support/until.ts'

/** The proxy holds the first call that matches, until `release`. */
const stopDuring = async (call, settings) => {
  const engine = await dockerEngine()
  const proxy = await startDockerProxy(engine.host)
  onTestFinished(() => proxy.close())
  const { coordinator, ok, sql } = await openComputer('coordinator', { ...engine, host: proxy.host })
  await ok(`backend update boxes ${settings}`)
  const held = Promise.withResolvers()
  proxy.before = (one) => (call.test(one) ? held.promise : undefined)
  const asked = request(coordinator, coordinator.token(), 'POST', '/v1/leases', {})
  await until(() => proxy.seen.some((one) => call.test(one)), 'the call arrives')
  const stopped = coordinator.stop()
  expect((await asked).status).toBe(202)
  return { stopped, release: held.resolve, sql }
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
})
