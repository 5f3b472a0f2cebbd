import { describe, expect, it } from 'vitest'
import { rolloutOf } from '../../../src/model/prune/rollout/index.ts'
import { noHistory, type RolloutInput } from '../../../src/model/prune/rollout/types.ts'

const graceMs = 60_000
const restarts = {
  none: { Condition: 'none' },
  'on-failure': { Condition: 'on-failure' },
  any: { Condition: 'any' },
  periodic: { Condition: 'any', Delay: 3600e9 },
}

interface Moment {
  /** `ID:STATE`, oldest first, with `:IMAGE` unless the task has the live spec. */
  tasks: string
  image?: string
  declared?: string
  replicas?: number
  update?: string
  revision?: string | null
  input?: Partial<RolloutInput>
}

/** One service, declared with the image `new`. Each check is `afterMs` later than the last. */
const watch = (restart: keyof typeof restarts = 'any', more: object = {}) => {
  const spec = (image: string, replicas = 1) => ({
    Name: 'web',
    Mode: { Replicated: { Replicas: replicas } },
    TaskTemplate: { ContainerSpec: { Image: image }, RestartPolicy: restarts[restart] },
    ...more,
  })
  let history = noHistory
  let now = 0
  return ({ tasks, declared = 'new', image = declared, replicas, update, revision = 'r2', input }: Moment, afterMs = graceMs) => {
    now += afterMs
    const list = tasks
      .split(' ')
      .filter(Boolean)
      .map((text, createdMs) => {
        const [id, state, own = image] = text.split(':')
        const desiredState = ['running', 'pending'].includes(state) ? 'running' : 'shutdown'
        return { id, state, desiredState, createdMs, serviceId: 's', nodeId: 'n', slot: 1, message: state, spec: spec(own).TaskTemplate }
      })
    const live = {
      ID: 's',
      Version: { Index: image.length },
      Spec: spec(image, replicas),
      UpdateStatus: update && { State: update, Message: '' },
    }
    const check = rolloutOf({
      releases: [{ release: 'shop', revision, services: [spec(declared)] }],
      services: { ok: true, list: [live] },
      // Swarm lists tasks by id, not by age.
      tasksOf: () => ({ ok: true, list: list.toReversed() }),
      networkName: (id) => id,
      before: { step: 'prune', graceMs },
      history,
      now,
      ...input,
    })
    history = JSON.parse(JSON.stringify(check.history))
    return check.rollout.state
  }
}

const running = { tasks: 'a:running' }
const wave = { before: { step: 'wave' } } as const

describe.each(['pause', 'continue', 'rollback'])('with failure_action %s', (action) => {
  /** What Swarm shows after the new task ended during `monitor`. */
  const ended = (state: string): Moment =>
    action === 'rollback'
      ? { tasks: `a:${state}:new b:running`, image: 'old', update: 'rollback_completed' }
      : { tasks: `o:shutdown:old a:${state}`, update: action === 'pause' ? 'paused' : 'completed' }

  describe.each(['none', 'on-failure', 'any', 'periodic'] as const)('and restart %s', (restart) => {
    const completion = restart === 'any' ? 'progressing' : 'worked'
    it.each([
      ['works', running, running, 'worked'],
      ['fails at once', ended('failed'), ended('failed'), 'failed'],
      ['fails late', running, { tasks: restart === 'none' ? 'a:failed' : 'a:failed b:running', update: 'completed' }, 'failed'],
      ['completes', ended('complete'), ended('complete'), action === 'rollback' ? 'failed' : completion],
    ])('a version that %s is classified by its tasks', (_, first, second, state) => {
      const check = watch(restart)
      check(first)
      expect(check(second)).toBe(state)
    })
  })
})

describe('a commit', () => {
  it('needs the grace period before a prune, and the monitor period before a wave', () => {
    const check = watch('any', { UpdateConfig: { Monitor: 20e9 } })
    const beforeWave = { ...running, input: wave }
    expect([check(beforeWave), check(beforeWave, 19_999), check(beforeWave, 1)]).toEqual(['settling', 'settling', 'worked'])
    expect([check(running, 39_999), check(running, 1)]).toEqual(['settling', 'worked'])
  })

  it('needs a monitor period that is longer than the grace period', () => {
    const check = watch('any', { UpdateConfig: { Monitor: 120e9 } })
    expect([check(running), check(running), check(running)]).toEqual(['settling', 'settling', 'worked'])
  })

  it('works after one failed task, although the update stays paused', () => {
    const check = watch()
    const recovered = { tasks: 'a:failed b:running', update: 'paused' }
    expect([check(running), check(recovered), check(recovered)]).toEqual(['settling', 'failed', 'worked'])
  })

  it('is not blamed for the failures of the spec that it replaced', () => {
    const check = watch()
    check(running)
    check({ tasks: 'a:failed' })
    expect(check({ tasks: 'a:failed:new b:running', declared: 'fixed', revision: 'r3' }, 1)).toBe('settling')
  })

  it.each([
    ['crashes between checks', ['a:running', 'a:failed b:running', 'b:failed c:running']],
    ['crashes on a Swarm that keeps no task history', ['a:running', 'b:running', 'c:running']],
    ['keeps exiting with status 0', ['a:running', 'a:complete b:running', 'b:complete c:running']],
    ['still runs the old spec', ['o:running:old', 'o:running:old a:running', 'o:running:old a:running']],
    ['fits no node, while start-first keeps its earlier task', ['o:running a:pending', 'o:running a:pending']],
    ['fits no node', ['a:pending', 'a:pending']],
  ])('never works while its service %s', (_, moments) => {
    const check = watch()
    expect(moments.map((tasks) => check({ tasks, update: 'completed' }))).not.toContain('worked')
  })

  it('does not work while a global service has no node, but opens a wave', () => {
    const check = watch('any', { Mode: { Global: {} } })
    expect([check({ tasks: '' }), check({ tasks: '' }), check({ tasks: '', input: wave })]).toEqual([
      'progressing',
      'progressing',
      'worked',
    ])
  })

  it.each(['none', 'periodic'] as const)('counts only the last run under restart %s', (restart) => {
    expect(watch(restart)({ tasks: 'a:complete b:failed' })).toBe('failed')
    expect(watch(restart)({ tasks: 'a:complete b:failed:other' })).toBe('progressing')
    const check = watch(restart)
    check({ tasks: 'a:failed b:complete' })
    expect(check({ tasks: 'a:failed b:complete' })).toBe('worked')
  })

  it('remembers a completed service across commits, until its spec changes', () => {
    const check = watch('none')
    check({ tasks: 'a:complete', update: 'paused' })
    expect(check({ tasks: '', update: 'paused', revision: 'r3' })).toBe('worked')
    expect(check({ tasks: '', declared: 'newer', revision: 'r4' })).toBe('progressing')
  })
})

describe('a commit that has worked', () => {
  const afterWorking = () => {
    const check = watch()
    expect([check(running), check(running)]).toEqual(['settling', 'worked'])
    return check
  }
  const edited = { tasks: 'b:running', image: 'edited' }
  const unlisted = { ok: false, why: 'no answer' } as const

  it.each([
    ['an edit', edited],
    ['scaling to zero', { tasks: '', replicas: 0 }],
    ['a lost task history', { tasks: '' }],
  ])('still counts after %s, which blocks a commit that has not', (_, moment) => {
    const check = afterWorking()
    expect(check(moment)).toBe('worked')
    expect([check({ ...moment, revision: 'r3' }), check({ ...moment, revision: 'r3' })]).toEqual(['progressing', 'progressing'])
  })

  it.each([
    ['a failure', { tasks: 'a:failed b:running' }, 'failed'],
    ['a rollback', { ...edited, update: 'rollback_completed' }, 'failed'],
    ['the loss of its service', { tasks: '', input: { services: { ok: true, list: [] } } }, 'failed'],
    ['the loss of its only node', { tasks: 'a:shutdown b:pending' }, 'progressing'],
    ['a failed listing of tasks', { tasks: '', input: { tasksOf: () => unlisted } }, 'unknown'],
    ['a failed listing of services', { tasks: '', input: { services: unlisted } }, 'unknown'],
    ['a change that is not applied', { ...running, revision: null }, 'pending'],
  ])('stops counting after %s', (_, moment, state) => {
    expect(afterWorking()(moment)).toBe(state)
  })

  it('opens a wave despite drift, but not once a manual update hides a rollback', () => {
    const check = afterWorking()
    expect(check({ ...edited, input: wave })).toBe('worked')
    check({ ...edited, update: 'rollback_completed' })
    expect([check(edited), check({ ...edited, input: wave })]).toEqual(['progressing', 'progressing'])
  })
})
