/**
 * The three writes of a record: create, relabel conditionally on the version that was read, and delete. After a lost response, the record
 * is looked up before anything is concluded, so each write can be repeated after a crash.
 */
import type { FileSpec, Labels, Swarm, SwarmObject } from '../docker/index.ts'
import type { KnownKey, Signer } from './keys.ts'

export interface RecordsContext {
  swarm: Swarm
  clusterId: string
  controllerId: string
  signer: Signer
  /** The keys in this database. */
  trustedKeys: readonly KnownKey[]
  /** The epoch of the controller's lease. Records of a newer epoch are never overwritten. */
  epoch: number
  /** Whether this process still owns the controller lease. Checked before each write. */
  ownsLease(): boolean
  /** The store's time, in ms (I4). */
  now(): Promise<number>
  signal: AbortSignal
}

export const ownKey = ({ signer, controllerId }: RecordsContext): KnownKey => ({
  publicKey: signer.publicKey,
  controllerId,
  standing: 'own',
})

export type WriteFailure =
  /** A concurrent change won, or the lease was lost. Nothing was written. */
  | { kind: 'lost'; why: string }
  /** The Swarm rejected it. Nothing was written. */
  | { kind: 'refused'; why: string }
  /** It is not known whether it was written. */
  | { kind: 'unknown'; error: string }
export type Write<T> = { kind: 'done'; value: T } | WriteFailure

const done = <T>(value: T): Write<T> => ({ kind: 'done', value })
export const lost = (why: string): WriteFailure => ({ kind: 'lost', why })
export const refused = (why: string): WriteFailure => ({ kind: 'refused', why })

const leaseLost = lost('the controller lease on the Swarm was lost')

/**
 * An address may point to another Swarm at any time (a moved name, a new tunnel), where every managed object looks absent. Call this after
 * a listing and before acting on it.
 */
export const confirmSwarm = async (
  context: Pick<RecordsContext, 'swarm' | 'clusterId' | 'signal'>,
): Promise<Exclude<Write<null>, { kind: 'refused' }>> => {
  const info = await context.swarm.info(context)
  if (info.kind !== 'manager') return { kind: 'unknown', error: info.kind === 'unknown' ? info.error : info.why }
  if (info.clusterId === context.clusterId) return { kind: 'done', value: null }
  return { kind: 'lost', why: `the address now points to Swarm ${info.clusterId} instead of ${context.clusterId}` }
}

export interface NewRecord {
  name: string
  labels: Labels
  base64: string
}

/** Whether the existing config is the one to be written, after a lost response or an earlier run. */
const isSame = (found: SwarmObject<FileSpec>, wanted: NewRecord): boolean => found.name === wanted.name && found.spec.Data === wanted.base64

export const createRecord = async (context: RecordsContext, wanted: NewRecord): Promise<Write<SwarmObject<FileSpec>>> => {
  if (!context.ownsLease()) return leaseLost
  const { configs } = context.swarm
  const made = await configs.create({ Name: wanted.name, Labels: wanted.labels, Data: wanted.base64 }, context)
  if (made.kind === 'rejected') return refused(made.why)
  const found = await configs.inspect(made.kind === 'created' ? made.id : wanted.name, context)
  if (found.kind === 'present')
    return isSame(found.object, wanted) ? done(found.object) : lost(`another config named ${found.object.name} already exists`)
  if (made.kind === 'taken') return lost(made.why)
  return { kind: 'unknown', error: made.kind === 'uncertain' ? made.error : `record ${wanted.name} was created but cannot be read` }
}

export const sameLabels = (a: Labels, b: Labels): boolean =>
  Object.keys(a).length === Object.keys(b).length && Object.entries(a).every(([key, value]) => b[key] === value)

export interface Relabelled {
  configId: string
  name: string
  version: number
}

/** Conditional on the version that was read. */
export const relabelRecord = async (context: RecordsContext, record: Relabelled, labels: Labels): Promise<Write<SwarmObject<FileSpec>>> => {
  if (!context.ownsLease()) return leaseLost
  const { configs } = context.swarm
  const updated = await configs.update(record.configId, record.version, { Name: record.name, Labels: labels }, context)
  if (updated.kind === 'rejected') return refused(updated.why)
  if (updated.kind === 'absent') return lost(`record ${record.name} no longer exists`)
  const found = await configs.inspect(record.configId, context)
  if (found.kind === 'present' && sameLabels(found.object.labels, labels)) return done(found.object)
  if (updated.kind === 'uncertain') return { kind: 'unknown', error: updated.error }
  return found.kind === 'unknown' ? { kind: 'unknown', error: found.error } : lost(`record ${record.name} was modified concurrently`)
}

/** Deletes by id, so that a record recreated under the same name is safe. */
export const removeRecord = async (context: RecordsContext, record: { configId: string; name: string }): Promise<Write<null>> => {
  if (!context.ownsLease()) return leaseLost
  const removed = await context.swarm.configs.remove(record.configId, context)
  if (removed.kind === 'gone' || removed.kind === 'accepted') return done(null)
  if (removed.kind === 'blocked') return refused(`record ${record.name} is in use: ${removed.by}`)
  if (removed.kind === 'denied') return refused(removed.permission)
  const found = await context.swarm.configs.inspect(record.configId, context)
  if (found.kind === 'absent') return done(null)
  return { kind: 'unknown', error: 'error' in removed ? removed.error : `record ${record.name} still exists` }
}
