import { describe, expect, it } from 'vitest'
import { claimId } from '../../../../src/swarm/model/objects/stamp.ts'
import type { Claim, ClaimObjects, BoundClaim } from '../../../../src/swarm/model/claims.ts'
import type { SwarmKind } from '../../../../src/model/swarm/names.ts'
import { claim } from '../../../../src/swarm/model/sweep/claim.ts'
import { known, unread, type ByKind, type RunningObject } from '../../../../src/swarm/model/sweep/facts.ts'
import {
  beginWalk,
  endWalk,
  isDone,
  undeclared,
  undeclaredIn,
  walk,
  walkFolded,
  type UndeclaredInput,
  type Walk,
  type Walked,
  type WalkRevision,
} from '../../../../src/swarm/model/sweep/undeclared.ts'
import { mentions } from '../../../support/mentions.ts'

const uid = 'a00000000001'
const there = (kind: RunningObject['kind'], name: string, more: Partial<RunningObject> = {}): RunningObject => ({
  kind,
  id: `id-${kind}-${name}`,
  name,
  uid,
  created: kind === 'config' || kind === 'secret',
  ...more,
})
const candidates = (...list: RunningObject[]): ByKind<RunningObject[]> => ({
  service: list.filter((one) => one.kind === 'service'),
  network: list.filter((one) => one.kind === 'network'),
  config: list.filter((one) => one.kind === 'config'),
  secret: list.filter((one) => one.kind === 'secret'),
})
const named = (kind: SwarmKind, name: string): Claim => ({ id: claimId(uid, kind, name), kind, name })
const revision = (
  number: number,
  claims: readonly Claim[],
  more: { application?: string | null; objects?: ClaimObjects } = {},
): WalkRevision => ({
  read: true,
  application: 'edge',
  number,
  claims,
  carried: [],
  objects: Object.fromEntries(claims.map((one) => [one.id, ''])),
  ...more,
})

/** Walks as a caller does: newest first, each revision once, and no further than needed. */
const readThrough = (start: Walk, history: readonly WalkRevision[], folded: readonly BoundClaim[] = []): Walked & { reads: number } => {
  let state = start
  let reads = 0
  for (const one of history.toSorted((a, b) => b.number - a.number)) {
    if (isDone(state)) break
    reads++
    state = walk(state, one)
  }
  if (!isDone(state)) state = walkFolded(state, folded)
  return { ...endWalk(state), reads }
}
const proved = (walked: Walked): string[] => walked.proved.map((one) => `${one.object.kind} ${one.object.name} ${one.revision ?? 'folded'}`)
const unexpected = (walked: Walked): string[] => walked.unexpected.map((one) => `${one.object.kind} ${one.object.name}`)

describe('names that are not declared', () => {
  it('are the live names minus the declared ones, sorted', () => {
    expect(undeclared(['web_b', 'web_a', 'web_c'], ['web_b', 'web_x'])).toEqual(['web_a', 'web_c'])
    expect(undeclared([], ['web_a'])).toEqual([])
    expect(undeclared(['web_A'], ['web_a'])).toEqual([])
  })

  it('are split by the claims of one revision, keeping their order', () => {
    const list = ['c', 'a', 'b'].map((name) => ({ name }))
    expect(claim(list, new Set(['a', 'c']))).toEqual({ claimed: [{ name: 'c' }, { name: 'a' }], rest: [{ name: 'b' }] })
    expect(claim([], new Set(['a']))).toEqual({ claimed: [], rest: [] })
  })
})

describe('the candidates that a declared release may have dropped', () => {
  const seen = (...list: RunningObject[]): UndeclaredInput['running'] => {
    const of = candidates(...list)
    return {
      service: { ok: true, list: of.service },
      network: { ok: true, list: of.network },
      config: { ok: true, list: of.config },
      secret: { ok: true, list: of.secret },
    }
  }
  const none = { service: [], network: [], config: [], secret: [] }
  const input = (more: Partial<UndeclaredInput> = {}): UndeclaredInput => ({
    release: 'web',
    action: 'unchanged',
    barred: null,
    running: seen(there('service', 'web_a'), there('service', 'web_b'), there('config', 'web_c')),
    declared: known({ ...none, service: ['web_a'] }),
    history: known(true),
    ...more,
  })
  const all = (more: Partial<UndeclaredInput> = {}): string[] =>
    Object.values(undeclaredIn(input(more)).candidates).flatMap((list) => list.map((one) => one.name))

  it('are found for an upgraded or unchanged release, but not for one that would be installed', () => {
    expect(all()).toEqual(['web_b', 'web_c'])
    expect(all({ action: 'upgrade' })).toEqual(['web_b', 'web_c'])
    expect(all({ action: 'install' })).toEqual([])
  })

  it('are empty if the services, the manifest or the history could not be read', () => {
    const services = { ...input().running, service: { ok: false as const, why: 'x' } }
    for (const more of [{ running: services }, { declared: unread('x') }, { history: unread('x') }]) {
      expect(all(more)).toEqual([])
      expect(undeclaredIn(input(more)).unknown).toMatchObject([{ kind: null }])
    }
  })

  it('omit only the kind that could not be listed, if it is not services', () => {
    const running = { ...input().running, config: { ok: false as const, why: 'x' } }
    expect(all({ running })).toEqual(['web_b'])
    expect(undeclaredIn(input({ running })).unknown).toMatchObject([{ kind: 'config' }])
  })

  it('are empty if another application also declares the release', () => {
    expect(all({ barred: 'edge and shop declare web' })).toEqual([])
  })
})

describe('the walk through a release’s revisions', () => {
  const b = there('service', 'web_b')
  const start = (...list: RunningObject[]): Walk => beginWalk('edge', candidates(...list))

  it('reads one revision in the ordinary case, and none without a candidate', () => {
    const history = [
      revision(1, [named('service', 'web_b')]),
      revision(2, [named('service', 'web_b')]),
      revision(3, [named('service', 'web_b')]),
    ]
    expect(readThrough(start(b), history)).toMatchObject({ reads: 1, unexpected: [] })
    expect(readThrough(start(), history).reads).toBe(0)
  })

  it('reads no more revisions for four kinds than for one', () => {
    const four = (['service', 'network', 'config', 'secret'] as const).map((kind) => there(kind, 'web_x'))
    const history = [
      revision(
        1,
        four.map((one) => named(one.kind, one.name)),
      ),
      revision(2, []),
    ]
    const walked = readThrough(start(...four), history)
    expect([walked.reads, walked.proved.length]).toEqual([2, 4])
  })

  it('does not prove a config by a service with the same name', () => {
    const walked = readThrough(start(there('config', 'web_b'), b), [revision(1, [named('service', 'web_b')])])
    expect([proved(walked), unexpected(walked)]).toEqual([['service web_b 1'], ['config web_b']])
  })

  it('ignores unowned revisions and those of other applications', () => {
    for (const application of ['other', null]) {
      const walked = readThrough(start(b), [revision(1, [named('service', 'web_b')], { application })])
      expect([proved(walked), unexpected(walked)]).toEqual([[], ['service web_b']])
    }
  })

  it('reports objects that no revision claims, and never calls them proved', () => {
    const walked = readThrough(start(b, there('network', 'web_n')), [revision(1, [named('service', 'web_b')])])
    expect([proved(walked), unexpected(walked)]).toEqual([['service web_b 1'], ['network web_n']])
  })

  it('continues after an unreadable revision, with a warning', () => {
    const walked = readThrough(start(b), [{ read: false, number: 2, why: 'no JSON' }, revision(1, [named('service', 'web_b')])])
    expect(proved(walked)).toEqual(['service web_b 1'])
    expect(walked.warnings).toEqual([mentions('revision 2', 'no JSON')])
  })

  it('proves a config or secret only if it has the created label', () => {
    for (const kind of ['config', 'secret'] as const) {
      const history = [revision(1, [named(kind, 'web_x')])]
      expect(proved(readThrough(start(there(kind, 'web_x')), history))).toEqual([`${kind} web_x 1`])
      expect(unexpected(readThrough(start(there(kind, 'web_x', { created: false })), history))).toEqual([`${kind} web_x`])
    }
  })

  it('does not prove a different object with a claimed name', () => {
    const one = named('service', 'web_b')
    const of = (id: string): Walked => readThrough(start(b), [revision(1, [one], { objects: { [one.id]: id } })])
    expect(proved(of(b.id))).toEqual(['service web_b 1'])
    expect(unexpected(of('another'))).toEqual(['service web_b'])
  })

  it('lets the newest revision decide that a claim has ended', () => {
    const one = named('service', 'web_b')
    const walked = readThrough(start(b), [revision(2, [one], { objects: {} }), revision(1, [one])])
    expect([proved(walked), unexpected(walked)]).toEqual([[], ['service web_b']])
  })

  it('continues with the folded claims of trimmed revisions', () => {
    const folded = [{ ...named('service', 'web_b'), object: b.id }]
    expect(proved(readThrough(start(b), [revision(9, [])], folded))).toEqual(['service web_b folded'])
    expect(unexpected(readThrough(start(b), [revision(9, [])]))).toEqual(['service web_b'])
  })
})
