import { expect, it } from 'vitest'
import { directWorld } from './direct-world.ts'

it.each([
  ['exec dev -- ls', 'run --id LEASE'],
  ['create', 'warmup --slug'],
  ['delete dev', 'stop LEASE'],
  ['ps', 'leasehold list'],
  ['warmup dev', 'warmup --slug'],
  ['warmup --name dev', '--slug'],
  ['hold dev', 'hold add'],
  ['hold lsit', 'did you mean list?'],
  ['stop --all', 'stop --mine'],
  ['run --rm -- ls', 'omit --rm'],
  ['list -n web', '--project'],
])('points from "%s" to %s', async (line, pointer) => {
  expect(await directWorld().run(line)).toMatchObject({ status: 2, out: '', err: expect.stringContaining(pointer) })
})
