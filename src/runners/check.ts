/** The checks of `runners --check`, which also run at the start. Only the boot check creates anything: one lease. */
import { isTransient } from '../client/errors.ts'
import { patiently, type Client } from '../client/index.ts'
import { withDeadline } from '../lib/deadline.ts'
import { formatDuration } from '../lib/duration.ts'
import { hex } from '../lib/ids.ts'
import { errorText } from '../lib/redact.ts'
import { placeRunners, ttlSecondsOf, type PlacedSet } from '../model/runners/placement.ts'
import { bootSeconds } from '../model/runners/scale.ts'
import type { RunnerSet } from '../model/settings/runners.ts'
import type { BackendView, FleetView, ProjectView, SessionView } from '../model/wire/index.ts'
import { invalidSettings } from './errors.ts'
import { GitHubError } from './github/http.ts'
import type { GitHub } from './github/index.ts'
import type { Machines } from './machines.ts'

export interface RunnerCheck {
  project: string
  set: string
  name: 'coordinator' | 'github' | 'jobTimeout' | 'public' | 'download' | 'boot' | 'version' | 'tools' | 'cleanup'
  level: 'ok' | 'warning' | 'error'
  message: string
}
type Result = Omit<RunnerCheck, 'project' | 'set'>

/** Waiting may fix it, so the controller retries instead of exiting. */
export const isPassing = (error: unknown): boolean => isTransient(error) || (error instanceof GitHubError && error.transient)

export const checkCoordinator = async (client: Client, set: RunnerSet): Promise<PlacedSet> => {
  const { session: who } = await client.get<{ session: SessionView }>('/v1/session')
  if (who.role === 'reader')
    throw invalidSettings(`the token "${who.name}" has the role reader and cannot create leases. Use one with the role user`)
  const { projects } = await client.get<{ projects: ProjectView[] }>('/v1/projects', patiently)
  const project = projects.find(({ name }) => name === set.project)
  const options = { ...patiently, query: { project: set.project } }
  const { backends } = project ? await client.get<{ backends: BackendView[] }>('/v1/backends', options) : { backends: [] }
  const { fleets } = project ? await client.get<{ fleets: FleetView[] }>('/v1/fleets', options) : { fleets: [] }
  const place = placeRunners(set, { project, backends, fleets })
  if ('problem' in place) throw invalidSettings(place.problem)
  return place
}

const attempt = (name: Result['name'], work: () => Promise<string>): Promise<Result> =>
  work().then(
    (message) => ({ name, level: 'ok', message }),
    (error: unknown) => ({ name, level: 'error', message: errorText(error) }),
  )

export const checkTimeout = (declared: RunnerSet, { set }: PlacedSet): Result => {
  const time = formatDuration(set.jobTimeoutSeconds * 1000)
  if (set.jobTimeoutSeconds === declared.jobTimeoutSeconds)
    return { name: 'jobTimeout', level: 'ok', message: `every job gets at least ${time}` }
  const message = `jobs are stopped after about ${time}, to fit the project's maxTtl and the fleet's TTL. Raise those, or set jobTimeout: ${time}`
  return { name: 'jobTimeout', level: 'warning', message }
}

/** @returns an error if the set must take no jobs, a warning if GitHub did not say, and otherwise nothing */
export const checkPublic = async (github: GitHub, set: RunnerSet): Promise<Result[]> => {
  const [cause, remedy] = set.github.path.startsWith('repos/')
    ? [`${set.github.url} is public`, 'Make it private']
    : [`runner group "${set.group}" admits public repositories`, "Turn that off in the group's settings"]
  try {
    if (set.allowPublic || !(await github.admitsPublic())) return []
    const message = `${cause}, so the set takes no jobs: a pull request from any fork could run code on your machines. ${remedy}, or set allowPublic: true`
    return [{ name: 'public', level: 'error', message }]
  } catch (error) {
    return [
      { name: 'public', level: 'warning', message: `could not check whether public repositories can use the set: ${errorText(error)}` },
    ]
  }
}

const downloadProblems = async (github: GitHub, set: RunnerSet): Promise<Result[]> => {
  if ((await github.downloads()).some((one) => one.os === 'linux' && one.sha256_checksum)) return []
  const level = set.fleet === undefined && set.machine.image === undefined ? 'error' : 'warning'
  return [{ name: 'download', level, message: 'GitHub lists no Linux runner with a checksum. Set image to one that has the runner' }]
}

export const checkSet = async (client: Client, github: GitHub, set: RunnerSet): Promise<Result[]> => {
  const problems: Result[] = []
  const timeout: Result[] = []
  const results = await Promise.all([
    attempt('coordinator', async () => {
      const placed = await checkCoordinator(client, set)
      timeout.push(checkTimeout(set, placed))
      const { name, provider } = placed.backend
      const place = `${set.fleet === undefined ? '' : `fleet ${set.fleet}, `}backend ${name} (${provider})`
      const idle = set.min === 0 ? '' : `; min keeps ${set.min} idle and billed`
      return `up to ${set.max} leases on ${place}, with a TTL of ${formatDuration(ttlSecondsOf(placed.set) * 1000)}${idle}`
    }),
    attempt('github', async () => {
      const { groupId, found } = await github.findSet()
      problems.push(...(await downloadProblems(github, set)), ...(await checkPublic(github, set)))
      const move = found?.runnerGroupId === groupId ? '' : `, and will be moved to group "${set.group}"`
      return `may manage the runners of ${set.github.url}; the scale set ${found ? `exists (id ${found.id})${move}` : 'will be created at the start'}`
    }),
  ])
  return [...results, ...problems, ...timeout]
}

const deletionMs = 300_000

/** Leases one box, starts the runner's program in it without registering it, and deletes the box. */
export const checkBoot = async (machines: Machines, set: RunnerSet, stop: AbortSignal): Promise<Result[]> => {
  const id = `lh_${hex(6)}`
  const tools: Result[] = []
  const boot = await attempt('boot', async () => {
    const began = Date.now()
    const late = AbortSignal.timeout(bootSeconds * 1000)
    // An aborted create is awaited, so that the release below cannot overtake it.
    const found = await machines.trial(id, AbortSignal.any([stop, late])).catch((error: unknown) => {
      throw late.aborted ? new Error(`the box was not ready within ${formatDuration(bootSeconds * 1000)}`) : error
    })
    if (found.outdated) tools.push({ name: 'version', level: 'warning', message: `${found.outdated}. Update the image` })
    const remedy = found.mayPrepare ? 'Set prepare: true, or use an image that has them' : 'Workflows that need them will fail'
    tools.push(
      found.missing.length === 0
        ? { name: 'tools', level: 'ok', message: 'git, unzip, Docker, Compose and Buildx are available' }
        : { name: 'tools', level: 'warning', message: `the box lacks ${found.missing.join(', ')}. ${remedy}` },
    )
    if (found.unreachable !== null)
      throw new Error(`the box cannot reach ${set.github.url}: ${found.unreachable}. Check its network, or set a proxy in env`)
    return `runner ${found.version} started after ${formatDuration(Math.ceil((Date.now() - began) / 1000) * 1000)}`
  })
  const cleanup = await attempt('cleanup', async () => {
    try {
      if (!(await machines.release(id))) return 'no lease was created'
      await withDeadline('the deletion', deletionMs, stop, (signal) => machines.deleted(id, signal))
      return `deletion of ${id} verified`
    } catch (error) {
      throw new Error(`deletion of ${id} not verified: ${errorText(error)}. See "leasehold status ${id}"`)
    }
  })
  return [boot, ...tools, cleanup]
}
