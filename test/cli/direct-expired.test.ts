/** What direct mode says about a machine that ended while nobody watched. */
import { expect, it } from 'vitest'
import { absenceCause } from '../../src/model/removal/missing-member.ts'
import { directWorld } from './direct-world.ts'

it.each([
  ['after its guard was due', { endedAt: 3000 }, /^it expired when it reached its TTL at 1970-01-01T00:00:01/],
  ['after its expiry, but before its guard was due', { endedAt: 1500 }, /^cause unknown/],
  ['at an unknown time', {}, /^it had expired when it was found gone/],
  ['at an unknown time before its expiry', { foundAt: 500 }, /^cause unknown/],
  ['without a guard', { endedAt: 3000, expiry: { at: 1000, guardDueAt: null } }, /^it had expired when it was found gone/],
  ['without a guard, before its expiry', { endedAt: 500, expiry: { at: 1000, guardDueAt: null } }, /^cause unknown/],
  ['although it was kept', { endedAt: 3000, expiry: null }, /^cause unknown/],
])('names the cause for a machine that ended %s', (_name, change, cause) => {
  const direct = { expiry: { at: 1000, clock: 'TTL', guardDueAt: 2000 }, foundAt: 9000, ...change }
  expect(absenceCause({ providerReason: null, unanswered: false, ttlFiredAt: null, direct })).toMatch(cause)
})

it.each([
  ['after its idle timeout', { minutes: 5 }, 'it expired when it reached its idle timeout at', true],
  ['before its expiry', { minutes: -5 }, 'it expired', false],
  ['although it was kept', { minutes: 5, flags: '--keep' }, 'it expired', false],
  ['by a spot interruption after its expiry', { minutes: 5, spot: true }, 'the provider terminated it', true],
])('one cleanup finishes a new machine that was terminated %s', async (_name, { minutes, flags, spot }, cause, isTold) => {
  const world = directWorld()
  await world.run('backend add sim --provider simulated --set visibilitySeconds=300 --set terminatedSeconds=3600 --set cascade=auto-delete')
  const { id, cloudID } = await world.warmup(flags)
  world.sql('update resources set visible_at = 0', 'simulated.db')
  world.sql(`update leases set expires_at = created_at - ${minutes} * 60000`)
  world.cloud.end(cloudID, { spot })
  const explained = (await world.run(`explain ${id}`)).out
  expect(explained).not.toContain('review')
  expect(await world.cleanup()).toMatchObject({ status: 0, decisions: [{ reason: 'gone', outcome: 'gone' }] })
  const receipt = (await world.run(`receipt ${id}`)).out
  expect([spot || explained.includes(cause), receipt.includes(cause)]).toEqual([isTold, isTold])
  expect(receipt.includes('cause unknown')).toBe(!isTold)
})
