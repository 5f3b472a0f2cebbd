import { describe, expect, it } from 'vitest'
import { decideSync, driftOfAll, nextReconcileMs, specHash, syncOf, type SyncQuestion } from '../../../src/swarm/model/application.ts'
import { readAppSet } from '../../../src/swarm/model/app-set.ts'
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

describe('whether a reconciliation writes', () => {
  it('a broken service is repaired only on request', () => {
    expect(ask({ sync: 'synced', broken: true, converges: true })).toBe('nothing')
    expect(ask({ sync: 'synced', broken: true, requested: asked })).toBe('apply')
    expect(ask({ sync: 'synced', broken: false, requested: asked })).toBe('nothing')
  })

  it('an out-of-sync automated application is applied, and a manual one waits for a request', () => {
    expect(ask({})).toBe('apply')
    expect(ask({ automated: false })).toBe('wait-for-person')
    expect(ask({ automated: false, requested: asked })).toBe('apply')
    expect(ask({ sync: 'synced' })).toBe('nothing')
    expect(ask({ sync: 'synced', requested: asked })).toBe('nothing')
  })

  it('unknown state never causes a write, even on request', () => {
    for (const requested of [null, asked, { approve: 'h' }])
      for (const unknown of [{ sync: 'unknown' }, { unread: true }, { sync: 'unknown', drift: 'detected', repairable: true }] as const)
        expect(ask({ requested, converges: true, ...unknown })).toBe('unknown')
    // With both known, it is applied.
    expect(ask({ requested: asked, converges: true })).toBe('apply')
    expect(ask({ requested: asked, converges: true, sync: 'synced', drift: 'unknown', repairable: true })).toBe('nothing')
  })

  it('an unfinished deploy resumes although its drift is unknown', () => {
    expect(ask({ drift: 'unknown' })).toBe('apply')
    expect(ask({ drift: 'unknown', automated: false })).toBe('wait-for-person')
  })

  it('repairable drift is corrected only by policy or on request', () => {
    const drifted = { sync: 'synced', drift: 'detected', repairable: true } as const
    expect(ask(drifted)).toBe('nothing')
    expect(ask({ ...drifted, converges: true })).toBe('apply')
    expect(ask({ ...drifted, requested: asked })).toBe('apply')
    expect(ask({ ...drifted, converges: true, automated: false })).toBe('wait-for-person')
    // Rollbacks and extra objects cause no apply.
    expect(ask({ ...drifted, converges: true, repairable: false })).toBe('nothing')
  })

  it('an approval applies exactly the approved plan, or nothing', () => {
    expect(ask({ requested: { approve: 'h' } })).toBe('apply')
    expect(ask({ requested: { approve: 'other' } })).toBe('changed')
    expect(ask({ requested: { approve: 'other' }, sync: 'synced' })).toBe('changed')
  })

  it('a refusal rejects the sync, and a missing controller lease bars it', () => {
    expect(ask({ refusals: ['taken'] })).toBe('refused')
    expect(ask({ refusals: ['taken'], automated: false })).toBe('refused')
    expect(ask({ refusals: ['taken'], sync: 'synced' })).toBe('nothing')
    expect(ask({ barred: 'another controller' })).toBe('barred')
    expect(ask({ barred: 'another controller', sync: 'synced' })).toBe('nothing')
  })
})

describe('the status of an application', () => {
  it('is that of its worst release, and unknown if that of any release is', () => {
    expect(syncOf(['synced', 'out-of-sync', 'unknown'])).toBe('unknown')
    expect(syncOf(['synced', 'out-of-sync'])).toBe('out-of-sync')
    expect(syncOf([])).toBe('synced')
    expect(driftOfAll(['none', 'detected', 'unknown'])).toBe('unknown')
    expect(driftOfAll(['none', 'detected'])).toBe('detected')
    expect(driftOfAll([])).toBe('none')
  })

  it('is retried after its interval, doubled for each failure after the first, up to half an hour', () => {
    const interval = 180_000
    expect([0, 1, 2, 3, 4, 5, 6, 1000].map((failures) => nextReconcileMs(interval, failures))).toEqual([
      180_000, 180_000, 360_000, 720_000, 1_440_000, 1_800_000, 1_800_000, 1_800_000,
    ])
    // A failure never shortens an interval that is longer than the cap.
    expect(nextReconcileMs(86_400_000, 5)).toBe(86_400_000)
  })

  it('has a new spec hash after any change to its app set entry', () => {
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
