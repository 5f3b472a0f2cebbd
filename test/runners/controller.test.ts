/** The controller's failure cases, in virtual time. */
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest'
import { runnerWorld } from '../support/github/world.ts'
import { tier } from '../support/tiers.ts'

let world, github, controller
const pass = (seconds) => vi.advanceTimersByTimeAsync(seconds * 1000)
const begin = async (settings) => {
  world = runnerWorld(settings)
  github = world.github
  controller = world.start()
  await pass(1)
}
const states = () => [...world.leases.values()].map(({ state }) => state)
const count = (pattern) => github.requests.filter(({ line }) => pattern.test(line)).length
const logged = () => world.log.join('\n')
const removals = /^DELETE .*agents/
/** A runner that listens, and an assigned job that GitHub does not give to it yet. */
const listening = async () => {
  github.stalled = true
  const job = github.queue()
  await pass(35)
  expect(world.live()).toMatchObject([{ runner: { online: true, job: null } }])
  return job
}
const resume = () => Object.assign(github, { stalled: false }).dispatch()

const expectSafety = () => {
  expect(world.wronglyReleased).toEqual([])
  expect(github.secrets.filter((secret) => logged().includes(secret.slice(0, 40)))).toEqual([])
}

beforeEach(() => void vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'setInterval', 'clearInterval', 'Date'] }))
afterEach(() => {
  vi.clearAllTimers()
  vi.useRealTimers()
  expectSafety()
})

describe('scaling', () => {
  it('gives each job a box of its own, up to max, and records the job and the metrics', async () => {
    await begin({ max: 2 })
    const jobs = ['a', 'b', 'c'].map((name) => github.queue({ name, ms: 60_000 }))
    await pass(10)
    expect(world.live()).toHaveLength(2)
    expect(await world.metrics.registry.metrics()).toContain('leasehold_runner_jobs_waiting{project="default",set="leasehold"} 2')
    await pass(200)
    expect(jobs).toMatchObject(jobs.map(() => ({ result: 'succeeded', runs: 1 })))
    expect([states(), github.runners.size]).toEqual([['released', 'released', 'released'], 0])
    for (const { name, runner } of jobs)
      expect(world.leases.get(runner.name).labels).toEqual({
        repository: 'acme/web',
        workflow: 'acme/web/.github/workflows/ci.yml',
        job: name,
      })
    const metrics = await world.metrics.registry.metrics()
    expect(metrics).toMatch(/jobs_waiting\S+ 0\n/)
    expect(metrics).toMatch(/pickup_seconds_bucket\{le="30"\S+ 0\n.*pickup_seconds_bucket\{le="60"\S+ 3\n/s)
  })

  it('starts one runner when a job is assigned but the count is 0', async () => {
    await begin()
    github.miscount = -Infinity
    const jobs = [github.queue({ ms: 600_000 }), github.queue({ ms: 1000 })]
    await pass(20)
    expect(world.live()).toHaveLength(1)
    await pass(900)
    expect([jobs.map(({ result }) => result), states()]).toEqual([
      ['succeeded', 'succeeded'],
      ['released', 'released'],
    ])
  })

  it('renews its tokens, and waits as long as a rate limit asks', async () => {
    await begin()
    await pass(5400)
    let refusals = 0
    github.intercept = (line, proceed) =>
      /jitconfig/.test(line) && refusals++ === 0
        ? { status: 429, text: '{"message":"slow down"}', headers: { 'retry-after': '120' } }
        : proceed()
    const job = github.queue({ ms: 1000 })
    await pass(140)
    expect(count(/jitconfig/)).toBe(1)
    await pass(20)
    expect([job.result, count(/^POST .*sessions/), count(/^PATCH/) > 0]).toEqual(['succeeded', 1, true])
  })
})

describe('a job that is cancelled before pick-up', () => {
  it('has its runner deregistered, and then its lease released', async () => {
    await begin()
    github.cancel(await listening())
    await pass(110)
    expect(states()).toEqual(['active'])
    await pass(15)
    expect([states(), github.runners.size, count(removals)]).toEqual([['released'], 0, 1])
  })

  it('ends the start of its box without a registration', async () => {
    await begin()
    world.bootMs = 300_000
    const job = github.queue()
    await pass(5)
    github.cancel(job)
    await pass(125)
    expect([states(), count(/jitconfig/), logged()]).toEqual([['released'], 0, expect.not.stringContaining('failed')])
  })

  it('leaves no registration if that was just being requested', async () => {
    await begin()
    world.bootMs = 115_000
    const job = github.queue()
    await pass(1)
    github.cancel(job)
    github.intercept = async (line, proceed) => {
      if (/jitconfig/.test(line)) await new Promise((resolve) => setTimeout(resolve, 20_000))
      return proceed()
    }
    await pass(160)
    expect([states(), github.secrets.length, github.runners.size]).toEqual([['released'], 1, 0])
  })
})

describe('a busy runner', () => {
  it('keeps its box if its job lands during a scale-down, and loses it after the job', async () => {
    await begin()
    const first = await listening()
    let second
    github.intercept = (line, proceed) => {
      if (removals.test(line) && !second) {
        second = github.queue()
        github.acquire(github.setNamed('leasehold'), [second.id])
        resume()
      }
      return proceed()
    }
    github.cancel(first)
    await pass(3000)
    expect([second.state, states(), count(removals)]).toEqual(['running', ['active'], 1])
    github.finish(second)
    await pass(1)
    expect(states()).toEqual(['released'])
  })

  it('keeps its box when no message reports its job and the box cannot be read', async () => {
    await begin()
    const job = await listening()
    world.fault = 'unreadable'
    const { pending } = github.setNamed('leasehold')
    resume()
    pending.length = 0
    await pass(3000)
    expect([job.state, states(), count(removals) > 1]).toEqual(['running', ['active'], true])
    github.finish(job)
    pending.length = 0
    await pass(301)
    expect(states()[0]).toBe('released')
  })

  it.each([
    ['a 404 from a proxy', removals, { status: 404, text: '<html>Not Found</html>' }],
    ['a 200 for the removal', removals, { status: 200, text: '{}' }],
    ['a list without entries or a count', /^GET .*agents/, { status: 200, text: '{}' }],
    ['a list of other runners', /^GET .*agents/, { status: 200, text: '{"count":1,"value":[{"id":99,"name":"other"}]}' }],
    ['a sign-in page', /^GET .*agents/, { status: 200, text: '<html>Sign in</html>' }],
    ['a 404 for the list', /^GET .*agents/, { status: 404, text: '' }],
  ])('is not assumed absent after %s', async (_, pattern, response) => {
    await begin()
    const job = await listening()
    github.intercept = (line, proceed) => (pattern.test(line) ? response : proceed())
    github.cancel(job)
    await pass(220)
    expect([states(), logged()]).toEqual([['active'], expect.stringContaining('lease not released')])
    github.intercept = (_line, proceed) => proceed()
    await pass(20)
    expect(states()).toEqual(['released'])
  })
})

describe('a killed controller', () => {
  it('lets jobs finish, and its successor waits for the session and takes over the leases', async () => {
    await begin()
    const jobs = [github.queue({ ms: 20_000 }), github.queue({ ms: 600_000 })]
    await pass(35)
    jobs.push(github.queue({ ms: 1000 }))
    await pass(5)
    controller.kill()
    world.start()
    await pass(50)
    expect([states(), logged()]).toEqual([
      ['active', 'active', 'active'],
      expect.stringContaining('409: The scale set has an active session'),
    ])
    await pass(60)
    expect(world.live().map(({ runner }) => runner.job)).toEqual([jobs[1]])
    await pass(600)
    expect(jobs).toMatchObject(jobs.map(() => ({ result: 'succeeded', runs: 1 })))
    expect([states(), github.runners.size]).toEqual([['released', 'released', 'released'], 0])
  })

  it('does not count runners as failed that finished while it was down', async () => {
    await begin()
    github.stalled = true
    for (let index = 0; index < 3; index++) github.queue({ ms: 1000 })
    await pass(35)
    controller.kill()
    resume()
    await pass(100)
    github.setNamed('leasehold').pending.length = 0
    world.start()
    await pass(5)
    expect([states(), logged()]).toEqual([['released', 'released', 'released'], expect.not.stringContaining('runner failed')])
  })

  it('has the registration of an expired lease removed by its successor', async () => {
    await begin()
    const job = await listening()
    controller.kill()
    github.cancel(job)
    await pass(5000)
    expect([world.live(), github.runners.size]).toEqual([[], 1])
    world.start()
    await pass(5)
    expect(github.runners.size).toBe(0)
  })

  it('is not disturbed by a second controller while it lives', async () => {
    await begin()
    world.start()
    const job = github.queue({ ms: 100_000 })
    await pass(300)
    expect([job.result, states(), count(/jitconfig/)]).toEqual(['succeeded', ['released'], 1])
  })
})

it('replaces a registration whose response was lost, in the same box', async () => {
  await begin()
  github.intercept = async (line, proceed) => {
    const response = await proceed()
    return /jitconfig/.test(line) && github.secrets.length === 1 && response.status === 200 ? null : response
  }
  const job = github.queue({ ms: 1000 })
  await pass(60)
  expect([job.result, states(), github.secrets.length, github.runners.size]).toEqual(['succeeded', ['released'], 2, 0])
})

it('releases and starts nothing while GitHub is unreachable', async () => {
  await begin()
  const job = github.queue({ ms: 60_000 })
  await pass(35)
  github.intercept = () => null
  await pass(3000)
  expect([job.result, states(), logged()]).toEqual(['succeeded', ['active'], expect.stringContaining('no response from 127.0.0.1')])
  expect(await world.metrics.registry.metrics()).toMatch(/set_connected\S+ 0\n/)
  github.intercept = (_line, proceed) => proceed()
  await pass(120)
  expect(states()).toEqual(['released'])
})

it('retries the removal of a lost machine while GitHub calls it busy, and gives its place to the next job', async () => {
  await begin({ max: 1 })
  const job = github.queue()
  await pass(35)
  world.lose(world.live()[0])
  await pass(400)
  expect([states(), github.runners.size, count(removals) > 2]).toEqual([['failed'], 1, true])
  // GitHub stops counting the job before it frees the runner.
  job.state = 'completed'
  const next = github.queue({ ms: 1000 })
  await pass(500)
  expect([next.result, github.runners.size]).toEqual(['succeeded', 1])
  job.runner.job = null
  await pass(61)
  expect([github.runners.size, logged()]).toEqual([0, expect.stringContaining('runner lost: its lease is failed')])
})

describe('three failures in a row', () => {
  it('pause the set with the cause, until a runner takes a job', async () => {
    await begin()
    world.fault = 'exits'
    const job = github.queue({ ms: 1000 })
    await pass(100)
    expect(logged()).not.toContain('in a row')
    await pass(50)
    expect(logged()).toContain(
      '3 runners in a row failed or got no job; pausing for 30s, then starting one at a time. Last cause: the runner exited with status 0: its own words',
    )
    expect(states()).toEqual(['released', 'released', 'released'])
    await pass(3600)
    expect(world.leases.size).toBeLessThan(20)
    world.fault = null
    await pass(400)
    expect([job.result, github.runners.size]).toEqual(['succeeded', 0])
    for (let index = 0; index < 3; index++) github.queue()
    await pass(1)
    expect(world.live()).toHaveLength(3)
  })

  it('include runners that get no job', async () => {
    await begin()
    await listening()
    await pass(1000)
    expect(logged()).toMatch(/3 runners in a row .* it got no job within 5m: its own words/)
  })

  it('include boxes that never become ready', async () => {
    await begin()
    world.bootMs = 3_600_000
    github.queue()
    await pass(1810)
    expect([states(), logged()]).toEqual([['released', 'released', 'released'], expect.stringMatching(/in a row .* not ready within 10m/)])
  })
})

describe('the scale set', () => {
  it('and the running jobs survive a shutdown, which frees the session', async () => {
    await begin()
    const job = github.queue()
    await pass(35)
    controller.stop()
    await pass(1)
    await controller.done
    expect([job.state, states(), [...github.sets.values()]]).toMatchObject(['running', ['active'], [{ name: 'leasehold', session: null }]])
  })

  it('is created again after its deletion at GitHub', async () => {
    await begin({ group: 'private builds' })
    const job = await listening()
    github.deleteSet(github.setNamed('leasehold'))
    resume()
    await pass(60)
    github.finish(job)
    await pass(1)
    expect([job.runs, states(), [...github.sets.values()]]).toMatchObject([1, ['released', 'released'], [{ runnerGroupId: 3 }]])
  })
})

const metric = async (name) => Number(new RegExp(`leasehold_runner_${name}\\S+ (\\d+)`).exec(await world.metrics.registry.metrics())?.[1])
const restart = async (changes) => {
  controller.stop()
  await pass(1)
  controller = world.start(changes)
  await pass(2)
}

describe('a changed setting', () => {
  it('moves the scale set to its new group, and gives it its labels', async () => {
    await begin()
    const job = github.queue({ runsOn: ['self-hosted', 'linux'], ms: 1000 })
    await pass(60)
    expect(job.state).toBe('queued')
    await restart({ group: 'private builds', labels: ['self-hosted', 'linux'] })
    await pass(60)
    expect([job.result, [...github.sets.values()]]).toMatchObject(['succeeded', [{ runnerGroupId: 3 }]])
    expect(logged()).not.toContain('instead of')
  })

  it("leaves another controller's set of the same name in its group", async () => {
    await begin()
    world.remembered = null
    await restart({ group: 'private builds' })
    expect([...github.sets.values()]).toMatchObject([{ runnerGroupId: 1 }, { runnerGroupId: 3 }])
  })

  it('warns of labels that GitHub drops', async () => {
    await begin()
    github.customLabels = false
    await restart({ labels: ['linux'] })
    expect(logged()).toContain('has the labels [leasehold] instead of [leasehold, linux]')
  })
})

describe('a job that outlasts jobTimeout', () => {
  it('is stopped before the TTL, named in a warning and counted, unlike one that fails in time', async () => {
    await begin()
    const [long, short] = [github.queue({ name: 'nightly' }), github.queue()]
    await pass(3700)
    github.finish(short, 'failed')
    await pass(650)
    expect([long.state, await metric('job_timeouts_total')]).toEqual(['running', 0])
    await pass(60)
    expect([long.result, states(), await metric('job_timeouts_total')]).toEqual(['failed', ['released', 'released'], 1])
    expect(logged()).toMatch(/"job":"nightly"\} job stopped: it ran longer than jobTimeout, 1h/)
  })

  it('is reported too if the TTL deletes its box', async () => {
    await begin()
    world.fault = 'unstoppable'
    github.queue()
    await pass(5000)
    expect([await metric('job_timeouts_total'), logged()]).toEqual([1, expect.not.stringContaining('its box stays')])
  })
})

it('keeps a slow box while GitHub withdraws its job and assigns it again', async () => {
  await begin()
  world.bootMs = 360_000
  const job = github.queue({ ms: 1000 })
  for (let round = 0; round < 3; round++) {
    await pass(300)
    if (job.state === 'assigned') github.withdraw(job, 90_000)
  }
  expect([job.result, states(), logged()]).toEqual(['succeeded', ['released'], expect.stringContaining('after waiting 5m for a runner')])
})

describe('a job that could not be acquired', () => {
  const refuse = (pattern) => {
    github.intercept = (line, proceed) => (pattern.test(line) ? { status: 404, text: '{"message":"not now"}' } : proceed())
  }

  it.each([
    ['is acquired later', /^$/, () => pass(60)],
    ['is acquired later if GitHub does not list such jobs', /acquirablejobs/, () => pass(60)],
    ['is acquired after a restart', /^$/, restart],
  ])('%s', async (_, stillRefused, wait) => {
    await begin()
    refuse(/acquirejobs/)
    const job = github.queue({ ms: 1000 })
    await pass(5)
    expect([job.state, logged()]).toEqual(['available', expect.stringContaining('404: not now')])
    refuse(stillRefused)
    await wait()
    await pass(40)
    expect(job.result).toBe('succeeded')
    const calls = count(/acquir/)
    await pass(300)
    expect(count(/acquir/)).toBe(calls)
  })
})

describe('a quota', () => {
  const crowd = async (max) => {
    await begin({ max })
    Object.assign(world, { quota: 16, bootMs: 45_000, deleteMs: 30_000 })
    const start = Date.now()
    const jobs = Array.from({ length: 200 }, (_, index) => github.queue({ ms: 180_000 + ((index * 7919) % 240) * 1000 }))
    while (jobs.some(({ result }) => result !== 'succeeded') && Date.now() - start < 3 * 3_600_000) await pass(60)
    controller.stop()
    await pass(1)
    expectSafety()
    return { minutes: (Math.max(...jobs.map(({ finishedAt }) => finishedAt)) - start) / 60_000, refusals: world.refusals }
  }

  it.skipIf(tier === 'quick')('of 16 delays 200 jobs no more than a max of 16', { timeout: 90_000 }, async () => {
    const [fitting, exceeding] = [await crowd(16), await crowd(200)]
    expect(exceeding.minutes).toBeLessThanOrEqual(1.1 * fitting.minutes)
    expect(exceeding.refusals).toBeLessThan(100)
    expect([await metric('capacity_refusals_total'), await metric('failures_total')]).toEqual([exceeding.refusals, 0])
    expect(logged()).toContain('the vCPU quota is used up')
  })

  it('stops limiting the set once it is raised', async () => {
    await begin({ max: 40 })
    world.quota = 0
    for (let index = 0; index < 40; index++) github.queue()
    await pass(900)
    world.quota = Infinity
    await pass(600)
    expect(world.live()).toHaveLength(40)
  })
})

describe('min', () => {
  const idle = () => [...github.runners.values()].filter(({ online, job }) => online && !job)

  it('starts a job on a runner that was ready before it came, and then replaces that runner', async () => {
    await begin({ min: 2 })
    await pass(1800)
    const before = [...world.leases.keys()]
    const job = github.queue({ ms: 100_000 })
    await pass(1)
    expect([job.state, before, count(/jitconfig/)]).toEqual(['running', expect.arrayContaining([job.runner.name]), 2])
    expect([...world.leases.values()].filter(({ createdAt }) => createdAt >= job.queuedAt && createdAt <= job.startedAt)).toEqual([])
    await pass(300)
    expect([idle().length, states().length, await metric('failures_total')]).toEqual([2, 3, 0])
  })

  it('always has idle runners whose TTL covers a whole job, also across a restart', async () => {
    await begin({ min: 2, jobTimeout: '6h' })
    world.bootMs = 240_000
    for (let minute = 0; minute < 180; minute++) {
      await pass(60)
      if (minute === 30) await restart()
      if (minute < 5) continue
      const left = idle().map(({ name }) => world.leases.get(name).createdAt + 7 * 3_600_000 - Date.now())
      expect([left.length >= 2, Math.min(...left) > 6 * 3_600_000], `minute ${minute}`).toEqual([true, true])
    }
    expect([world.leases.size, world.live().length, await metric('failures_total')]).toEqual([8, 2, 0])
  })

  it('stays within max, and then replaces a runner after its removal', async () => {
    await begin({ min: 1, max: 1 })
    await pass(3450)
    expect(states()).toEqual(['active'])
    await pass(100)
    expect([states(), idle().length]).toEqual([['released', 'active'], 1])
  })

  it('replaces an idle runner that takes no waiting job', async () => {
    await begin({ min: 1, max: 1 })
    await pass(600)
    idle()[0].online = false
    const job = github.queue({ ms: 1000 })
    await pass(350)
    expect([job.result, await metric('failures_total')]).toEqual(['succeeded', 1])
  })
})

describe('a set that public repositories can use', () => {
  const beginPublic = async (settings) => {
    world = runnerWorld(settings)
    github = Object.assign(world.github, { isPublic: true })
    controller = world.start()
    await pass(1)
  }

  it('takes no job and leases no box, until that is turned off', async () => {
    await beginPublic({ min: 1 })
    const job = github.queue({ ms: 1000 })
    await pass(900)
    expect([job.runs, states(), count(/acquirejobs/)]).toEqual([0, [], 0])
    expect(logged().match(/takes no jobs.*allowPublic: true/g)).toHaveLength(1)
    github.isPublic = false
    await pass(500)
    expect(job.result).toBe('succeeded')
  })

  it('takes jobs, with a warning, if GitHub does not say', async () => {
    world = runnerWorld()
    github = Object.assign(world.github, { isPublic: undefined })
    controller = world.start()
    const job = github.queue({ ms: 1000 })
    await pass(100)
    expect([job.result, logged()]).toEqual(['succeeded', expect.stringContaining('could not check')])
  })

  it('takes jobs with allowPublic', async () => {
    await beginPublic({ allowPublic: true })
    const job = github.queue({ ms: 1000 })
    await pass(100)
    expect(job.result).toBe('succeeded')
  })

  it('finishes a running job, and releases its box and the idle ones', async () => {
    await begin({ min: 1 })
    const running = github.queue({ ms: 900_000 })
    await pass(100)
    github.isPublic = true
    await pass(400)
    const later = github.queue({ ms: 1000 })
    await pass(900)
    expect([running.result, later.runs, states()]).toEqual(['succeeded', 0, ['released', 'released']])
  })
})
