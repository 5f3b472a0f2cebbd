import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import type { LiveTask } from '../../../../src/swarm/model/diff/observed.ts'
import { drainMarginMs, drainOf, drainText, type DrainInput } from '../../../../src/swarm/model/sweep/drain.ts'
import { known, unread, type SwarmNode } from '../../../../src/swarm/model/sweep/facts.ts'
import {
  isStackMember,
  networksLeft,
  removalOf,
  removalOrder,
  type Member,
  type RemovalInput,
} from '../../../../src/swarm/model/sweep/removal-order.ts'
import { nextStage, type StageInput } from '../../../../src/swarm/model/sweep/removal-stage.ts'
import { mentions } from '../../../support/mentions.ts'

const uid = 'a00000000001'
const config = (name: string, labels: Record<string, string> = {}) => ({ id: `id-${name}`, name, labels })
const object = (kind: RemovalInput['objects'][number]['kind'], name: string): RemovalInput['objects'][number] => ({
  kind,
  name,
  id: `id-${name}`,
})
const input = (more: Partial<RemovalInput> = {}): RemovalInput => ({
  clusterId: 'A',
  release: 'web',
  uid,
  objects: [
    object('network', 'web_n'),
    object('volume', 'web_v'),
    object('secret', 'web_s'),
    object('service', 'web_b'),
    object('config', 'web_c'),
    object('service', 'web_a'),
  ],
  records: [
    config(`leasehold.rel.${uid}`),
    config(`leasehold.rev.${uid}.10`),
    config(`leasehold.rev.${uid}.9`),
    config(`leasehold.claims.${uid}`),
  ],
  volumes: 'keep',
  ownStack: 'leasehold',
  ...more,
})
const order = (more: Partial<RemovalInput> = {}): string[] => {
  const removal = removalOf(input(more))
  return removal.kind === 'members' ? removal.members.map((one) => one.name) : [removal.kind]
}
const records = [`leasehold.claims.${uid}`, `leasehold.rev.${uid}.9`, `leasehold.rev.${uid}.10`, `leasehold.rel.${uid}`]

describe('the removal of a release', () => {
  it('deletes services, configs, secrets, networks and then records, with the head last', () => {
    expect(order()).toEqual(['web_a', 'web_b', 'web_c', 'web_s', 'web_n', ...records])
    expect(removalOrder.at(-1)).toBe('record')
  })

  it('includes volumes only if they are opted in, before the records', () => {
    expect(order({ volumes: 'delete' })).toEqual(['web_a', 'web_b', 'web_c', 'web_s', 'web_n', 'web_v', ...records])
    expect(order({ volumes: 'keep' })).not.toContain('web_v')
  })

  it('never counts a record among the stack’s configs, whatever its stack label', () => {
    const label = { 'com.docker.stack.namespace': 'web' }
    for (const name of [`leasehold.rev.b00000000001.1`, 'leasehold.ctl.default', 'LEASEHOLD.odd', records[0] ?? '']) {
      expect(order({ objects: [{ ...object('config', name), labels: label }] })).toEqual(records)
      expect(isStackMember({ ...object('config', name), labels: label })).toBe(false)
    }
    expect(isStackMember({ ...object('config', 'web_c'), labels: { ...label, 'leasehold.record': 'head' } })).toBe(false)
    expect(isStackMember({ ...object('config', 'web_c'), labels: label })).toBe(true)
  })

  it('is refused for an empty name, which would match every stack', () => {
    for (const release of ['', ' ', '\t']) expect(order({ release })).toEqual(['refused'])
    expect(order({ uid: '' })).toEqual(['refused'])
  })

  it('is refused for the controller’s own stack, ignoring case', () => {
    expect(order({ release: 'leasehold' })).toEqual(['refused'])
    expect(order({ release: 'LeaseHold' })).toEqual(['refused'])
    expect(order({ release: 'leasehold', ownStack: null })).not.toEqual(['refused'])
  })

  it('is refused with the records of another release or a controller', () => {
    for (const name of ['leasehold.rel.b00000000001', 'leasehold.ctl.default', 'web_c'])
      expect(order({ records: [config(records[3] ?? ''), config(name)] })).toEqual(['refused'])
  })

  it('reports networks created for an external reference, and all of them if the listing failed', () => {
    expect(networksLeft(['b', 'a', 'b', 'c'], ['a', 'b'])).toEqual(['a', 'b'])
    expect(networksLeft(['b', 'a'], null)).toEqual(['a', 'b'])
  })
})

const node = (id: string, state: SwarmNode['state'] = 'ready'): SwarmNode => ({ id, hostname: `host-${id}`, state, availability: 'active' })
const task = (serviceId: string, nodeId: string, state = 'running'): LiveTask => ({
  id: `${serviceId}-${nodeId}`,
  serviceId,
  nodeId,
  slot: 1,
  state,
  desiredState: 'remove',
  message: '',
  jobIteration: null,
  spec: {},
})
const drain = (more: Partial<DrainInput> = {}): DrainInput => ({
  services: ['s1'],
  tasks: known([]),
  nodes: known([node('n1'), node('n2', 'down')]),
  graceMs: 60_000,
  removedAt: 0,
  now: 1000,
  ...more,
})

describe('the tasks of deleted services', () => {
  it('are gone when none is listed, ignoring the tasks of other services', () => {
    expect(drainOf(drain())).toEqual({ kind: 'drained' })
    expect(drainOf(drain({ tasks: known([task('s2', 'n1')]) }))).toEqual({ kind: 'drained' })
  })

  it('drain during their grace period, and are still waited for after it', () => {
    const tasks = known([task('s1', 'n1'), task('s1', 'n2')])
    expect(drainOf(drain({ tasks }))).toMatchObject({ kind: 'draining', tasks: { length: 2 }, until: 60_000 + drainMarginMs, late: false })
    expect(drainOf(drain({ tasks, now: 3_600_000 }))).toMatchObject({ kind: 'draining', late: true })
  })

  it.each([
    ['complete', 'complete', 'drained'],
    ['failed', 'running', 'drained'],
    ['shutdown', 'remove', 'drained'],
    ['running', 'shutdown', 'draining'],
    ['running', 'complete', 'draining'],
    ['pending', 'remove', 'draining'],
  ])('count by their reported state: %s, desired %s', (state, desiredState, kind) => {
    expect(drainOf(drain({ tasks: known([{ ...task('s1', 'n1', state), desiredState }]) })).kind).toBe(kind)
  })

  it.each([
    [{ ...task('s1', 'n1'), containerId: 'c0ffee' }, mentions('task s1-n1 is running on node host-n1', '"docker rm -f c0ffee"')],
    [task('s1', 'n2'), mentions('host-n2, which is unknown', '"docker node rm n2"')],
    [task('s1', '', 'pending'), mentions('task s1- is pending', 'restart Docker')],
  ])('are named with a remedy: %#', (one, text) => {
    expect(drainText(drainOf(drain({ tasks: known([one]), nodes: known([node('n1'), node('n2', 'unknown')]) })))).toEqual(text)
  })

  it('are reported as on down nodes only if all are there, and keep draining on a node that is merely unreachable', () => {
    const tasks = known([task('s1', 'n2')])
    expect(drainOf(drain({ tasks }))).toMatchObject({ kind: 'on-down-nodes', tasks: [{ id: 's1-n2' }], nodes: [{ id: 'n2' }] })
    for (const state of ['unknown', 'disconnected', 'ready'] as const)
      expect(drainOf(drain({ tasks, nodes: known([node('n2', state)]) })).kind).toBe('draining')
    expect(drainOf(drain({ tasks, nodes: known([node('n1')]) })).kind).toBe('draining')
  })

  it('never count as gone after a failed listing', () => {
    expect(drainOf(drain({ tasks: unread('x') })).kind).toBe('unknown')
    expect(drainOf(drain({ tasks: known([task('s1', 'n2')]), nodes: unread('x') })).kind).toBe('unknown')
    expect(drainText(drainOf(drain({ tasks: unread('x') })))).toContain('could not be listed')
  })
})

const whole = removalOf(input({ volumes: 'delete' }))
const members = whole.kind === 'members' ? whole.members : []
const of = (...kinds: string[]): Member[] => members.filter((one) => kinds.includes(one.kind))
const stage = (more: Partial<StageInput>) =>
  nextStage({ left: known(members), drain: { kind: 'drained' }, kept: [], held: [], volumes: 'off', ...more })
const draining = { kind: 'draining' as const, tasks: [task('s1', 'n1')], until: 70_000, late: false }

describe('the next stage of a removal', () => {
  it('deletes the services first, and waits for their tasks before anything else', () => {
    expect(stage({})).toMatchObject({ kind: 'delete', what: 'service' })
    const left = known(of('config', 'secret', 'network', 'record'))
    expect(stage({ left, drain: draining })).toMatchObject({ kind: 'wait', for: 'tasks', until: 70_000 })
    expect(stage({ left })).toMatchObject({ kind: 'delete', what: 'config' })
    expect(stage({ left, drain: { kind: 'unknown', why: 'x' } })).toMatchObject({ kind: 'held' })
    expect(stage({ left: known(of('secret', 'network')) })).toMatchObject({ what: 'secret' })
    expect(stage({ left: known(of('network', 'record')) })).toMatchObject({ what: 'network' })
  })

  it('moves to the volumes once the stack is gone, and to the records once those are done', () => {
    const left = known(of('record'))
    expect(stage({ left, volumes: 'not-begun' })).toEqual({ kind: 'volumes' })
    expect(stage({ left, volumes: { complete: true } })).toMatchObject({ kind: 'delete', what: 'record' })
    expect(stage({ left, volumes: 'off' })).toMatchObject({ kind: 'delete', what: 'record' })
    expect(stage({ left, volumes: { unread: 'x' } })).toMatchObject({ kind: 'held' })
    expect(stage({ left: known([]), volumes: 'off' })).toEqual({ kind: 'gone' })
  })

  it('keeps the records, with open rows for what could not be deleted', () => {
    const row = { kind: 'network' as const, name: 'web_n', why: 'it is in use by the service stranger' }
    const volume = { kind: 'volume' as const, name: 'web_v on n2', why: 'down' }
    expect(stage({ left: known(of('record')), kept: [row] })).toEqual({ kind: 'residual', open: [row] })
    expect(stage({ left: known(of('record')), kept: [row], volumes: { complete: false, open: [volume] } })).toEqual({
      kind: 'residual',
      open: [row, volume],
    })
  })

  it('deletes what it may while another member is blocked, but no volume or record', () => {
    const held = [{ kind: 'config' as const, name: 'web_c', why: 'x' }]
    expect(stage({ left: known(of('network', 'record')), held, volumes: 'not-begun' })).toMatchObject({ what: 'network' })
    expect(stage({ left: known(of('record')), held, volumes: 'not-begun' })).toMatchObject({ kind: 'held' })
    // A blocked service still uses the other objects.
    const service = [{ kind: 'service' as const, name: 'web_a', why: 'x' }]
    expect(stage({ left: known(of('config', 'record')), held: service })).toMatchObject({ kind: 'held' })
  })

  it('continues with the rest if the only tasks left are on nodes that are down', () => {
    expect(
      stage({ left: known(of('config')), drain: { kind: 'on-down-nodes', nodes: [node('n2', 'down')], tasks: [task('s1', 'n2')] } }),
    ).toMatchObject({
      what: 'config',
    })
  })

  it('never deletes the records while anything else is left, open, blocked or unread', () => {
    const worlds = fc.record({
      left: fc.oneof(
        fc.subarray([...members]).map((list) => known(list)),
        fc.constant(unread('x')),
      ),
      drain: fc.constantFrom<StageInput['drain']>({ kind: 'drained' }, draining, { kind: 'unknown', why: 'x' }),
      kept: fc.subarray<StageInput['kept'][number]>([{ kind: 'network', name: 'n', why: 'x' }]),
      held: fc.subarray<StageInput['held'][number]>([{ kind: 'secret', name: 's', why: 'x' }]),
      volumes: fc.constantFrom<StageInput['volumes']>(
        'off',
        'not-begun',
        { complete: true },
        { unread: 'x' },
        {
          complete: false,
          open: [{ kind: 'volume', name: 'v', why: 'x' }],
        },
      ),
    })
    let taken = 0
    fc.assert(
      fc.property(worlds, (world) => {
        const next = nextStage(world)
        const last = (next.kind === 'delete' && next.what === 'record') || next.kind === 'gone'
        if (!last) return
        taken++
        const rest = world.left.read ? world.left.value.filter((one) => one.kind !== 'record' && one.kind !== 'volume') : ['unread']
        expect([rest, world.drain.kind, world.kept, world.held]).toEqual([[], 'drained', [], []])
        expect(
          world.volumes === 'off' || (typeof world.volumes === 'object' && 'complete' in world.volumes && world.volumes.complete),
        ).toBe(true)
      }),
      { numRuns: 4000, seed: 3 },
    )
    expect(taken).toBeGreaterThan(3)
  })
})
