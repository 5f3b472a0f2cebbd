/** Whether the coordinator can give a runner set the machines that it asks for. */
import { formatDuration } from '../../lib/duration.ts'
import type { RunnerSet } from '../settings/runners.ts'
import type { BackendView, FleetView, ProjectView } from '../wire/index.ts'
import { overheadSeconds, standbySeconds } from './scale.ts'

export const ttlSecondsOf = (set: RunnerSet): number => set.jobTimeoutSeconds + overheadSeconds + (set.min > 0 ? standbySeconds : 0)

const text = (seconds: number): string => formatDuration(seconds * 1000)

/** Less than this must be asked for. */
const leastDefaultSeconds = 3600

/** The default `jobTimeout` shrinks to what the longest allowed TTL leaves. */
const fitJobTimeout = (set: RunnerSet, longestTtlSeconds: number): RunnerSet => {
  const excess = ttlSecondsOf(set) - longestTtlSeconds
  if (set.hasJobTimeout || excess <= 0) return set
  return { ...set, jobTimeoutSeconds: Math.max(leastDefaultSeconds, set.jobTimeoutSeconds - excess) }
}

export interface PlacedSet {
  /** With the `jobTimeout` that applies. */
  set: RunnerSet
  backend: BackendView
}

/** @param offer what the token can see of the set's project. @returns where its leases go, or the problem with a next step */
export const placeRunners = (
  set: RunnerSet,
  offer: { project: ProjectView | undefined; backends: readonly BackendView[]; fleets: readonly FleetView[] },
): PlacedSet | { problem: string } => {
  const { project } = offer
  if (!project || project.deletedAt !== null)
    return { problem: `project "${set.project}" does not exist, or this token cannot see it. Name the set PROJECT/${set.name}` }
  const fleet = offer.fleets.find(({ name, deletedAt }) => name === set.fleet && deletedAt === null)
  if (set.fleet !== undefined && !fleet)
    return { problem: `project "${set.project}" has no fleet "${set.fleet}". See "leasehold fleet list"` }
  const wanted = fleet?.backend ?? set.backend
  const backend = offer.backends.find((one) => one.deletedAt === null && (wanted === undefined ? one.isDefault : one.name === wanted))
  if (!backend) {
    const missing = wanted === undefined ? 'default backend' : `backend "${wanted}"`
    return { problem: `project "${set.project}" has no ${missing}. Set backend to one from "leasehold backend list"` }
  }
  if (backend.provider === 'process' && !set.allowProcess)
    return {
      problem: `backend "${backend.name}" uses the process provider, so jobs could read this machine's files and credentials. Choose another backend, or set allowProcess: true`,
    }
  if (backend.provider === 'process' && set.prepare)
    return {
      problem: `backend "${backend.name}" uses the process provider, so prepare would install packages on this machine. Remove prepare`,
    }
  const limits = [
    [project.maxTtlSeconds, `the maxTtl of project "${set.project}"`],
    [fleet?.ttlSeconds ?? null, `the TTL of fleet "${set.fleet}"`],
  ] as const
  const fitted = fitJobTimeout(set, Math.min(...limits.map(([limit]) => limit ?? Infinity)))
  for (const [limit, what] of limits)
    if (limit !== null && ttlSecondsOf(fitted) > limit)
      return {
        problem: `jobTimeout ${text(fitted.jobTimeoutSeconds)} and ${text(ttlSecondsOf(set) - set.jobTimeoutSeconds)} for the ${set.min > 0 ? 'start and the wait for a job' : 'start'} exceed ${what}, ${text(limit)}. Shorten jobTimeout or raise that limit`,
      }
  return { set: fitted, backend }
}
