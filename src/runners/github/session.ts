/** A scale set's message session. GitHub allows one at a time, so only its holder manages the set's runners. */
import type { JobMessage, Statistics } from '../../model/runners/jobs.ts'
import { GitHubError, incomplete, type Call, type Send } from './http.ts'

/** A request to the Actions service, with its token unless `more` has another. */
export type ServiceCall = <T>(what: string, method: Call['method'], path: string, more?: Partial<Call>) => Promise<T | null>

export interface Message {
  id: number
  statistics: Statistics
  jobs: JobMessage[]
}

export interface Session {
  setId: number
  /** As of the session's start. */
  statistics: Statistics
  /** Null if nothing happened within GitHub's wait of about 50 s. A message is repeated until it is acknowledged. */
  next(capacity: number, signal: AbortSignal): Promise<Message | null>
  acknowledge(message: Message): Promise<void>
  acquire(requestIds: number[]): Promise<void>
  /** The request ids of the jobs that are offered and not acquired. */
  acquirable(): Promise<number[]>
  close(): Promise<void>
}

interface Opened {
  sessionId: string
  messageQueueUrl: string
  messageQueueAccessToken: string
  statistics?: Statistics
}

const statisticsOf = (what: string, { statistics }: { statistics?: Statistics }): Statistics =>
  statistics && Number.isInteger(statistics.totalAssignedJobs) ? statistics : incomplete(what)

export const openSession = async (given: {
  call: ServiceCall
  send: Send
  setId: number
  /** Of the set. */
  path: string
  owner: string
}): Promise<Session> => {
  const { call, send, setId, path, owner } = given
  const open = async (what: string, method: Call['method'], at: string, body?: unknown): Promise<Opened> => {
    const answer = await call<Opened>(what, method, at, { body })
    return answer?.sessionId && answer.messageQueueUrl && answer.messageQueueAccessToken ? answer : incomplete(what)
  }
  let opened = await open('open a session', 'POST', `${path}/sessions`, { ownerName: owner })
  let lastId = 0
  const own = (): string => `${path}/sessions/${opened.sessionId}`
  const withQueue = <T>(request: (queue: URL, authorization: string) => Promise<T>): Promise<T> => {
    const attempt = (): Promise<T> => request(new URL(opened.messageQueueUrl), `Bearer ${opened.messageQueueAccessToken}`)
    return attempt().catch(async (error: unknown) => {
      if (!(error instanceof GitHubError && error.status === 401)) throw error
      opened = await open('renew the session', 'PATCH', own())
      return attempt()
    })
  }

  return {
    setId,
    statistics: statisticsOf('open a session', opened),
    async next(capacity, signal) {
      const what = 'read the job queue'
      const headers = { accept: 'application/json; api-version=6.0-preview', 'x-scalesetmaxcapacity': String(capacity) }
      const answer = await withQueue((url, authorization) => {
        if (lastId > 0) url.searchParams.set('lastMessageId', String(lastId))
        const request = { what, method: 'GET', url, authorization, headers, signal, deadlineMs: 120_000, expects: 202 } as const
        return send<{ messageId: number; messageType: string; body?: string; statistics?: Statistics }>(request)
      })
      if (answer === null) return null
      if (answer.messageType !== 'RunnerScaleSetJobMessages')
        throw new GitHubError(`failed to ${what}: unknown message type "${answer.messageType}". Upgrade Leasehold`, 200)
      return { id: answer.messageId, statistics: statisticsOf(what, answer), jobs: JSON.parse(answer.body || '[]') as JobMessage[] }
    },
    async acknowledge({ id }) {
      lastId = id
      await withQueue((url, authorization) => {
        url.pathname += `/${id}`
        return send({ what: 'acknowledge a message', method: 'DELETE', url, authorization, expects: 204 })
      })
    },
    async acquire(body) {
      await withQueue((_, authorization) => call('acquire jobs', 'POST', `${path}/acquirejobs`, { body, authorization }))
    },
    async acquirable() {
      const what = 'list the acquirable jobs'
      const answer = await call<{ count?: number; value?: JobMessage[] }>(what, 'GET', `${path}/acquirablejobs`, {
        expects: 204,
        mayHaveBody: true,
      })
      if (answer === null || answer.count === 0) return []
      return (answer.value ?? incomplete(what)).map((job) => job.runnerRequestId)
    },
    close: async () => void (await call('close the session', 'DELETE', own(), { deadlineMs: 5000, expects: 204 })),
  }
}
