import { expect, it } from 'vitest'
import { directWorld } from './direct-world.ts'

it("extends a direct lease on its box's labels, and heartbeat says when the TTL comes first", async () => {
  const world = directWorld()
  const lease = await world.warmup('--ttl 1h --idle 10m')
  expect((await world.run(`heartbeat ${lease.slug} --idle 2h`)).err).toContain(`leasehold extend ${lease.slug} --by`)
  expect(await world.json(`extend ${lease.slug} --by 2h`)).toMatchObject({ ttlSeconds: 10_800 })
  expect(world.cloud.all().find(({ id }) => id === lease.cloudID).tags).toMatchObject({ ttl_secs: '10800' })
  expect((await world.run(`heartbeat ${lease.slug} --idle 2h`)).err).toBe('')
  expect(await world.run(`extend ${lease.slug} --by 22h`)).toMatchObject({ status: 1, err: expect.stringContaining('at most 21h') })
  expect((await world.run(`extend ${lease.slug}`)).status).toBe(2)
})

it('warns, also with --quiet, that a run with a token but no coordinator is local', async () => {
  const world = directWorld()
  const changes = { environment: { ...world.environment, LEASEHOLD_TOKEN: 'lhx_dummy' } }
  const run = async (flags) => (await world.run(`run --quiet --id missing ${flags}-- true`, changes)).err
  expect(await run('')).toContain('warning: running from this machine in direct mode')
  expect(await run('--direct ')).not.toContain('direct mode')
})
