/** One-shot global jobs. Each is created for one request, read and deleted, so that nothing privileged stays on the nodes. */
import { hex } from '../../lib/ids.ts'
import { nameIn, type LiveObject } from '../model/diff/observed.ts'
import type { LoopContext } from '../loop/context.ts'
import type { RecordsContext } from '../records/write.ts'
import { isManagedJob, jobName, jobSpec, replyIn } from './job-spec.ts'
import type { JobOrder, NodeReply, NodeRequest } from './on-node.ts'

/**
 * How long a job may delete. This is less than the remaining time of a valid lease, so the job ends before another controller can start.
 */
const validMs = 60_000
/** How long to wait for a node, which may have to pull the image first. */
const answerMs = 120_000
const pollMs = 500
const failedStates = new Set(['failed', 'rejected', 'shutdown', 'orphaned', 'remove'])

export interface Job {
  image: string
  request: NodeRequest
  /** The ids of the nodes to run on, and of all others. */
  nodes: readonly string[]
  except: readonly string[]
}

export interface Jobs {
  /** @returns a reply for each of its nodes, by id */
  run(context: RecordsContext, job: Job): Promise<Map<string, NodeReply>>
  /** Deletes this controller's jobs that a dead process left behind. A failed delete is retried at the next call. */
  clear(context: RecordsContext, services: readonly LiveObject[]): Promise<void>
}

export const createJobs = ({ time, log }: Pick<LoopContext, 'time' | 'log'>): Jobs => {
  const running = new Set<string>()

  const collect = async (
    context: RecordsContext,
    service: string,
    nonce: string,
    { nodes, image }: Job,
  ): Promise<Map<string, NodeReply>> => {
    const { swarm, signal } = context
    const replies = new Map(nodes.map((id): [string, NodeReply] => [id, { error: 'no task of the job appeared on the node' }]))
    const open = new Set(nodes)
    for (const end = time.monotonic() + answerMs; open.size > 0 && time.monotonic() < end && context.ownsLease();) {
      await time.pause(pollMs, signal)
      signal.throwIfAborted()
      const tasks = await swarm.tasks({ service }, { signal })
      for (const task of tasks.kind === 'complete' ? tasks.objects : []) {
        if (!open.has(task.nodeId)) continue
        const said = task.state === 'complete' ? await swarm.taskLog(task.id, { signal }) : null
        const reply = said?.kind === 'present' ? replyIn(said.object, nonce) : null
        const detail = said?.kind === 'unknown' ? said.error : task.message
        replies.set(task.nodeId, reply ?? { error: `the job with image ${image} returned no result (${task.state}: ${detail})` })
        if (reply !== null || failedStates.has(task.state)) open.delete(task.nodeId)
      }
    }
    return replies
  }

  return {
    async run(context, job) {
      const { swarm, signal, clusterId, signer } = context
      const failed = (error: string) => new Map(job.nodes.map((id) => [id, { error }]))
      const nonce = hex(12)
      const order: JobOrder = { type: 'volume-job', clusterId, nonce, notAfter: (await context.now()) + validMs, request: job.request }
      if (!context.ownsLease()) return failed('the controller lost its lease, or the release is declared again')
      running.add(jobName(nonce))
      const made = await swarm.services.create(jobSpec(order, signer, job.image, job.except), { signal })
      try {
        if (made.kind === 'created') return await collect(context, made.id, nonce, job)
        return failed(`the job could not be created: ${made.kind === 'uncertain' ? made.error : made.why}`)
      } finally {
        running.delete(jobName(nonce))
        // Also after a cancellation or a lost lease, because deleting the job is what stops it.
        if (made.kind === 'created') await swarm.services.remove(made.id, { signal: AbortSignal.timeout(10_000) })
      }
    },
    async clear(context, services) {
      const { swarm, signal } = context
      const trustedKeys = context.trustedKeys.filter((key) => key.controllerId === context.controllerId)
      for (const { ID: id, Spec: spec } of services) {
        const name = nameIn(spec)
        if (running.has(name) || !isManagedJob(spec, { ...context, trustedKeys }) || !context.ownsLease()) continue
        const { kind } = await swarm.services.remove(id, { signal })
        if (kind !== 'gone') log.warn({ service: name, outcome: kind }, 'removing a leftover volume job')
      }
    },
  }
}
