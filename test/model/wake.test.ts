import { expect, it } from 'vitest'
import { directLabels } from '../../src/model/direct/labels.ts'
import { wokenFacts } from '../../src/model/direct/wake.ts'
import { expiryLabel } from '../../src/model/labels/expiry.ts'
import { decideReuse } from '../../src/model/lease/reuse.ts'
import { changedOptions } from '../../src/model/lease/tree-name.ts'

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

it('does not replace a box whose wake has used up most of a short TTL', () => {
  const kinds = [true, false].map((wakes) => decide({ wakes }, 'after', hour).kind)
  expect(kinds).toEqual(['reuse', 'replace'])
})

it.each([
  ['options', {}, ['slug']],
  ['options', { labels: { team: 'b' } }, ['label team']],
  ['options', { labels: { team: 'a', lease_token: 'withheld' } }, ['withholdToken option']],
  ['machine', { machine: { type: 'large', image: 'other' } }, ['type']],
])('names what changed among the %s: %j', (aspect, changes, names) => {
  const before = { labels: { team: 'a' } }
  expect(changedOptions(aspect, before, { ...before, ...changes })).toEqual(names)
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
