import { describe, expect, it } from 'vitest'
import { unclaimedFingerprint, whyNoClaim, type ClaimFacts, type Unstamped } from '../../../src/swarm/model/unclaimed.ts'

const shown: Unstamped = {
  clusterId: 'c1',
  application: 'edge',
  release: 'web',
  uid: 'u1',
  revisions: [{ number: 2, configId: 'k2', hash: 'h2' }],
}
const fingerprint = unclaimedFingerprint(shown)

describe('the fingerprint of unclaimed revisions', () => {
  it.each([
    ['Swarm', { clusterId: 'c2' }],
    ['application', { application: 'other' }],
    ['release', { release: 'Web' }],
    ['uid', { uid: 'u2' }],
    ['number', { revisions: [{ number: 3, configId: 'k2', hash: 'h2' }] }],
    ['record', { revisions: [{ number: 2, configId: 'k3', hash: 'h2' }] }],
    ['content', { revisions: [{ number: 2, configId: 'k2', hash: 'h3' }] }],
    ['further revision', { revisions: [...shown.revisions, { number: 3, configId: 'k3', hash: 'h3' }] }],
  ])('changes with another %s', (_what, change) => {
    expect(unclaimedFingerprint({ ...shown, ...change })).not.toBe(fingerprint)
  })
})

describe('a claim', () => {
  const facts: ClaimFacts = {
    application: 'edge',
    release: 'web',
    declared: ['api', 'web'],
    found: { headController: 'prod', otherDoubts: [], fingerprint, unstamped: 1 },
    controllerId: 'prod',
    fingerprint,
  }
  const found = { headController: 'prod', otherDoubts: [], fingerprint, unstamped: 1 }

  it('is valid for a declared, recorded and unstamped release that is unchanged since it was shown', () => {
    expect(whyNoClaim(facts)).toBeNull()
  })

  it.each<[string, Partial<ClaimFacts>, string, RegExp]>([
    ['that its application does not declare', { declared: ['api'] }, 'unfit', /does not declare/],
    ['of an application that was never planned', { declared: null }, 'unfit', /does not declare/],
    ['that is not recorded exactly once', { found: null }, 'unfit', /exactly one/],
    ['of another controller', { found: { ...found, headController: 'old' } }, 'unfit', /controller old: .*swarm adopt/],
    ['without a controller', { found: { ...found, headController: null } }, 'unfit', /swarm adopt/],
    ['whose records are otherwise doubtful', { found: { ...found, otherDoubts: ['x is not read'] } }, 'unfit', /x is not read/],
    ['with all its stamps', { found: { ...found, unstamped: 0 } }, 'unfit', /nothing to claim/],
    ['that changed since', { found: { ...found, fingerprint: 'other' } }, 'changed', /no longer match/],
  ])('is refused for a release %s', (_what, change, kind, why) => {
    expect(whyNoClaim({ ...facts, ...change })).toMatchObject({ kind, why: expect.stringMatching(why) as string })
  })
})
