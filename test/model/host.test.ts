import { expect, it } from 'vitest'
import { freeHosts, idleSinceAfter } from '../../src/model/host.ts'

it.each([
  ['empty', null, 9],
  ['empty', 5, 5],
  ['failed', null, null],
  ['failed', 5, 5],
  ['other', 5, null],
] as const)('after the read "%s", a host that was idle since %s is idle since %s', (read, before, after) => {
  expect(idleSinceAfter(read, before, 9)).toBe(after)
})

it('offers only idle hosts of the backend that have no open attempt', () => {
  const host = (backend, state, hasOpenAttempt) => ({ instance: { backend, state }, hasOpenAttempt })
  const hosts = [host('a', 'idle', false), host('b', 'idle', false), host('a', 'terminating', false), host('a', 'idle', true)]
  expect(freeHosts(hosts, 'a')).toEqual([hosts[0]])
})
