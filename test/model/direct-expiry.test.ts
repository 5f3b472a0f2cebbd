import { expect, it } from 'vitest'
import { decideExpiry } from '../../src/model/direct/expiry.ts'

const labels = { state: 'provisioning', created_at: '1000', expires_at: '1060', ttl_secs: '5400' }
const unstarted = { kind: 'unarmed', why: '', neverStarted: true }

it.each([
  ['a pod that never started', { guard: unstarted }, 3000, 'expired'],
  ['a pod that may still start', { guard: unstarted }, 2000, 'in_use'],
  ['a pod that has started', { guard: { kind: 'armed' } }, 3000, 'in_use'],
  ['a box that only the ledger keeps', { isKept: true }, 99_000, 'keep'],
  ['a box that nothing keeps', {}, 99_000, 'stale'],
])('classifies %s', (_, facts, seconds, reason) => {
  expect(decideExpiry({ labels, ...facts }, seconds * 1000).reason).toBe(reason)
})
