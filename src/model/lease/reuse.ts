/** Decides which lease a reuse name stands for. */
import { sha256 } from '../../lib/sha256.ts'
import type { Job } from '../oidc/job.ts'
import type { MachineSpec } from '../provision/machine.ts'
import { capSeconds, type Clocks, hardEnd, isExpired } from './clocks.ts'

export const isReuseName = (name: string): boolean => /^\w[\w./:@-]{0,199}$/.test(name)

/** A CI job's key has its ref and environment, so that a pull request never enters the box of the main branch. */
export const reuseKey = (project: string, owner: string, name: string, job: Job | undefined): string =>
  sha256(JSON.stringify([project, owner, name, job?.context, job?.isolated && job.run]))

/** What must be the same for every caller of a name. */
export interface BoxSpec {
  backend: string
  machine: MachineSpec
  withholdToken: boolean
  /** Null in a request: the caller has a key already, or needs none. */
  sshKey: string | null
}

export interface ReuseRequest extends BoxSpec, Pick<Clocks, 'ttlSeconds' | 'idleSeconds'> {}

export interface NamedLease extends BoxSpec, Clocks {
  /** False if the lease has ended, or its box is dead or being deleted. */
  isAlive: boolean
  expiresAt: number
  maxTtlSeconds: number | null
}

/** Neither timer is ever shortened. */
export interface Renewal {
  ttlSeconds: number
  idleSeconds: number
}

export type ReuseDecision =
  | { kind: 'replace' }
  | { kind: 'conflict'; differences: string[]; onlyKeyDiffers: boolean }
  /** `isShort`: less than the requested TTL is left. */
  | { kind: 'reuse'; renewal: Renewal; leftMs: number; isShort: boolean }

const differencesOf = (box: BoxSpec, request: BoxSpec): string[] => {
  const fields = ({ backend, machine, withholdToken }: BoxSpec): Record<string, string | number | boolean | undefined> => ({
    backend,
    ...machine,
    withholdToken,
  })
  const [has, wanted] = [fields(box), fields(request)]
  return Object.keys({ ...has, ...wanted })
    .filter((name) => has[name] !== wanted[name])
    .map((name) => `its ${name} is ${has[name] ?? 'the default'}, not ${wanted[name] ?? 'the default'}`)
}

/** @param stage `before` the renewal, which may still add time, or `after` it */
export const decideReuse = (lease: NamedLease, request: ReuseRequest, stage: 'before' | 'after', now: number): ReuseDecision => {
  if (!lease.isAlive || isExpired(lease.expiresAt, now)) return { kind: 'replace' }
  const differences = differencesOf(lease, request)
  if (differences.length > 0) return { kind: 'conflict', differences, onlyKeyDiffers: false }
  if (request.sshKey !== null && request.sshKey !== lease.sshKey)
    return { kind: 'conflict', differences: ['it has another SSH key'], onlyKeyDiffers: true }
  const mostSeconds = lease.maxTtlSeconds ?? capSeconds
  const wantedMs = Math.min(request.ttlSeconds, mostSeconds) * 1000
  const leftMs = hardEnd(lease) - now
  // A shortfall of 1% is not worth a call to the provider.
  const isShort = wantedMs - leftMs > Math.max(wantedMs / 100, stage === 'after' ? 30_000 : 0)
  const addedSeconds = stage === 'before' && isShort ? Math.ceil((wantedMs - leftMs) / 1000) : 0
  const ttlSeconds = Math.max(lease.ttlSeconds, Math.min(lease.ttlSeconds + addedSeconds, mostSeconds))
  if (hardEnd({ ...lease, ttlSeconds }) - now < wantedMs / 2) return { kind: 'replace' }
  return { kind: 'reuse', renewal: { ttlSeconds, idleSeconds: Math.max(lease.idleSeconds, request.idleSeconds) }, leftMs, isShort }
}
