import { describe, expect, it } from 'vitest'
import type { Listing, LiveObject, LiveTask } from '../../../src/swarm/model/diff/observed.ts'
import type { JsonMap } from '../../../src/lib/yaml/document.ts'
import { healthOf, type ReleaseHealth } from '../../../src/swarm/model/health.ts'
import { mentions } from '../../support/mentions.ts'

const template: JsonMap = { ContainerSpec: { Image: 'web:1' } }
const service = (mode: JsonMap, more: Partial<LiveObject> = {}, task: JsonMap = template): LiveObject => ({
  ID: 's1',
  // The Engine writes `Runtime` only into a service.
  Spec: { Name: 'web', Mode: mode, TaskTemplate: { ...task, Runtime: 'container' } },
  ...more,
})
const replicas = (count: number): JsonMap => ({ Replicated: { Replicas: count } })
let made = 0
const task = (slot: number, state: string, more: Partial<LiveTask> = {}): LiveTask => ({
  id: `t${made++}`,
  serviceId: 's1',
  nodeId: `n${slot}`,
  slot,
  state,
  desiredState: state === 'failed' || state === 'complete' ? 'shutdown' : 'running',
  message: state,
  jobIteration: null,
  createdMs: made,
  spec: template,
  ...more,
})
const seen = <T>(...list: T[]): Listing<T> => ({ ok: true, list })
const of = (one: LiveObject, ...tasks: LiveTask[]): string => {
  const [first] = healthOf(['web'], seen(one), seen(...tasks)).services
  return `${first?.health}${first?.why === null ? '' : `: ${first?.why}`}`
}
const updating = { UpdateStatus: { State: 'updating', Message: 'update in progress' } }
const old = { spec: { ContainerSpec: { Image: 'web:0' } } }

describe('the health of a release', () => {
  it('is healthy once every replica runs the current spec', () => {
    expect(of(service(replicas(2)), task(1, 'running'), task(2, 'running'))).toBe('healthy')
    expect(of(service(replicas(0)))).toBe('healthy')
    // The default is one replica.
    expect(of(service({ Replicated: {} }), task(1, 'running'))).toBe('healthy')
    expect(of(service({ Replicated: {} }))).toBe('progressing: 0 of 1 running')
  })

  it('counts a running task that Swarm kept because only the placement changed', () => {
    const constrained = service(replicas(1), {}, { ...template, Placement: { Constraints: ['node.role==manager'] } })
    expect(of(constrained, task(1, 'running'))).toBe('healthy')
    expect(of(constrained, task(1, 'running', old))).toBe('progressing: 0 of 1 running the new spec, and 1 still running an earlier one')
  })

  it('ignores tasks of an earlier template, which keep running until the update reaches them', () => {
    expect(of(service(replicas(2)), task(1, 'running', old), task(2, 'running', old))).toBe(
      'progressing: 0 of 2 running the new spec, and 2 still running an earlier one',
    )
    expect(of(service(replicas(1), updating), task(1, 'running'), task(1, 'running', old))).toMatch(/^progressing/)
  })

  it('reports what a task waits for, and why one failed', () => {
    expect(of(service(replicas(1)), task(1, 'pending', { message: 'no suitable node' }))).toEqual(
      mentions('degraded:', '0 of 1', 'no suitable node'),
    )
    expect(of(service(replicas(2)), task(1, 'running'), task(2, 'pending', { message: 'no suitable node' }))).toMatch(/^progressing/)
    expect(of(service(replicas(2)), task(1, 'running'), task(2, 'rejected', { message: 'no such image' }), task(2, 'preparing'))).toEqual(
      mentions('degraded:', '1 of 2', 'no such image'),
    )
    // An earlier failure of a replica that runs again does not count.
    expect(of(service(replicas(1)), task(1, 'failed'), task(1, 'running'))).toBe('healthy')
  })

  it('is degraded if an update or a rollback is paused before it reached every replica', () => {
    for (const State of ['paused', 'rollback_paused'])
      expect(of(service(replicas(1), { UpdateStatus: { State, Message: 'because' } }), task(1, 'running', old))).toMatch(
        /^degraded: (update|rollback) paused: because/,
      )
    expect(of(service(replicas(1), { UpdateStatus: { State: 'paused', Message: '' } }), task(1, 'running'))).toBe('healthy')
  })

  it('counts a completed task as healthy only for a service that runs once', () => {
    const once = { ...template, RestartPolicy: { Condition: 'none' } }
    expect(of(service(replicas(1), {}, once), task(1, 'complete', { spec: once }))).toBe('healthy')
    expect(of(service(replicas(1)), task(1, 'complete'))).toBe('progressing: 0 of 1 running')
  })

  it('of a global service counts the nodes that the Swarm created tasks for', () => {
    const global = service({ Global: {} })
    expect(of(global, task(0, 'running', { nodeId: 'a' }), task(0, 'running', { nodeId: 'b' }))).toBe('healthy')
    expect(of(global, task(0, 'running', { nodeId: 'a' }), task(0, 'starting', { nodeId: 'b' }))).toBe('progressing: 1 of 2 running')
    expect(of(global, task(0, 'running', { nodeId: 'a' }), task(0, 'running', { nodeId: 'b', desiredState: 'shutdown' }))).toBe('healthy')
  })

  it('of a global service counts a node whose task failed for good, unless Swarm vacated that node', () => {
    const global = service({ Global: {} })
    const [up, down] = [task(0, 'running', { nodeId: 'a' }), task(0, 'failed', { nodeId: 'b', message: 'exit 7' })]
    const stopped = task(0, 'shutdown', { nodeId: 'b', desiredState: 'shutdown' })
    expect(of(global, down)).toEqual(mentions('degraded:', '0 of 1', 'exit 7'))
    expect(of(global, stopped, down)).toMatch(/^degraded/)
    expect(of(global, up, down)).toEqual(mentions('degraded:', '1 of 2', 'exit 7'))
    expect(of(global, up, down, stopped)).toBe('healthy')
    expect(of(global, up, down, task(0, 'running', { nodeId: 'b' }))).toBe('healthy')
    expect(of(global, up, { ...down, ...old })).toBe('healthy')
    expect(of(global, task(0, 'complete'))).toBe('progressing: 0 of 1 running')
  })

  it('of a job counts the completed tasks of its last run', () => {
    const job = service({ ReplicatedJob: { MaxConcurrent: 2, TotalCompletions: 2 } })
    const run = (state: string, jobIteration = 1): LiveTask => task(0, state, { jobIteration })
    expect(of(job, run('complete'), run('complete'))).toBe('healthy')
    expect(of(job, run('complete', 0), run('complete', 0), run('running'))).toBe('progressing: 0 of 2 completed')
    expect(of(job, run('complete'), run('failed', 1))).toMatch(/^degraded: 1 of 2 completed/)
    expect(of(service({ GlobalJob: {} }), task(0, 'complete', { nodeId: 'a' }), task(0, 'running', { nodeId: 'b' }))).toBe(
      'progressing: 1 of 2 completed',
    )
  })

  it('is missing without its service, unknown after a failed listing, and otherwise that of the worst service', () => {
    const worst = (one: ReleaseHealth): string => one.health
    const well = seen(service(replicas(1)))
    const tasks = seen(task(1, 'running'))
    const silent = { ok: false, why: 'no answer' } as const
    expect(worst(healthOf(['web'], well, tasks))).toBe('healthy')
    expect(worst(healthOf(['web', 'other'], well, tasks))).toBe('missing')
    expect(worst(healthOf(['web', 'other'], well, silent))).toBe('unknown')
    expect(healthOf(['web'], silent, tasks)).toMatchObject({
      health: 'unknown',
      services: [{ why: mentions('services', 'no answer') }],
    })
    expect(worst(healthOf([], well, tasks))).toBe('healthy')
  })
})
