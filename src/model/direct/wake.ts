/** A work tree's Docker box is started again after its expiry. Its lease stays `active` until cleanup, so no ended lease is revived. */
import type { Clocks } from '../lease/clocks.ts'
import { isTreeName } from '../lease/tree-name.ts'
import type { MovingFacts } from './labels.ts'

interface Reusable {
  provider: string
  reuse?: string | null | undefined
}

export const isWakeable = ({ provider, reuse }: Reusable): boolean => provider === 'docker' && isTreeName(reuse ?? '')

interface WakeFacts {
  /** False once a newer box has taken the work tree's name. */
  hasName: boolean
  /** A read of the box found that it can be neither started nor repaired. */
  isLost?: boolean
}

/** Whether a run with unchanged options would start the expired box again. */
export const canWake = (lease: Reusable, { hasName, isLost }: WakeFacts): boolean => isWakeable(lease) && hasName && !isLost

export const wakeAdvice = 'To start it again, repeat your run in its work tree, or use "leasehold warmup --reuse ." with the same options'

export type WakeRequest = Pick<MovingFacts, 'ttlSeconds' | 'idleSeconds' | 'keep' | 'state'>

/** A TTL counts from the box's creation, so the box's age is added to the requested TTL. */
export const wokenFacts = ({ createdAt, ttlSeconds }: Clocks, request: WakeRequest, nowMs: number): MovingFacts => ({
  ...request,
  createdAt,
  lastTouchedAt: nowMs,
  ttlSeconds: Math.max(ttlSeconds, Math.floor((nowMs - createdAt) / 1000) + request.ttlSeconds),
})

/** Longer than the deadline of a start. */
const startSeconds = 60

/** The labels for the start itself, which a short timeout must not end. The renewal after the start replaces them. */
export const startingFacts = (facts: MovingFacts): MovingFacts => ({
  ...facts,
  idleSeconds: Math.max(facts.idleSeconds, startSeconds),
  ttlSeconds: Math.max(facts.ttlSeconds, Math.floor((facts.lastTouchedAt - facts.createdAt) / 1000) + startSeconds),
})
