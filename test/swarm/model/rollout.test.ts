import { describe, expect, it } from 'vitest'
import { rolloutOf } from '../../../src/swarm/model/rollout/index.ts'
import { noHistory, type RolloutInput } from '../../../src/swarm/model/rollout/types.ts'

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
  /** A variable that was set by hand. */
  env?: string
  update?: string
  /** How long ago the tasks were created. */
  ageMs?: number
  revision?: string | null
  input?: Partial<RolloutInput>
}

/** One service, declared with the image `new`. Each check is `afterMs` later than the last. */
const watch = (restart: keyof typeof restarts = 'any', more: object = {}, container: object = {}) => {
  const spec = (image: string, replicas = 1, env?: string) => ({
    Name: 'web',
    Mode: { Replicated: { Replicas: replicas } },
    TaskTemplate: { ContainerSpec: { Image: image, ...container, ...(env && { Env: [env] }) }, RestartPolicy: restarts[restart] },
    ...more,
  })
  let history = noHistory
  let now = 0
  let version = 0
  let written = ''
  return (
    { tasks, declared = 'new', image = declared, replicas, env, update, ageMs, revision = 'r2', input }: Moment,
    afterMs = graceMs,
  ) => {
    now += afterMs
    if (written !== [image, replicas, env].join()) version++
    written = [image, replicas, env].join()
    const list = tasks
      .split(' ')
      .filter(Boolean)
      .map((text, index) => {
        const [id, state, own = image] = text.split(':')
        const desiredState = ['running', 'pending'].includes(state) ? 'running' : 'shutdown'
        return {
          id,
          state,
          desiredState,
          createdMs: ageMs === undefined ? index : now - ageMs + index,
          serviceId: 's',
          nodeId: 'n',
          slot: 1,
          message: state,
          spec: spec(own, 1, env).TaskTemplate,
        }
      })
    const live = {
      ID: 's',
      Version: { Index: version },
      Spec: spec(image, replicas, env),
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
    const { state, services } = check.rollout
    return state === 'worked' && services[0].blocksVolumes ? 'keeps volumes' : state
  }
}

const running = { tasks: 'a:running' }
const dropping = { dropped: ['db'] }
const wave = { before: { step: 'wave' } } as const

describe.each(['pause', 'continue', 'rollback'])('with failure_action %s', (action) => {
  /** What Swarm shows after the new task ended during `monitor`. */
  const ended = (state: string): Moment =>
    action === 'rollback'
      ? { tasks: `a:${state}:new b:running`, image: 'old', update: 'rollback_completed' }
      : { tasks: `o:complete:old a:${state}`, update: action === 'pause' ? 'paused' : 'completed' }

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

  it('still counts after an unrelated edit, which blocks a commit that has not', () => {
    const moment = { tasks: 'b:running', env: 'DEBUG=1', input: dropping }
    const check = afterWorking()
    expect(check(moment)).toBe('worked')
    expect([check({ ...moment, revision: 'r3' }), check({ ...moment, revision: 'r3' })]).toEqual(['progressing', 'progressing'])
  })

  it.each([
    ['a return to another image', edited, 'failed'],
    ['an edit that names a dropped service', { tasks: 'b:running', env: 'URL=tcp://db:5432', input: dropping }, 'failed'],
    ['scaling to zero', { tasks: '', replicas: 0 }, 'progressing'],
    ['the loss of its tasks', { tasks: '' }, 'progressing'],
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

  it('still counts at a scale that no node has room for, and soon after a single restart', () => {
    expect(afterWorking()({ ...running, replicas: 3 })).toBe('worked')
    const check = afterWorking()
    expect([check({ tasks: 'a:complete b:running' }), check({ tasks: 'a:complete b:running' })]).toEqual(['settling', 'worked'])
  })

  it('opens a wave despite drift, but not once a manual update hides a rollback', () => {
    const check = afterWorking()
    expect(check({ ...edited, input: wave })).toBe('worked')
    check({ ...edited, update: 'rollback_completed' })
    expect([check(edited), check({ ...edited, input: wave })]).toEqual(['progressing', 'progressing'])
  })
})

describe.each(['none', 'on-failure', 'any', 'periodic'] as const)('status 0 under restart %s', (restart) => {
  const ports = { EndpointSpec: { Ports: [{ TargetPort: 80 }] } }
  const restarted = restart === 'any' || restart === 'periodic'
  const old = { declared: 'old', revision: 'r1' }
  /** Each returns the check after the earlier commit, if there was one. */
  const servers = {
    ports: () => watch(restart, ports),
    'a health check': () => watch(restart, {}, { Healthcheck: { Test: ['CMD', 'true'] } }),
    'its label': () => watch(restart, { Labels: { 'leasehold-role': 'server' } }),
    'its predecessor': () => {
      const check = watch(restart)
      check({ ...old, tasks: 'o:running' })
      return check
    },
  }
  const endings = {
    'stays down': ['a:complete', 'a:complete'],
    'leaves no task history': restarted ? ['b:running', 'c:running'] : ['', ''],
    ...(restarted && { 'is up at every check': ['a:complete b:running', 'a:complete b:complete c:running'] }),
  }

  describe.each(Object.keys(servers))('of a server known by %s', (sign) => {
    it.each(Object.keys(endings))('blocks prune before and after the dropped release is stopped, if it %s', (ending) => {
      const states = (check) => endings[ending].map((tasks) => check({ tasks, input: dropping }))
      const [before, after] = [servers[sign](), servers[sign]()]
      after({ ...running, input: dropping })
      expect(after({ ...running, input: dropping })).toBe('worked')
      expect([...states(before), ...states(after)].join()).not.toMatch(/worked|keeps/)
    })
  })

  it('is a success for a labelled task, whatever its other signs', () => {
    const check = watch(restart, { ...ports, Labels: { 'leasehold-role': 'task' } })
    expect([check(running), check(running), check({ tasks: 'a:complete' })]).toEqual(['progressing', 'progressing', 'worked'])
  })

  it('blocks prune if the service ran unchanged until the drop', () => {
    const check = watch(restart)
    check(running)
    expect(check({ ...running, input: dropping })).toBe('worked')
    expect(check({ tasks: 'a:complete', input: dropping })).toBe(restart === 'any' ? 'progressing' : 'failed')
  })

  if (restart === 'any') return

  it('is awaited from a service of the first deploy that was not steady at the drop', () => {
    const check = watch(restart)
    check(running)
    check({ ...running, input: dropping }, 1)
    expect(check({ ...running, input: dropping })).toBe('keeps volumes')
  })

  it('opens a wave despite the signs of a server', () => {
    expect(servers.ports()({ tasks: 'a:complete', input: wave })).toBe('worked')
  })

  it.each([
    ['completes', { tasks: 'a:complete' }, 'worked'],
    ['fails', { tasks: 'a:failed' }, 'failed'],
    ['outlasts another commit', { ...running, revision: 'r3' }, 'keeps volumes'],
    ['is replaced half-way', { tasks: 'a:shutdown:new b:running', declared: 'newer', revision: 'r3' }, 'keeps volumes'],
  ])('is awaited before volumes are deleted, from a migration that %s', (_, moment, state) => {
    const check = watch(restart)
    check({ ...old, tasks: 'o:complete' })
    check(running)
    expect(check({ ...running, input: dropping })).toBe('keeps volumes')
    check({ ...moment, input: dropping })
    expect(check({ ...moment, input: dropping })).toBe(state)
  })
})

describe('an unlabelled service that exits with status 0', () => {
  const later = 10 * graceMs
  const steady = { ...running, ageMs: 2 * graceMs }
  const stopped = { tasks: 'a:complete' }

  it.each([
    ['ran for two grace periods', 'on-failure', {}, steady, 'failed'],
    ['ran for two grace periods', 'none', {}, steady, 'failed'],
    ['ran for less', 'on-failure', {}, { ...steady, ageMs: 2 * graceMs - 1 }, 'worked'],
    ['has an unknown age', 'on-failure', {}, running, 'worked'],
    ['was never seen running', 'none', {}, { ...steady, ...stopped }, 'worked'],
    ['completed before the first check', 'none', {}, { ...steady, tasks: 'o:complete:old a:running' }, 'worked'],
    ['is a nightly backup', 'periodic', {}, steady, 'worked'],
    ['has a schedule', 'none', { 'swarm.cronjob.enable': 'true' }, steady, 'worked'],
  ])('and %s under restart %s', (_, restart, Labels, first, state) => {
    const check = watch(restart, { Labels })
    check(first, later)
    expect([check(stopped), check(stopped)]).toEqual([state, state])
  })

  it('has worked if an earlier spec completed', () => {
    const check = watch('none')
    check({ declared: 'old', revision: 'r1', tasks: 'o:complete' })
    check(steady, later)
    expect(check(stopped)).toBe('worked')
  })

  it('is reported again after a restart', () => {
    const check = watch('on-failure')
    check(steady, later)
    check(stopped)
    check({ tasks: 'b:running', declared: 'newer', revision: 'r3' })
    expect(check({ tasks: 'b:complete', declared: 'newer', revision: 'r3' })).toBe('failed')
  })

  it('keeps volumes while it runs, however old its task is', () => {
    const check = watch('on-failure')
    const moment = { ...running, ageMs: 8 * 86_400_000, input: dropping }
    check(moment, 9 * 86_400_000)
    expect(check(moment)).toBe('keeps volumes')
  })
})

describe('a guess about a role', () => {
  const week = 7 * 86_400_000

  it.each([
    ['has run throughout', 'a:running', 'worked'],
    ['was down in between', 'o:failed', 'keeps volumes'],
  ])('after seven days, if the service %s', (_, tasks, state) => {
    const check = watch('on-failure')
    const moment = { ...running, input: dropping }
    check(moment)
    check({ ...moment, tasks })
    check({ ...moment, tasks })
    check(moment)
    expect([check(moment, week - 3 * graceMs - 1), check(moment, 1)]).toEqual(['keeps volumes', state])
  })

  it.each([
    ['has completed before', 'o:complete', graceMs],
    ['has only just started', 'o:running', 1000],
  ])('makes no server of a replaced migration that %s', (_, tasks, afterMs) => {
    const check = watch('none')
    check({ declared: 'old', revision: 'r1', tasks })
    check(running, afterMs)
    expect(check({ tasks: 'a:shutdown:new b:complete', declared: 'newer', revision: 'r3' }, afterMs)).toBe('worked')
  })
})
