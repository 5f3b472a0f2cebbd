import { describe, expect, it } from 'vitest'
import { type DirectFacts, directLabels, isDirect, movingLabels } from '../../src/model/direct/labels.ts'
import { decideDirect, directTable } from '../../src/model/direct/table.ts'
import { checkUserLabels } from '../../src/model/labels/index.ts'
import { tableCases, tableNowSeconds } from '../support/direct-table.ts'

const nowMs = tableNowSeconds * 1000

describe('the decision table', () => {
  it.each(tableCases)('gives $action ($reason) for $name, throughout that second', ({ labels, action, reason }) => {
    for (const at of [nowMs, nowMs + 999]) expect(decideDirect(labels, at)).toMatchObject({ action, reason })
  })

  it('distinguishes unreadable labels from none, and deletes for neither', () => {
    expect(decideDirect(null, nowMs)).toMatchObject({ action: 'skip', reason: 'labels_unreadable' })
    expect(decideDirect({}, nowMs)).toEqual({ action: 'skip', reason: 'labels_missing', why: 'missing labels' })
  })

  it('has no state that the fixture leaves out', () => {
    expect(tableCases.map(({ labels }) => labels['state'])).toEqual(expect.arrayContaining(directTable.rows.flatMap((row) => row.states)))
  })
})

describe('the labels of a direct box', () => {
  const clocks = { createdAt: 1_000_500, lastTouchedAt: 1_000_500, ttlSeconds: 600, idleSeconds: 60 }
  const facts: DirectFacts = { ...clocks, leaseId: 'lh_0123456789ab', slug: 'blue-crab', provider: 'docker', state: 'leased', keep: false }

  it('give its lease, state and expiry, and name no owner', () => {
    const labels = directLabels(facts, { team: 'web' })
    expect(labels).toMatchObject({
      leasehold: 'true',
      created_by: 'leasehold',
      lease: facts.leaseId,
      state: 'leased',
      expires_at: '1060',
      idle_timeout: '60',
      team: 'web',
    })
    expect(labels).not.toHaveProperty('owner')
  })

  it('extend the expiry with a heartbeat, never past the TTL', () => {
    expect(movingLabels({ ...facts, lastTouchedAt: 1_100_000 })).toMatchObject({ last_touched_at: '1100', expires_at: '1160' })
    expect(movingLabels({ ...facts, lastTouchedAt: 1_590_000 })).toMatchObject({ last_touched_at: '1590', expires_at: '1600' })
  })

  it('mark it as direct in a way that no user can', () => {
    const { leasehold_door: door = '', ...rest } = directLabels(facts, {})
    expect([isDirect(directLabels(facts, {})), isDirect(rest)]).toEqual([true, false])
    expect(() => checkUserLabels({ leasehold_door: door })).toThrow('reserved')
  })
})
