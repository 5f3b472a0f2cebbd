import { describe, expect, it } from 'vitest'
import { keepLabel } from '../../../src/model/labels/keep.ts'
import { brokeredLabels, fleetLabels } from '../../../src/model/labels/index.ts'
import { reservedKeys } from '../own-tags.ts'

describe('keep labels', () => {
  it.each([
    'keep',
    'Keep',
    'KEEP',
    ' keep ',
    'leasehold.keep',
    'leasehold_keep',
    'leasehold-keep',
    'leasehold.dev/keep',
    'team/keep',
    'keep_until',
    'do-not-delete',
    'DoNotDelete',
    'protected',
  ])('the key %j protects', (key) => {
    expect(keepLabel({ a: 'b', [key]: 'true' })).toBe(key)
  })

  it.each(['true', 'TRUE', ' Yes ', '1', 'on', '7 days', '2027-01-01', 'falsch', '-', '00'])('the value %j protects', (value) => {
    expect(keepLabel({ keep: value })).toBe('keep')
  })

  it.each(['', ' ', 'false', 'FALSE', ' no ', 'n', '0', 'off', 'OFF'])('the value %j does not', (value) => {
    expect(keepLabel({ keep: value })).toBeNull()
    if (value.trim() !== '') expect(keepLabel({ 'delete-protection': value })).toBeNull()
  })

  it('do-not-delete protects even without a value', () => {
    expect(keepLabel({ 'do-not-delete': '' })).toBe('do-not-delete')
  })

  // Plausible spellings.
  it.each(
    `keep-forever keepForever KEEPforever keepme please-keep x-keep team_keep teamkeep keep. kEEp? ｋｅｅｐ keep-alive kept
    deletionProtection deletion-protection deletion_protection delete-protection deletionprotection termination-protection protect-from-deletion Protection
    do_not_remove do-not-destroy DoNotTerminate donotterminate DONOTDELETE donotdeleteme DO_NOT_SHUT_DOWN don't-delete dont_stop DoNotStop not-for-deletion
    never-delete neverdelete never_gc no-delete no-stop nonstop CanNotDelete cannotDelete prevent_destroy preventDestroy delete-lock undeletable
    skip-cleanup cleanup-disabled exclude-from-reaper persistent persist permanent preserve retain retention hold hold_until on-hold legalHold`.split(
      /\s+/,
    ),
  )('the unambiguous key %j protects', (key) => {
    expect(keepLabel({ a: 'b', [key]: 'true' })).toBe(key)
  })

  it.each([
    ['deletionPolicy', 'Retain'],
    ['reclaimPolicy', 'Retain'],
    ['cleanup-policy', 'Retain'],
    ['lifecycle', 'keep'],
    ['lifecycle', 'permanent'],
    ['Name', 'DO NOT DELETE'],
    ['note', 'please never delete'],
    ['allow_delete', 'false'],
    ['auto-delete', 'false'],
    ['deletable', 'False'],
    ['can_delete', 'no'],
    ['delete', 'never'],
    ['terminate', 'false'],
    ['removable', 'no'],
    ['cleanup', 'never'],
    ['reap', 'no'],
    ['prune', 'false'],
    ['nuke', 'exempt'],
    ['aws-nuke', 'ignore'],
    ['janitor', 'ignore'],
    ['locked', 'true'],
    ['pinned', 'yes'],
    ['immutable', ''],
    ['hands-off', 'true'],
    ['leave-alone', 'true'],
    ['safe-from-cleanup', 'true'],
    ['nogc', '1'],
    ['kеер', 'true'],
  ])('%j = %j protects, by its value or by what it forbids', (key, value) => {
    expect(keepLabel({ a: 'b', [key]: value })).toBe(key)
  })

  it.each([
    ['allow_delete', 'true'],
    ['can_delete', 'true'],
    ['auto-delete', 'on'],
    ['deleted', 'false'],
    ['do-not-delete', 'false'],
    ['Name', 'keepalive-proxy-3'],
    ['Name', 'retention-worker'],
    ['slug', 'keep'],
    ['owner', 'do-not-delete'],
    ['lifecycle', 'spot'],
    ['policy', 'delete'],
    ['janitor', 'true'],
    ['note', 'delete me'],
  ])('%j = %j does not', (key, value) => {
    expect(keepLabel({ [key]: value })).toBeNull()
  })

  it.each(
    `housekeeping house-keeping houseKeeping housekeep keeper upkeep bookkeeper zookeeper gatekeeper gate-keeper keepalived name delete deleted stop
    stopped_at cleanup autostop clean household threshold holder stakeholder placeholder holding-company unprotected node nodelet notes notify note-remover
    noderemoval monostop nonprod no-ip canary lock block ignore technology expiry untouched shutter`.split(/\s+/),
  )('the key %j is not a keep label', (key) => {
    expect(keepLabel({ [key]: 'true' })).toBeNull()
  })

  it('no label that Leasehold writes protects, except keep on a lease that requested it', () => {
    const facts = {
      leaseId: 'lh_1',
      slug: 's',
      owner: 'ann',
      provider: 'docker',
      createdAtMs: 0,
      expiresAtMs: 0,
      ttlSeconds: 1,
      idleSeconds: 1,
    }
    const tags = Object.fromEntries(
      [...reservedKeys, 'leasehold.ref', 'leasehold.network', 'leasehold.dev/ref'].map((key) => [key, 'true']),
    )
    expect(keepLabel({ ...brokeredLabels({ ...facts, keep: false }, {}), ...tags })).toBeNull()
    expect(keepLabel(fleetLabels({ fleet: 'keep', provider: 'docker', createdAtMs: 0 }, {}))).toBeNull()
    expect(keepLabel({ ...tags, ...brokeredLabels({ ...facts, keep: true }, {}) })).toBe('keep')
  })

  it('a negative keep label does not cancel a positive one', () => {
    expect(keepLabel({ keep: 'false', 'leasehold.keep': 'true' })).toBe('leasehold.keep')
  })

  it('a value that is not a string protects', () => {
    expect(keepLabel({ keep: null as unknown as string })).toBe('keep')
  })
})
