import { expect, it } from 'vitest'
import { endTimeOf } from '../../../src/providers/aws/state-reason.ts'
import { backstopOf } from '../../../src/providers/cloud/guest-tags.ts'
import { readTagSettings, tagWarnings, withBackendTags } from '../../../src/providers/cloud/backend-tags.ts'
import { checksOf } from '../../../src/providers/cloud/checks.ts'
import { readSettings } from '../../../src/providers/cloud/settings.ts'

const rules = { key: [/^[\w:-]+$/, 'letters'], value: [/^.{0,9}$/, 'nine characters'], most: 3, written: ['Name'] }
const parse = (config, more = {}) => readTagSettings(readSettings('cloud', config), { ...rules, ...more })

it('reads a mapping or pairs', () => {
  expect(parse({ tags: { 'acme:cost': 42, State: 'TX' } }).tags).toEqual({ 'acme:cost': '42', State: 'TX' })
  expect(parse({ tags: 'a=1, b=x=y' }).tags).toEqual({ a: '1', b: 'x=y' })
})

it.each([
  [{ leasehold_ref: 'x' }, 'is set by Leasehold'],
  [{ keep: 'x' }, 'is set by Leasehold'],
  [{ idle_timeout: 'x' }, 'is set by Leasehold'],
  [{ Name: 'x' }, 'is set by Leasehold'],
  [{ State: 'x' }, 'is set by Leasehold', { ignoresCase: true }],
  [{ a: '1', A: '2' }, 'given twice', { ignoresCase: true }],
  [{ Owner: 'x' }, 'set ownerTag to false'],
  [{ 'a b': 'x' }, 'use letters'],
  [{ a: '0123456789' }, 'use nine characters'],
  ['a=1,b=2,c=3,d=4', 'at most 3'],
  ['a', 'must be a mapping'],
  [{ a: {} }, 'must be a mapping'],
  [['a=1'], 'must be a mapping'],
])('refuses the tags %j', (tags, message, more = {}) => expect(() => parse({ tags }, more)).toThrow(message))

it("omits the owner on request, and lets a lease's label override a value in the backend's spelling", () => {
  const own = { owner: 'ann', team: 'web', state: 'leased' }
  expect(withBackendTags(parse({}), own)).toEqual(own)
  const settings = parse({ ownerTag: false, tags: { Owner: 'ops', Team: 'any', State: 'TX' } })
  expect(withBackendTags(settings, own)).toEqual({ Owner: 'ops', Team: 'web', State: 'TX', state: 'leased' })
})

it('warns of a tag that acts as a keep label', () => {
  const warnings = tagWarnings(checksOf('cloud'), parse({ tags: { retention: '30d', team: 'web' } }))
  expect(warnings).toMatchObject([{ level: 'warning', message: expect.stringContaining('"retention"') }])
  const withPolicy = (pair) => tagWarnings(checksOf('cloud'), parse({ tags: { retention: '30d' } }), [pair])
  expect([withPolicy('retention=30d'), withPolicy('retention=7d')]).toEqual([[], warnings])
})

it.each([
  [{}, undefined],
  [{ leasehold_backstop_0: '60-0' }, 61_000],
  [{ leasehold_backstop_9: '900-5000', leasehold_backstop_10: '60-7000', leasehold_backstop_0: '60-0' }, 67_000],
  [{ leasehold_backstop_1: 'soon' }, undefined],
])('reads the newest backstop of %j', (tags, at) => expect(backstopOf(tags, 1000)).toBe(at))

it.each([
  ['User initiated (2026-01-31 18:00:05 GMT)', Date.UTC(2026, 0, 31, 18, 0, 5)],
  ['User initiated', null],
])('reads the end of an EC2 instance from %j', (StateTransitionReason, at) => expect(endTimeOf({ StateTransitionReason })).toBe(at))
