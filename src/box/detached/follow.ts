/** Reads the output of a detached command in order, across lost connections. */
import { setTimeout as sleep } from 'node:timers/promises'
import { messageOf } from '../../client/errors.ts'
import { hasEnded } from '../../client/leases.ts'
import type { Connection } from '../connection.ts'
import type { BoxContext } from '../context.ts'
import { BoxError, hasCode } from '../errors.ts'
import { explainEnd } from '../lease/explain-end.ts'
import { checkAccess } from '../lease/get.ts'
import { type Detached, outputStart, readDetached } from './index.ts'

const leastTries = 4

export const warnOfGaps = (reporter: BoxContext['reporter'], { hasGap, hasDropped }: Pick<Detached, 'hasGap' | 'hasDropped'>): void => {
  if (hasGap) reporter.warn('earlier output was deleted, because the box keeps at most 20 MB')
  if (hasDropped) reporter.warn('some output is missing, because the box could not write it; check its free disk space')
}

/**
 * @param patienceMs how long a lost connection is retried
 * @returns a function that reads on from its last call, and waits up to `waitSeconds` for news. Null: the lease has no detached command
 */
export const outputReader = (
  { client, reporter }: BoxContext,
  connection: Connection,
  { signal, patienceMs }: { signal: AbortSignal; patienceMs: number },
): ((waitSeconds: number) => Promise<Detached | null>) => {
  const { lease } = connection
  let last: Detached | null = null
  const read = async (waitSeconds: number): Promise<Detached | null> => {
    let deadline = Infinity
    for (let tries = 1; ; tries += 1) {
      try {
        if (tries > 1) await connection.reconnect(signal)
        return await readDetached(connection, { signal, from: last?.next ?? outputStart, waitSeconds })
      } catch (error) {
        signal.throwIfAborted()
        deadline = Math.min(deadline, performance.now() + patienceMs)
        const end = hasEnded(lease) ? null : await explainEnd(client, await checkAccess(client, lease), 'ended', Date.now())
        if (end !== null) throw new BoxError('lease_ended', end)
        const mayPass = !hasCode(error, 'script_failed', 'box_dead') && performance.now() < deadline
        if (tries >= leastTries && !mayPass)
          throw new BoxError('connection_lost', `cannot read the output of ${lease.id}: ${messageOf(error)}`)
        if (tries === leastTries) reporter.warn(`cannot read the output of ${lease.id}, retrying: ${messageOf(error)}`)
        await sleep(Math.min(100 * 2 ** tries, 5000), undefined, { signal })
      }
    }
  }
  return async (waitSeconds) => {
    const part = await read(waitSeconds)
    if (last !== null && part?.id !== last.id)
      throw new BoxError('script_failed', `the output of ${last.program} was replaced or deleted in the box`)
    if (part) warnOfGaps(reporter, { hasGap: part.hasGap, hasDropped: part.hasDropped && !last?.hasDropped })
    last = part
    return part
  }
}

/** All output so far, in one part. A command can write faster than this reads, so it stops after the box's four segments. */
export const readExisting = async (read: ReturnType<typeof outputReader>): Promise<Detached | null> => {
  const outputs: Buffer[] = []
  for (;;) {
    const part = await read(0)
    if (part === null) return null
    outputs.push(part.output)
    if (!part.hasMore || outputs.length > 4) return { ...part, output: Buffer.concat(outputs) }
  }
}
