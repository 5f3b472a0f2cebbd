import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { admit, noCaps, type AdmissionCaps, type LiveLease } from '../../src/model/lease/admission.ts'
import { mentions } from '../support/mentions.ts'

const now = Date.UTC(2026, 5, 1, 12)
const lease = (owner: string, provisioning = false, endsInSeconds = 30): LiveLease => ({
  owner,
  provisioning,
  endsAt: now + endsInSeconds * 1000,
})
const ask = (live: LiveLease[], caps: Partial<AdmissionCaps>) => admit(live, { ...noCaps, ...caps }, 'ci', 'ann', now)

describe('admission', () => {
  it('reports which cap is reached, the current count, and what to wait for', () => {
    const live = [lease('ann', false, 90), lease('ann', true, 20), lease('bob')]
    expect(ask(live, { leasesPerOwner: 2 })).toMatchObject({
      code: 'cap_reached',
      status: 429,
      message: mentions('ann', 'maxLeasesPerOwner', '2026-06-01T12:00:20.000Z'),
      details: { cap: 'maxLeasesPerOwner', limit: 2, count: 2, retryAfterSeconds: 20 },
    })
    expect(ask(live, { leasesPerProject: 3 })?.message).toMatch(/^project "ci" has 3 live leases/)
    expect(ask(live, { createsPerOwner: 1 })).toMatchObject({
      message: mentions('ann', '1 create', 'maxCreatesPerOwner'),
      details: { retryAfterSeconds: 5 },
    })
    expect(ask(live, { createsPerProject: 1 })?.details).toMatchObject({ cap: 'maxCreatesPerProject' })
    // Negative twins: one more lease fits.
    expect(ask(live, { leasesPerOwner: 3, leasesPerProject: 4, createsPerOwner: 2, createsPerProject: 2 })).toBeNull()
    expect(ask(live, {})).toBeNull()
  })

  it('counts by owner, and shows the name', () => {
    const live = [{ owner: 'sso:17', provisioning: false, endsAt: now }]
    expect(admit(live, { ...noCaps, leasesPerOwner: 1 }, 'ci', 'sso:17', now, 'sso:kim')?.message).toMatch(/^sso:kim has 1 live lease/)
  })

  it('never lets a project or an owner past a cap, and refuses only where one is reached', () => {
    const cap = fc.option(fc.integer({ min: 1, max: 6 }))
    const caps = fc.record({ leasesPerProject: cap, leasesPerOwner: cap, createsPerProject: cap, createsPerOwner: cap })
    const live = fc.array(
      fc.record({ owner: fc.constantFrom('ann', 'bob'), provisioning: fc.boolean(), endsAt: fc.integer({ min: now, max: now + 1e6 }) }),
      { maxLength: 8 },
    )
    fc.assert(
      fc.property(live, caps, (leases, policy) => {
        const mine = leases.filter((one) => one.owner === 'ann')
        const full =
          leases.length >= (policy.leasesPerProject ?? Infinity) ||
          mine.length >= (policy.leasesPerOwner ?? Infinity) ||
          leases.filter((one) => one.provisioning).length >= (policy.createsPerProject ?? Infinity) ||
          mine.filter((one) => one.provisioning).length >= (policy.createsPerOwner ?? Infinity)
        const refusal = admit(leases, policy, 'ci', 'ann', now)
        expect(refusal !== null).toBe(full)
        if (refusal) expect(refusal.details['retryAfterSeconds']).toBeGreaterThan(0)
      }),
    )
  })
})
