/** Decides which lease a reuse name stands for. */
import { sha256 } from '../../lib/sha256.ts'
import type { Job } from '../oidc/job.ts'
import type { MachineSpec } from '../provision/machine.ts'
import type { Services } from '../provision/services.ts'
import { capSeconds, type Clocks, hardEnd, isExpired, rollingCapSeconds } from './clocks.ts'
import type { Drift } from './drift.ts'
import { isTreeName } from './tree-name.ts'

export const isReuseName = (name: string): boolean => /^\w[\w./:@-]{0,199}$/.test(name)

/** A CI job's key has its ref and environment, so that a pull request never enters the box of the main branch. Where the ref cannot tell them apart, it has the run. */
export const reuseKey = (project: string, owner: string, name: string, job: Job | undefined): string =>
  sha256(JSON.stringify([project, owner, name, job?.context, (job?.hasBaseRef ?? job?.isolated) && job?.run]))

/** What must be the same for every caller of a name. */
export interface BoxSpec {
  backend: string
  machine: MachineSpec
  services?: Services
  withholdToken: boolean
  /** Null in a request: the caller has a key already, or needs none. */
  sshKey: string | null
}

export interface ReuseRequest extends BoxSpec, Pick<Clocks, 'ttlSeconds' | 'idleSeconds'> {
  name: string
}

/** `over`: a heartbeat would be refused, or the box is dead. `endless`: it is kept, and never expires. */
export type Life = 'over' | 'limited' | 'endless'

export interface NamedLease extends BoxSpec, Clocks {
  life: Life
  drift: readonly Drift[]
  maxTtlSeconds: number | null
  /** Its box is started again after an expiry, and is never replaced for its age. */
  wakes?: boolean
}

/** Neither timer is ever shortened. */
export interface Renewal {
  ttlSeconds: number
  idleSeconds: number
}

export type ReuseDecision =
  | { kind: 'replace'; differences?: string[] }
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
  const services = Object.keys({ ...box.services, ...request.services }).filter(
    (name) => JSON.stringify(box.services?.[name]) !== JSON.stringify(request.services?.[name]),
  )
  return Object.keys({ ...has, ...wanted })
    .filter((name) => has[name] !== wanted[name])
    .map((name) => `its ${name} is ${has[name] ?? 'the default'}, not ${wanted[name] ?? 'the default'}`)
    .concat(services.map((name) => `its service ${name} is not as requested`))
}

/** @param stage `before` the renewal, which may still add time, or `after` it */
export const decideReuse = (lease: NamedLease, request: ReuseRequest, stage: 'before' | 'after', now: number): ReuseDecision => {
  const differences = differencesOf(lease, request)
  // A work tree's box has no name that its user could change, so it is replaced instead.
  if (isTreeName(request.name) && differences.length + lease.drift.length > 0)
    return { kind: 'replace', differences: [...differences, ...lease.drift.map(({ text }) => text)] }
  if (lease.life === 'over') return { kind: 'replace' }
  if (differences.length > 0) return { kind: 'conflict', differences, onlyKeyDiffers: false }
  if (request.sshKey !== null && request.sshKey !== lease.sshKey)
    return { kind: 'conflict', differences: ['it has another SSH key'], onlyKeyDiffers: true }
  if (lease.drift.some(({ isLessIsolated }) => isLessIsolated))
    return {
      kind: 'conflict',
      differences: ['a new box may be more isolated', ...lease.drift.map(({ text }) => text)],
      onlyKeyDiffers: false,
    }
  const otherImage = lease.drift.find(({ isOtherImage }) => isOtherImage)
  if (otherImage) return { kind: 'conflict', differences: [otherImage.text], onlyKeyDiffers: false }
  const idleSeconds = Math.max(lease.idleSeconds, request.idleSeconds)
  if (lease.life === 'endless')
    return { kind: 'reuse', renewal: { ttlSeconds: lease.ttlSeconds, idleSeconds }, leftMs: Infinity, isShort: false }
  const mostSeconds = lease.maxTtlSeconds ?? (lease.wakes ? rollingCapSeconds(lease.createdAt, now) : capSeconds)
  const wantedMs = Math.min(request.ttlSeconds, mostSeconds) * 1000
  const leftMs = hardEnd(lease) - now
  // A shortfall of 1% is not worth a call to the provider. The renewal itself takes time too.
  const isShort = wantedMs - leftMs > wantedMs / 100 + (stage === 'after' ? 30_000 : 0)
  const addedSeconds = stage === 'before' && isShort ? Math.ceil((wantedMs - leftMs) / 1000) : 0
  const ttlSeconds = Math.max(lease.ttlSeconds, Math.min(lease.ttlSeconds + addedSeconds, mostSeconds))
  // A slow wake can use up half of a short TTL.
  const hasJustWoken = lease.wakes === true && stage === 'after'
  if (!hasJustWoken && hardEnd({ ...lease, ttlSeconds }) - now < wantedMs / 2) return { kind: 'replace' }
  return { kind: 'reuse', renewal: { ttlSeconds, idleSeconds }, leftMs, isShort }
}

/** For a lease whose box is gone or being deleted. An expired one stays active until that deletion is done. */
export const endedByExpiry = ({ state, expiresAt }: { state: string; expiresAt: number }, now: number): boolean =>
  state === 'expired' || (state === 'active' && isExpired(expiresAt, now))

/** The options that cannot be changed, or only raised, once a box exists. Null: the request does not give it. */
export interface CreateOnly {
  slug: string | null
  fleet: string | null
  labels: Readonly<Record<string, string>>
  idleSeconds: number | null
  /** Of a box: what is left of it. */
  ttlSeconds: number | null
}

/** What a request asks for that its reused box does not get. */
export const unappliedOptions = (box: CreateOnly, asked: CreateOnly): string[] => {
  const names = (['slug', 'fleet'] as const).filter((name) => asked[name] !== null && asked[name] !== box[name])
  const labels = Object.keys(asked.labels).filter((key) => box.labels[key] !== asked.labels[key])
  return [
    ...names.map((name) => `its ${name} is ${box[name] ?? 'unset'}, not ${asked[name]}`),
    ...labels.map((key) => `it lacks the label ${key}=${asked.labels[key]}`),
  ]
}

/** The timers that are longer than the request's, because a reuse shortens none. */
export const longerTimers = (box: CreateOnly, asked: CreateOnly): string[] => {
  const isLonger = (timer: 'idleSeconds' | 'ttlSeconds'): boolean => (box[timer] ?? 0) > (asked[timer] ?? Infinity) + 1
  return [...(isLonger('idleSeconds') ? ['idle timeout'] : []), ...(isLonger('ttlSeconds') ? ['TTL'] : [])]
}
