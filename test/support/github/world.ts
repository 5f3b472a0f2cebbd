/** The real controller and GitHub client on the fake GitHub, with machines in memory. It needs a virtual clock. */
import { createGitHub } from '../../../src/runners/github/index.ts'
import { listen } from '../../../src/runners/listen.ts'
import { NoCapacity } from '../../../src/runners/errors.ts'
import { pause } from '../../../src/runners/pause.ts'
import { ttlSecondsOf } from '../../../src/model/runners/placement.ts'
import { bootSeconds } from '../../../src/model/runners/scale.ts'
import { parseRunners } from '../../../src/model/settings/runners.ts'
import { createRunnerMetrics } from '../../../src/telemetry/runner-metrics.ts'
import { dummyToken, fakeGitHub } from './fake.ts'

const forever = new Promise(() => {})

export const runnerWorld = (settings = {}) => {
  const github = fakeGitHub()
  const setOf = (more) =>
    parseRunners(
      JSON.stringify({ leasehold: { github: `${github.origin}/acme`, tokenEnv: 'TOKEN', jobTimeout: '1h', ...settings, ...more } }),
    )[0]
  const ttlMs = ttlSecondsOf(setOf()) * 1000
  const metrics = createRunnerMetrics()
  const world = {
    github,
    metrics,
    /** By id: `{ state, createdAt, startedAt, labels, process, runner }`. */
    leases: new Map(),
    /** Leases that were released while GitHub still had their runner. */
    wronglyReleased: [],
    log: [],
    bootMs: 30_000,
    latencyMs: 50,
    /** The most boxes that the cloud allows. A released box counts until its deletion, and a refusal takes a while too. */
    quota: Infinity,
    deleteMs: 0,
    refusalMs: 3000,
    refusals: 0,
    /** The id of the scale set, as the data folder keeps it. */
    remembered: null,
    /** `exits`: the runner ends at once, without signing in. `unreadable`: checks of boxes fail. `unstoppable`: it ignores signals. */
    fault: null,
    live: () => [...world.leases.values()].filter((lease) => stateOf(lease) === 'active'),
    /** Ends the lease without the controller. GitHub does not notice. */
    lose: (lease) => void (lease.state = 'failed'),
  }
  const stateOf = (lease) => {
    const ms = lease.startedAt === undefined ? bootSeconds * 2000 : ttlMs
    return lease.state === 'active' && Date.now() >= lease.createdAt + ms ? 'expired' : lease.state
  }
  github.onStart = (job) => void (job.ms !== undefined && setTimeout(() => github.finish(job), job.ms))

  const machines = {
    list: async () =>
      [...world.leases.values()]
        .filter((lease) => !lease.forgotten)
        .map((lease) => ({
          id: lease.id,
          stage: stateOf(lease) !== 'active' ? 'ended' : lease.startedAt === undefined ? 'unstarted' : 'started',
          since: lease.startedAt ?? lease.createdAt,
          endsAt: lease.createdAt + ttlMs,
          job: 'job' in lease.labels ? lease.labels : null,
        })),
    async prepare(id, how, signal) {
      const used = [...world.leases.values()].filter((lease) => stateOf(lease) === 'active' || lease.deletedAt > Date.now()).length
      if (how === 'create') world.leases.set(id, { id, state: used < world.quota ? 'active' : 'failed', createdAt: Date.now(), labels: {} })
      const lease = world.leases.get(id)
      if (how === 'create' && lease.state === 'failed') {
        world.refusals++
        await pause(world.refusalMs, signal)
        throw new NoCapacity('the vCPU quota is used up')
      }
      await pause(Math.max(0, lease.createdAt + world.bootMs - Date.now()), signal)
      return async (secret, stopAt) => {
        signal.throwIfAborted()
        Object.assign(lease, { startedAt: Date.now(), runner: world.fault === 'exits' ? null : github.connect(secret) })
        const stop = () => lease.runner?.job && stateOf(lease) === 'active' && github.finish(lease.runner.job, 'failed')
        if (world.fault !== 'unstoppable') setTimeout(stop, stopAt - Date.now())
      }
    },
    async check(id) {
      const lease = world.leases.get(id)
      if (world.fault === 'unreadable') throw new Error('no route to the box')
      if (stateOf(lease) !== 'active') return { process: 'gone', end: `its lease is ${stateOf(lease)}` }
      return github.runners.has(lease.runner?.id)
        ? { process: 'running', end: '' }
        : { process: 'ended', end: 'the runner exited with status 0' }
    },
    report: async (id) => (stateOf(world.leases.get(id)) === 'active' ? 'its own words' : Promise.reject(new Error('no such box'))),
    label: async (id, labels) => void Object.assign(world.leases.get(id).labels, labels),
    async release(id) {
      const lease = world.leases.get(id)
      if ([...github.runners.values()].some(({ name }) => name === id)) world.wronglyReleased.push(id)
      if (stateOf(lease) === 'active') Object.assign(lease, { state: 'released', deletedAt: Date.now() + world.deleteMs })
      Object.assign(lease, { state: stateOf(lease), forgotten: true })
    },
    deleted: (id, signal) => pause(world.leases.get(id).deletedAt - Date.now() || 0, signal),
  }

  /** After `kill`, the controller's calls have no effect and never return. */
  const start = (changes) => {
    const set = setOf(changes)
    const memory = { read: () => world.remembered, write: (id) => void (world.remembered = id) }
    const [stopping, killed] = [new AbortController(), new AbortController()]
    const mortal =
      (call) =>
      async (...given) => {
        if (killed.signal.aborted) return forever
        const result = await call(...given)
        if (killed.signal.aborted) return forever
        return typeof result === 'function' ? mortal(result) : result
      }
    const transport = async (request) => {
      await new Promise((resolve) => setTimeout(resolve, world.latencyMs))
      return github.transport({ ...request, signal: AbortSignal.any([request.signal, killed.signal]) })
    }
    const write = (...words) => void world.log.push(words.map((word) => (typeof word === 'string' ? word : JSON.stringify(word))).join(' '))
    const done = listen(
      {
        set,
        github: createGitHub(set, { TOKEN: dummyToken }, mortal(transport), memory, stopping.signal),
        machines: Object.fromEntries(Object.entries(machines).map(([name, call]) => [name, mortal(call)])),
        log: { debug: write, info: write, warn: write },
        meter: metrics.meter(set.project, set.name),
      },
      stopping.signal,
    )
    return { done, stop: () => stopping.abort(), kill: () => killed.abort() }
  }
  return Object.assign(world, { start })
}
