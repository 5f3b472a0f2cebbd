import { describe, expect, it } from 'vitest'
import { decideSync, driftOfAll, nextPassMs, specHash, syncOf, type SyncQuestion } from '../../../src/model/prune/application.ts'
import { readAppSet } from '../../../src/model/prune/app-set.ts'
import { parsed } from '../../support/releases.ts'

const ask = (changed: Partial<SyncQuestion>): string =>
  decideSync({
    automated: true,
    requested: null,
    hash: 'h',
    sync: 'out-of-sync',
    drift: 'none',
    unread: false,
    repairable: false,
    broken: false,
    converges: false,
    refusals: [],
    barred: null,
    ...changed,
  }).kind

const asked = { approve: null }

describe('whether a pass writes (prune 2.4)', () => {
  it('a broken service is repaired only on request', () => {
    expect(ask({ sync: 'synced', broken: true, converges: true })).toBe('nothing')
    expect(ask({ sync: 'synced', broken: true, requested: asked })).toBe('apply')
    expect(ask({ sync: 'synced', broken: false, requested: asked })).toBe('nothing')
  })

  it('an automated application that differs is applied, a manual one waits until a person asks', () => {
    expect(ask({})).toBe('apply')
    expect(ask({ automated: false })).toBe('wait-for-person')
    expect(ask({ automated: false, requested: asked })).toBe('apply')
    expect(ask({ sync: 'synced' })).toBe('nothing')
    expect(ask({ sync: 'synced', requested: asked })).toBe('nothing')
  })

  it('unknown never leads to a write, whoever asks', () => {
    for (const requested of [null, asked, { approve: 'h' }])
      for (const unknown of [{ sync: 'unknown' }, { unread: true }, { sync: 'unknown', drift: 'detected', repairable: true }] as const)
        expect(ask({ requested, converges: true, ...unknown })).toBe('unknown')
    // The same with both known is written.
    expect(ask({ requested: asked, converges: true })).toBe('apply')
    expect(ask({ requested: asked, converges: true, sync: 'synced', drift: 'unknown', repairable: true })).toBe('nothing')
  })

  it('a deploy that was begun and not finished is gone on with: what drifted of it nobody knows (prune R79)', () => {
    expect(ask({ drift: 'unknown' })).toBe('apply')
    expect(ask({ drift: 'unknown', automated: false })).toBe('wait-for-person')
  })

  it('what drifted is put right where the policy says so or a person asks, and only what writing puts right', () => {
    const drifted = { sync: 'synced', drift: 'detected', repairable: true } as const
    expect(ask(drifted)).toBe('nothing')
    expect(ask({ ...drifted, converges: true })).toBe('apply')
    expect(ask({ ...drifted, requested: asked })).toBe('apply')
    expect(ask({ ...drifted, converges: true, automated: false })).toBe('wait-for-person')
    // What the Swarm rolled back, and what is only too much, is not pushed (prune 2.4).
    expect(ask({ ...drifted, converges: true, repairable: false })).toBe('nothing')
  })

  it('exactly the plan that was approved, or nothing', () => {
    expect(ask({ requested: { approve: 'h' } })).toBe('apply')
    expect(ask({ requested: { approve: 'other' } })).toBe('changed')
    expect(ask({ requested: { approve: 'other' }, sync: 'synced' })).toBe('changed')
  })

  it('what stands in the way refuses it, and a lease that is not held bars it', () => {
    expect(ask({ refusals: ['taken'] })).toBe('refused')
    expect(ask({ refusals: ['taken'], automated: false })).toBe('refused')
    expect(ask({ refusals: ['taken'], sync: 'synced' })).toBe('nothing')
    expect(ask({ barred: 'another controller' })).toBe('barred')
    expect(ask({ barred: 'another controller', sync: 'synced' })).toBe('nothing')
  })
})

describe('an application among its releases', () => {
  it('is as the worst of them, and what is not known of one is not known of it', () => {
    expect(syncOf(['synced', 'out-of-sync', 'unknown'])).toBe('unknown')
    expect(syncOf(['synced', 'out-of-sync'])).toBe('out-of-sync')
    expect(syncOf([])).toBe('synced')
    expect(driftOfAll(['none', 'detected', 'unknown'])).toBe('unknown')
    expect(driftOfAll(['none', 'detected'])).toBe('detected')
    expect(driftOfAll([])).toBe('none')
  })

  it('is tried again after its interval, doubled with each failure after the first, up to half an hour (prune 2.4, R28)', () => {
    const interval = 180_000
    expect([0, 1, 2, 3, 4, 5, 6, 1000].map((failures) => nextPassMs(interval, failures))).toEqual([
      180_000, 180_000, 360_000, 720_000, 1_440_000, 1_800_000, 1_800_000, 1_800_000,
    ])
    // One that is looked at less often than that is not looked at more often because it fails.
    expect(nextPassMs(86_400_000, 5)).toBe(86_400_000)
  })

  it('is another one after any change of what the app set says of it', () => {
    const hash = (text: string): string => {
      const read = readAppSet(parsed(`applications:\n- {name: a, source: {repoURL: /srv/x, revision: main, releaseFile: r.yaml}${text}}\n`))
      const [application] = read.ok ? read.appSet.applications : []
      if (!application) throw new Error('no application')
      return specHash(application)
    }
    const hashes = ['', ', syncPolicy: {automated: true}', ', destination: {swarm: west}', ', allow: {networks: [x]}'].map(hash)
    expect(new Set(hashes).size).toBe(hashes.length)
    expect(hash(', destination: {swarm: ""}')).toBe(hashes[0])
  })
})
