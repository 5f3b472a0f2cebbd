/** How a reuse asks about the box that has its name. Direct mode has answers of its own. */
import { setTimeout as sleep } from 'node:timers/promises'
import { LeaseholdError } from '../../model/errors.ts'
import type { Life, Renewal } from '../../model/lease/reuse.ts'
import { notStarted, type Wake } from '../../model/lease/stopped.ts'
import type { Actor } from '../actor.ts'
import type { EngineContext } from '../context.ts'
import { extendLease } from './extend.ts'
import { accessTo, getLease } from './find.ts'
import { createHeartbeat } from './heartbeat.ts'
import { isRenewable, type LeasedBox, readStopped, restartAtCoordinator } from './stopped.ts'
import { expiryTime } from '../../store/expiry-time.ts'

/** The request's own timers, and whether it keeps the box. */
export type Wanted = Renewal & { keep: boolean }

/** From when, in ms, a box is deleted: automatically, or by the user's next `cleanup`. */
export interface Deletion {
  by: 'automatic' | 'cleanup'
  at: number
}

/** A box that cannot be read is not dead. */
export interface NamedBoxes {
  /** Renews nothing. */
  life(box: LeasedBox): Promise<Life>
  /** Starts the box if it has stopped, renews the lease, and extends it if it can. */
  renew(box: LeasedBox, renewal: Renewal, wanted: Wanted): Promise<Wake>
  /** The box has lost its name. @returns null if only `stop` deletes it */
  leave(box: LeasedBox): Promise<Deletion | null>
  /** A box that is marked keep never expires. */
  keepIsEndless: boolean
  /** Whether `renew` also accepts the lease after its expiry. */
  wakes(lease: LeasedBox['lease']): boolean
}

export const hasCode = (error: unknown, ...codes: string[]): boolean => error instanceof LeaseholdError && codes.includes(error.code)

const extendTries = 100
const extendPauseMs = 200

export const namedAtCoordinator = (context: EngineContext, actor: Actor): NamedBoxes => {
  const whyDead = async ({ lease }: LeasedBox): Promise<string | null> => {
    const { refresh } = await accessTo(context, actor, lease.id, true)
    return refresh === 'answered' ? (await getLease(context, actor, lease.id)).accessWarning : null
  }
  return {
    keepIsEndless: false,
    wakes: () => false,
    async life(box) {
      if (!isRenewable(box, expiryTime(context.store, await context.store.now()))) return 'over'
      if (box.lease.state === 'provisioning') return 'limited'
      const stopped = await readStopped(context, box)
      return (stopped ? stopped.why : await whyDead(box)) === null ? 'limited' : 'over'
    },
    async renew(box, { ttlSeconds, idleSeconds }) {
      const { lease } = box
      if (lease.state === 'provisioning') return notStarted
      const stopped = await restartAtCoordinator(context, box)
      if ('why' in stopped) return stopped
      const why = await whyDead(box)
      if (why !== null) return { outcome: 'dead', why }
      await createHeartbeat(context)(actor, lease.id, idleSeconds > lease.idle_seconds ? { idleTimeoutSeconds: idleSeconds } : {})
      // Of several callers, one extends the lease and the others wait for it.
      for (let tries = 0; tries < extendTries && ttlSeconds > lease.ttl_seconds; tries += 1) {
        try {
          await extendLease(context, actor, lease.id, ttlSeconds - lease.ttl_seconds, lease.ttl_seconds)
          break
        } catch (error) {
          if (hasCode(error, 'cannot_extend')) break
          if (!hasCode(error, 'lease_state_changed')) throw error
          await sleep(extendPauseMs)
        }
      }
      return stopped
    },
    leave: ({ lease }) => Promise.resolve(lease.release_deletes === 0 ? null : { by: 'automatic', at: lease.expires_at }),
  }
}
