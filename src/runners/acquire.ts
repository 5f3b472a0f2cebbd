/** Acquires the jobs that GitHub offers. GitHub announces a job once, so a job that was missed or refused is looked up and retried. */
import type { JobMessage, Statistics } from '../model/runners/jobs.ts'
import { isRefusal } from './github/http.ts'
import type { Session } from './github/session.ts'

const retryMs = 20_000

/** @returns a function to call at the start of the session and after each read of its queue, with the message if there is one */
export const createAcquirer = (session: Session, takesJobs: () => boolean, warn: (text: string) => void) => {
  let refused: number[] = []
  /** GitHub's last count had available jobs that this session has not acquired. */
  let hasMore = false
  let retryAt = 0

  /** A refusal must not fail the message, whose repetition would block the queue. */
  const unlessRefused = async <T>(request: Promise<T>): Promise<T | null> =>
    request.catch((error: unknown) => {
      if (!isRefusal(error)) throw error
      warn(`${error.message}; retrying`)
      return null
    })
  const acquire = async (ids: number[]): Promise<void> => {
    if (ids.length > 0 && (await unlessRefused(session.acquire(ids))) === null) refused = [...new Set([...refused, ...ids])]
  }

  return async (message: { statistics: Statistics; jobs: JobMessage[] } | null): Promise<void> => {
    if (!takesJobs()) {
      // The jobs that are offered meanwhile are looked up later.
      hasMore = true
      return
    }
    if (message !== null) {
      const offered = message.jobs.filter(({ messageType }) => messageType === 'JobAvailable').map((job) => job.runnerRequestId)
      refused = refused.filter((id) => !message.jobs.some((job) => job.runnerRequestId === id))
      hasMore = (message.statistics.totalAvailableJobs ?? 0) > offered.length
      await acquire(offered)
    }
    if ((!hasMore && refused.length === 0) || Date.now() < retryAt) return
    retryAt = Date.now() + retryMs
    const listed = await unlessRefused(session.acquirable())
    const ids = listed ?? refused
    refused = []
    hasMore = listed === null && hasMore
    await acquire(ids).catch((error: unknown) => {
      refused = ids
      throw error
    })
  }
}
