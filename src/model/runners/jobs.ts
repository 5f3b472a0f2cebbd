/** What GitHub reports about the jobs of a scale set. */
import { keepLabel } from '../labels/keep.ts'

export interface Statistics {
  totalAvailableJobs?: number
  /** Includes the running jobs. */
  totalAssignedJobs: number
  totalRunningJobs?: number
}

export interface JobMessage {
  /** `JobAvailable`, `JobAssigned`, `JobStarted` or `JobCompleted`. Others are ignored. */
  messageType: string
  runnerRequestId: number
  jobId?: string
  ownerName?: string
  repositoryName?: string
  jobWorkflowRef?: string
  jobDisplayName?: string
  runnerName?: string
  result?: string
  scaleSetAssignTime?: string
  runnerAssignTime?: string
  finishTime?: string
}

export const jobKey = (job: JobMessage): string => job.jobId || String(job.runnerRequestId)

export const waitingJobs = ({ totalAvailableJobs = 0, totalAssignedJobs, totalRunningJobs = 0 }: Statistics): number =>
  totalAvailableJobs + Math.max(0, totalAssignedJobs - totalRunningJobs)

/** From assignment to the set until a runner took the job. Null if GitHub left a time out, which it writes as the year 1. */
export const pickupSeconds = ({ scaleSetAssignTime = '', runnerAssignTime = '' }: JobMessage): number | null => {
  const [from, to] = [Date.parse(scaleSetAssignTime), Date.parse(runnerAssignTime)]
  return from > 0 && to >= from ? (to - from) / 1000 : null
}

/** When a completed job ended; `now` if GitHub left the time out. */
export const finishedAt = ({ finishTime = '' }: JobMessage, now: number): number =>
  Date.parse(finishTime) > 0 ? Date.parse(finishTime) : now

/** A name such as "Skip cleanup" would read as a keep label and protect the box. A value of seven words or more never does. */
const inert = (name: string): string => {
  const text = name.replaceAll(/\p{C}/gu, ' ').trim().slice(0, 256).toWellFormed() || 'unknown'
  return keepLabel({ name: text }) === null ? text : `${text} (a name in a GitHub Actions workflow)`
}

/** The workflow's label leaves out its git ref, so that usage adds up across branches. */
export const jobLabels = (job: JobMessage): Record<string, string> => ({
  repository: inert([job.ownerName, job.repositoryName].filter(Boolean).join('/')),
  workflow: inert((job.jobWorkflowRef ?? '').replace(/@.*/s, '')),
  job: inert(job.jobDisplayName ?? ''),
})
