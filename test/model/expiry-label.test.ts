import { describe, expect, it } from 'vitest'
import { expiryLabel, isExpiryKey } from '../../src/model/labels/expiry.ts'
import { brokeredLabels } from '../../src/model/labels/index.ts'

const now = Date.UTC(2026, 5, 1, 12)
const hourMs = 3_600_000
const createdAt = now - hourMs
const seconds = (ms: number): string => String(ms / 1000)
const word = (labels: Record<string, string>, made: number | null = createdAt) => expiryLabel(labels, { createdAt: made, now })

describe('expiry labels', () => {
  it.each([
    'expires_at',
    'expiresAt',
    'Expires',
    'EXPIRY',
    'expiration-date',
    'expirationTime',
    'team/expires-on',
    'ttl',
    'TTL',
    'ttl_hours',
    'delete_after',
    'deleteAfter',
    'delete-at',
    'deleteafter',
    'termination-date',
    'destroy_after_days',
    'auto-delete-at',
    'valid_until',
    'needed-until',
    'time-to-live',
    'lifetime',
    'max_age',
    'scheduled-deletion',
    'delete_time',
    'shutdownTime',
    'deletionTimestamp',
    'termination-time',
    'deadline',
    'end_time',
    'due',
    'eol',
    'not-before',
    'earliest-delete',
    'lease-end',
    'extend-to',
    'retire-on',
    'sunset',
  ])('the key %j is an expiry key, and protects with an unreadable value', (key) => {
    expect(word({ a: 'b', [key]: '7 days' })).toEqual({ label: key, until: null })
  })

  it.each([
    'expired_at',
    'deleted_at',
    'created_at',
    'last_touched_at',
    'stopped-on',
    'delete',
    'delete-on-termination',
    'idle_timeout_secs',
    'little',
    'setting',
    'lifecycle',
    'valid',
    'updated_by',
    'message',
    'leasehold_attempt',
  ])('the key %j is not an expiry key', (key) => {
    expect(isExpiryKey(key)).toBe(false)
  })

  it.each([
    'garbage',
    '7 days',
    '',
    ' ',
    'never',
    'no',
    '0',
    '-1h',
    '3600',
    '1e9',
    '18:00',
    '01/07/2026',
    '2026-02-31',
    '2026-06-01T25:00:00Z',
    '1780315200000',
  ])('the value %j is unreadable, and protects', (value) => {
    expect(word({ expires_at: value })).toEqual({ label: 'expires_at', until: null })
  })

  it.each([
    ['expires_at', seconds(now + hourMs), now + hourMs],
    ['expires_at', seconds(now), now],
    ['expires', '2026-06-01T13:00:00Z', now + hourMs],
    ['expires', '2026-06-01T15:00:00+02:00', now + hourMs],
    ['expires', '2026-06-01 13:00', now + hourMs],
    ['delete_after', '2026-06-01', now + 12 * hourMs],
    ['ttl', '2h', now + hourMs],
    ['delete_after', '1h30m', now + hourMs / 2],
    ['ttl_hours', '2', now + hourMs],
    ['lifetime_secs', '3601', now + 1000],
  ])('%s=%s is in the future, and protects until then', (key, value, until) => {
    expect(word({ [key]: value })).toEqual({ label: key, until })
  })

  it.each([
    ['expires_at', seconds(now - 1000)],
    ['expires', '2026-06-01T11:59:59Z'],
    ['expires', '2026-06-01T13:59:59+02:00'],
    ['delete_after', '2026-05-31'],
    ['ttl', '59m'],
    ['ttl_secs', '3599'],
  ])('%s=%s is in the past, and does not protect', (key, value) => {
    expect(word({ [key]: value })).toBeNull()
  })

  it('a duration counts from the creation time, and has an unknown end without one', () => {
    expect(word({ ttl: '59m' }, null)).toEqual({ label: 'ttl', until: null })
  })

  it.each(['1w', '1H', '1M', '5 min'])('keeps a resource protected whose ttl is spelled %s', (ttl) => {
    expect(word({ ttl })).toEqual({ label: 'ttl', until: null })
  })

  it('a past label does not cancel a future one; the latest wins, and an unreadable one wins over all', () => {
    const labels = { expires_at: seconds(now - 1000), ttl: '2h', delete_after: '2026-06-01' }
    expect(word(labels)).toEqual({ label: 'delete_after', until: now + 12 * hourMs })
    expect(word({ ...labels, expiry: '?' })).toEqual({ label: 'expiry', until: null })
  })

  it('the expiry labels that Leasehold writes protect nothing, unless someone else changed them', () => {
    const facts = {
      leaseId: 'lh_1',
      slug: 's',
      owner: 'ann',
      provider: 'simulated',
      keep: false,
      createdAtMs: createdAt,
      idleSeconds: 86_400,
    }
    const ours = brokeredLabels({ ...facts, ttlSeconds: 86_400, expiresAtMs: createdAt + 24 * hourMs }, {})
    expect(word(ours)).toBeNull()
    expect(word({ ...ours, expires_at: seconds(createdAt + 25 * hourMs) })).toMatchObject({ label: 'expires_at' })
    expect(word({ ...ours, expires_at: '' })).toEqual({ label: 'expires_at', until: null })
    expect(word({ ...ours, ttl_secs: '7 days' })).toMatchObject({ until: null })
    expect(word({ ...ours, ttl: '7d' })).toMatchObject({ label: 'ttl' })
    // On a resource without Leasehold's labels, `expires_at` counts.
    expect(word({ expires_at: ours['expires_at'] as string })).toMatchObject({ label: 'expires_at' })
  })
})
