/** Routes a request to each node: through the manager's own Engine, then a job, then the configured Engines. */
import { errorText, redact } from '../../lib/redact.ts'
import type { SwarmNode } from '../model/sweep/facts.ts'
import type { EngineCalls } from '../docker/index.ts'
import type { LoopContext, ReachOptions } from '../loop/context.ts'
import type { RecordsContext } from '../records/write.ts'
import { createJobs, type Jobs } from './job.ts'
import { nodeIdAt, type NodePort, type NodeReply, type NodeRequest, runOnNode } from './on-node.ts'

/**
 * @returns the replies by node id, without the nodes that have no route
 * @throws the signal's reason
 */
export type Ask = (nodes: readonly string[], request: NodeRequest) => Promise<Map<string, NodeReply>>

export interface Reach extends Pick<Jobs, 'clear'> {
  /**
   * For one purge, in which each node keeps the route that first reached it.
   * @param all the Swarm's current nodes
   * @param recheck runs before each deletion, except in a job, which cannot reach a manager
   */
  open(context: RecordsContext, all: readonly SwarmNode[], recheck: NodePort['check']): Ask
}

export const createReach = (loop: Pick<LoopContext, 'time' | 'log'>, { image, engines }: ReachOptions): Reach => {
  const jobs = createJobs(loop)

  const portOf = (context: RecordsContext, engine: EngineCalls, recheck: NodePort['check']): NodePort => ({
    call: async (method, path, query = {}) => (await engine.call({ method, path, query, signal: context.signal })).body,
    pause: (ms) => loop.time.pause(ms, context.signal),
    async check(volume) {
      const why = await recheck(volume)
      if (!context.ownsLease()) throw new Error('the controller lost its lease, or the release is declared again')
      return why
    },
  })

  const identify = async (
    context: RecordsContext,
    named: ReachOptions['engines'],
    recheck: NodePort['check'],
  ): Promise<Map<string, NodePort>> => {
    const ports = new Map<string, NodePort>()
    const one = async ([name, engine]: [string, EngineCalls]): Promise<void> => {
      const port = portOf(context, engine, recheck)
      try {
        ports.set(await nodeIdAt(port), port)
      } catch (error) {
        loop.log.warn({ engine: name, error: errorText(error) }, "a node's Docker Engine is unreachable")
      }
    }
    await Promise.all([...named].map(one))
    return ports
  }

  return {
    clear: (context, services) => jobs.clear(context, services),
    open(context, all, recheck) {
      const direct = new Map<string, NodePort>()
      return async (nodes, request) => {
        const replies = new Map<string, NodeReply>()
        const through = async (id: string, port: NodePort | undefined): Promise<void> => {
          if (port === undefined) return
          direct.set(id, port)
          replies.set(
            id,
            await runOnNode(port, id, request).then(
              (report) => ({ report }),
              (error: unknown) => ({ error: errorText(error) }),
            ),
          )
        }
        const byJob = async (): Promise<void> => {
          const ids = all
            .filter((one) => one.state === 'ready' && one.availability === 'active' && nodes.includes(one.id) && !direct.has(one.id))
            .map((one) => one.id)
          if (image === null || ids.length === 0) return
          const except = all.map((one) => one.id).filter((id) => !ids.includes(id))
          for (const [id, reply] of await jobs.run(context, { image, request, nodes: ids, except }))
            replies.set(id, 'error' in reply ? { error: redact(reply.error) } : reply)
        }
        if (nodes.length === 0) return replies
        const isListing = request.doomed === null
        const first = isListing ? await identify(context, new Map([['manager', context.swarm.engine]]), recheck) : direct
        await Promise.all([...nodes.map((id) => through(id, first.get(id))), byJob()])
        const silent = nodes.filter((id) => !('report' in (replies.get(id) ?? {})))
        // A delete is never retried over another route, because its verdict would be stale by then.
        if (isListing && silent.length > 0) {
          const configured = await identify(context, engines, recheck)
          await Promise.all(silent.map((id) => through(id, configured.get(id))))
        }
        context.signal.throwIfAborted()
        return replies
      }
    },
  }
}
