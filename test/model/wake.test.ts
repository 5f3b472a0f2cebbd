import { expect, it } from 'vitest'
import { directLabels } from '../../src/model/direct/labels.ts'
import { wokenFacts } from '../../src/model/direct/wake.ts'
import { expiryLabel } from '../../src/model/labels/expiry.ts'
import { decideReuse } from '../../src/model/lease/reuse.ts'

const hour = 3_600_000
const createdAt = 1_800_000_000_000
const timers = { ttlSeconds: 5400, idleSeconds: 1800 }
const spec = { backend: 'docker', machine: {}, withholdToken: false, sshKey: null, ...timers }
const lease = { ...spec, createdAt, lastTouchedAt: createdAt, life: 'limited', drift: [], maxTtlSeconds: null }
const decide = (changes, stage, ageMs) => decideReuse({ ...lease, ...changes }, { ...spec, name: 'dev' }, stage, createdAt + ageMs)

it('replaces a box for its age only if it cannot be woken', () => {
  const kinds = [true, false].map((wakes) => decide({ wakes, ttlSeconds: 86_400 }, 'before', 23.9 * hour).kind)
  expect(kinds).toEqual(['reuse', 'replace'])
})

it('reports no failed extension where none was worth trying', () => {
  expect([decide({}, 'before', 53_900), decide({}, 'after', 55_000), decide({}, 'after', 300_000)]).toMatchObject([
    { isShort: false },
    { isShort: false },
    { isShort: true },
  ])
})

it("takes a woken box's long TTL for its own, but not one that leaves more than a day", () => {
  const now = createdAt + 100 * hour
  const woken = wokenFacts(lease, { ...timers, state: 'ready', keep: false }, now)
  const labels = directLabels({ ...woken, leaseId: 'lh_0123456789ab', slug: 'one', provider: 'docker' }, {})
  expect(expiryLabel(labels, { createdAt, now })).toBeNull()
  expect(expiryLabel({ ...labels, ttl_secs: String(125 * 3600) }, { createdAt, now })).not.toBeNull()
})
