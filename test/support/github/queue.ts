/** The state of the fake GitHub: scale sets, runners and jobs. Its messages have the fields that the actions/scaleset client reads. */
import { randomBytes } from 'node:crypto'

/** Go and .NET write a missing time like this. */
const never = '0001-01-01T00:00:00Z'
const time = (ms) => (ms === undefined ? never : new Date(ms).toISOString())

export const createQueue = () => {
  let ids = 0
  const state = {
    sets: new Map(),
    /** By id. `online` once its secret has been used. */
    runners: new Map(),
    jobs: [],
    /** Every secret that was issued. */
    secrets: [],
    /** Added to the count of assigned jobs, which GitHub sometimes gets wrong. */
    miscount: 0,
    /** No job is given to a runner. */
    stalled: false,
    /** Called when a job is given to a runner. */
    onStart: (_job, _runner) => {},
    /** Called before a running job is cancelled. True: its runner is told, and reports the end. */
    onCancel: (_job) => false,
    secretFor: (_runner) => randomBytes(600).toString('base64'),
  }
  const setNamed = (name) => [...state.sets.values()].find((set) => set.name === name)
  const jobsOf = (set, ...states) => state.jobs.filter((job) => job.set === set && states.includes(job.state))
  const matches = (set, job) => [job.runsOn].flat().every((label) => set.labels.some(({ name }) => name === label))
  const runnersOf = (set) => [...state.runners.values()].filter((runner) => runner.runnerScaleSetId === set.id)

  const tell = (job, messageType, more = {}) => {
    const { set } = job
    set?.pending.push({
      messageType,
      runnerRequestId: job.id,
      repositoryName: job.repository.split('/')[1],
      ownerName: job.repository.split('/')[0],
      jobId: `job-${job.id}`,
      jobWorkflowRef: `${job.repository}/.github/workflows/${job.workflow}@refs/heads/main`,
      jobDisplayName: job.name,
      workflowRunId: 9000 + job.id,
      eventName: 'push',
      requestLabels: [job.runsOn].flat(),
      queueTime: time(job.queuedAt),
      scaleSetAssignTime: time(job.assignedAt),
      runnerAssignTime: time(job.startedAt),
      finishTime: time(job.finishedAt),
      ...more,
    })
    set?.wake()
  }
  const onRunner = ({ runner }) => ({ runnerId: runner?.id ?? 0, runnerName: runner?.name ?? '' })

  /** Offers queued jobs, assigns acquired ones up to the set's capacity, and gives those to idle runners. */
  const dispatch = () => {
    for (const set of state.sets.values()) {
      for (const job of state.jobs.filter((one) => one.state === 'queued' && matches(set, one)))
        tell(Object.assign(job, { state: 'available', set }), 'JobAvailable', { acquireJobUrl: '' })
      const room = Math.max(0, set.capacity - jobsOf(set, 'assigned', 'running').length)
      for (const job of jobsOf(set, 'acquired').slice(0, room))
        tell(Object.assign(job, { state: 'assigned', assignedAt: Date.now() }), 'JobAssigned')
      const idle = state.stalled ? [] : runnersOf(set).filter((runner) => runner.online && !runner.job)
      for (const job of jobsOf(set, 'assigned').slice(0, idle.length)) {
        const runner = Object.assign(idle.pop(), { job })
        Object.assign(job, { state: 'running', runner, startedAt: Date.now(), runs: job.runs + 1 })
        tell(job, 'JobStarted', onRunner(job))
        state.onStart(job, runner)
      }
    }
  }
  const finish = (job, result = 'succeeded') => {
    if (job.state === 'completed') return
    Object.assign(job, { state: 'completed', result, finishedAt: Date.now() })
    // An ephemeral runner is removed with the end of its job.
    if (job.runner) state.runners.delete(job.runner.id)
    tell(job, 'JobCompleted', { result, ...onRunner(job) })
    dispatch()
  }

  return Object.assign(state, {
    dispatch,
    finish,
    setNamed,
    cancel: (job) => (job.state === 'running' && state.onCancel(job)) || finish(job, 'canceled'),
    /** GitHub cancels the assignment of a job that no runner takes in time, and queues the job again. */
    withdraw(job, forMs) {
      tell(Object.assign(job, { state: 'withdrawn' }), 'JobCompleted', { result: 'canceled', ...onRunner(job) })
      setTimeout(() => {
        job.state = 'queued'
        dispatch()
      }, forMs)
    },
    available: (set) => jobsOf(set, 'available'),
    queue({ runsOn = 'leasehold', repository = 'acme/web', workflow = 'ci.yml', name = 'test', ...more } = {}) {
      const job = { id: ++ids, state: 'queued', runs: 0, queuedAt: Date.now(), runsOn, repository, workflow, name, ...more }
      state.jobs.push(job)
      dispatch()
      return job
    },
    acquire(set, requestIds) {
      const jobs = jobsOf(set, 'available').filter((job) => requestIds.includes(job.id))
      for (const job of jobs) job.state = 'acquired'
      dispatch()
      return jobs.map((job) => job.id)
    },
    addSet(fields) {
      const set = { ...fields, id: ++ids, capacity: 0, pending: [], message: null, messages: 0, session: null, wake: () => {} }
      state.sets.set(set.id, set)
      dispatch()
      return set
    },
    /** Its idle runners go with it, and its waiting jobs are offered to the next set of that name. */
    deleteSet(set) {
      for (const runner of runnersOf(set)) if (!runner.job) state.runners.delete(runner.id)
      for (const job of jobsOf(set, 'available', 'acquired', 'assigned')) job.state = 'queued'
      state.sets.delete(set.id)
      set.wake()
    },
    addRunner(set, name) {
      const runner = { id: ++ids, name, runnerScaleSetId: set.id, online: false, job: null }
      runner.secret = state.secretFor(runner)
      state.runners.set(runner.id, runner)
      state.secrets.push(runner.secret)
      return runner
    },
    /** A runner signs in. Null if the secret is unknown or was used before. */
    connect(secret) {
      const runner = [...state.runners.values()].find((one) => one.secret === secret && !one.online)
      if (!runner) return null
      runner.online = true
      dispatch()
      return runner
    },
    statistics(set) {
      const busy = runnersOf(set).filter((runner) => runner.job).length
      return {
        totalAvailableJobs: jobsOf(set, 'available').length,
        totalAcquiredJobs: jobsOf(set, 'acquired').length,
        totalAssignedJobs: Math.max(0, jobsOf(set, 'assigned', 'running').length + state.miscount),
        totalRunningJobs: jobsOf(set, 'running').length,
        totalRegisteredRunners: runnersOf(set).length,
        totalBusyRunners: busy,
        totalIdleRunners: runnersOf(set).filter((runner) => runner.online).length - busy,
      }
    },
  })
}
