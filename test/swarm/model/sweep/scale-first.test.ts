import { describe, expect, it } from 'vitest'
import { known, unread } from '../../../../src/swarm/model/sweep/facts.ts'
import {
  markText,
  nowhere,
  readMark,
  scaleFirst,
  type ScaledService,
  type ScaleInput,
  type ScaleStep,
} from '../../../../src/swarm/model/sweep/scale-first.ts'

const mark = 'rm_1 3'
const service = (more: Partial<ScaledService> = {}): ScaledService => ({
  id: 's1',
  name: 'web_a',
  mode: { kind: 'replicated', replicas: 3 },
  mark: null,
  ...more,
})
const zero = service({ mode: { kind: 'replicated', replicas: 0 }, mark })
const of = (services: readonly ScaledService[], more: Partial<ScaleInput> = {}): ScaleStep =>
  scaleFirst({ finding: { stage: 'begun', removal: 'rm_1' }, scaledAt: null, services: known(services), graceMs: 900, now: 1000, ...more })
const withdrawn = { stage: 'withdrawn' as const, removal: 'rm_1', why: 'it is declared again' }

describe('scaling to zero', () => {
  it('does not happen while a finding waits for its quarantine, a limit, a hold or an approval', () => {
    expect(of([service()], { finding: { stage: 'watching', eligibleAt: 0 }, scaledAt: 0 })).toMatchObject({ kind: 'leave' })
    for (const what of ['limit', 'person', 'hold'] as const)
      expect(of([service(), zero], { finding: { stage: 'waiting', for: what, why: 'so' }, scaledAt: 0 })).toEqual({
        kind: 'leave',
        why: 'so',
      })
    expect(of([service()]).kind).toBe('scale')
  })

  it('is the first step, with a mark that records the previous replica count', () => {
    expect(of([service()])).toEqual({ kind: 'scale', changes: [{ id: 's1', name: 'web_a', to: { kind: 'replicas', replicas: 0 }, mark }] })
  })

  it('gives a global service a constraint that matches no node, and a job only the mark', () => {
    expect(of([service({ mode: { kind: 'global', nowhere: false } }), service({ id: 's2', mode: { kind: 'job' } })])).toMatchObject({
      changes: [
        { to: { kind: 'constraint', add: nowhere }, mark: 'rm_1 -' },
        { to: null, mark: 'rm_1 -' },
      ],
    })
  })

  it('resumes after a crash with the remaining services, and is then recorded', () => {
    expect(of([zero, service({ id: 's2' })])).toMatchObject({ kind: 'scale', changes: [{ id: 's2' }] })
    expect(of([zero])).toEqual({ kind: 'written-down' })
  })

  it('is followed by a full grace period before anything is deleted', () => {
    expect(of([zero], { scaledAt: 200 })).toEqual({ kind: 'wait', until: 1100 })
    expect(of([zero], { scaledAt: 101 })).toEqual({ kind: 'wait', until: 1001 })
    expect(of([zero], { scaledAt: 100 })).toEqual({ kind: 'delete' })
    // A clock that ran backwards does not end it.
    expect(of([zero], { scaledAt: 5000 }).kind).toBe('wait')
  })

  it('leads to no deletion if the service was scaled up, or its mark was removed or changed', () => {
    for (const one of [
      service({ mark }),
      service({ mark: null }),
      service({ mark: null, mode: { kind: 'replicated', replicas: 0 } }),
      service({ mark: 'rm_2 3', mode: { kind: 'replicated', replicas: 0 } }),
      service({ mark: 'nonsense', mode: { kind: 'replicated', replicas: 0 } }),
    ])
      expect(of([zero, one], { scaledAt: 0 }).kind).toBe('held')
    expect(of([zero, zero], { scaledAt: 0 }).kind).toBe('delete')
    expect(
      scaleFirst({ finding: { stage: 'begun', removal: 'rm_1' }, scaledAt: 0, services: unread('x'), graceMs: 900, now: 1000 }).kind,
    ).toBe('held')
  })

  it('is undone when the removal is cancelled within that grace period', () => {
    expect(of([zero], { finding: withdrawn, scaledAt: 200 })).toEqual({
      kind: 'restore',
      changes: [{ id: 's1', name: 'web_a', to: { kind: 'replicas', replicas: 3 }, mark: null }],
    })
    const everywhere = service({ mode: { kind: 'global', nowhere: true }, mark: 'rm_1 -' })
    expect(of([everywhere], { finding: withdrawn })).toMatchObject({
      changes: [{ to: { kind: 'without-constraint', remove: nowhere }, mark: null }],
    })
    // It was scaled up meanwhile, so only the mark is removed.
    expect(of([service({ mode: { kind: 'replicated', replicas: 5 }, mark })], { finding: withdrawn })).toMatchObject({
      changes: [{ to: null, mark: null }],
    })
  })

  it('restores nothing that it did not scale', () => {
    const others = service({ mode: { kind: 'replicated', replicas: 0 }, mark: 'rm_2 3' })
    expect(of([others, service()], { finding: withdrawn })).toMatchObject({ kind: 'leave' })
  })

  it('has a mark that parses back to its values, and rejects any other text', () => {
    for (const one of [
      { removal: 'rm_1', replicas: 0 },
      { removal: 'rm_1', replicas: 12 },
      { removal: 'rm_1', replicas: null },
    ])
      expect(readMark(markText(one))).toEqual(one)
    for (const text of ['', 'rm_1', 'rm_1 -1', 'rm_1 03', 'rm_1 3 4', ' 3', 'rm_1 3\n']) expect(readMark(text)).toBeNull()
  })
})
