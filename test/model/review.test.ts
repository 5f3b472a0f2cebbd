import { expect, it } from 'vitest'
import { reviewCommand, type ReviewFacts } from '../../src/model/reports/review.ts'

const facts: ReviewFacts = {
  id: 'fd_1',
  code: 'contradiction',
  project: 'default',
  target: { id: 'lh_1', name: 'ci' },
  reason: null,
  plan: null,
  removal: null,
}

it.each<[Partial<ReviewFacts>, string]>([
  [{}, 'leasehold findings dismiss fd_1 --reason TEXT'],
  [{ code: 'elsewhere' }, 'leasehold admin installation adopt --original-is-stopped --reason TEXT'],
  [{ code: 'rewound' }, 'leasehold admin installation adopt --original-is-stopped --reason TEXT'],
  [{ code: 'retained-overdue' }, 'leasehold stop lh_1'],
  [{ code: 'fleet-held' }, 'leasehold fleet scale ci --resume'],
  [{ code: 'counts-implausible', project: 'web' }, 'leasehold sweep --override ci --project web --reason TEXT'],
  [{ code: 'orphan' }, 'leasehold explain fd_1'],
  [{ code: 'protected', reason: 'protected.keep' }, 'leasehold explain fd_1'],
  [{ code: 'denied-kind' }, 'leasehold explain fd_1'],
  [{ code: 'kept-overdue', removal: { id: 'rm_1', fingerprint: null } }, 'leasehold explain fd_1'],
  [{ code: 'removal-stuck', removal: { id: 'rm_1', fingerprint: null } }, 'leasehold explain fd_1'],
  [{ code: 'host-idle' }, 'leasehold admin hosts release lh_1'],
  [{ code: 'missing' }, 'leasehold findings resolve fd_1 --reason TEXT'],
  [{ code: 'plan-waiting', plan: 'pl_0123456789abcdef' }, 'leasehold plans pl_0123456789ab'],
  [{ removal: { id: 'rm_1', fingerprint: null } }, 'leasehold admin removals close rm_1 --reason TEXT'],
  [
    { removal: { id: 'rm_1', fingerprint: '0123456789abcdef' } },
    'leasehold admin removals acknowledge rm_1 --fingerprint 0123456789ab --reason TEXT',
  ],
])('the command for %j is %s', (given, command) => {
  expect(reviewCommand({ ...facts, ...given })).toBe(command)
})
