/** What keeps a backend from leaving its account, by a move or by its removal, and the step that ends each cause. */
import { closeCommand, type NamedBackend, projectFlag, removeBackendCommand } from './account.ts'

/** A box that is not terminated, or has an unfinished removal. */
export interface OpenBox {
  id: string
  project: string
  /** The lease that uses or retains it. */
  lease: { id: string; isRetained: boolean } | null
  removalId: string | null
  fleet: string | null
  isHost: boolean
}

export const openBoxText = ({ id, project, lease, removalId, fleet, isHost }: OpenBox, account: 'reached' | 'out-of-reach'): string => {
  const isLost = account === 'out-of-reach'
  const close = `restore access or, only if the account is gone for good, run "${closeCommand(removalId ?? id)}"`
  if (lease?.isRetained) return `lease ${lease.id} retains its box: to delete it with its files, run "leasehold stop ${lease.id}"`
  if (lease !== null) return `lease ${lease.id} is live: run "leasehold stop ${lease.id}"`
  if (removalId !== null) return `removal ${removalId} is unfinished: ${isLost ? close : `see "leasehold explain ${removalId}"`}`
  if (isHost) return `host ${id} is allocated: ${isLost ? close : `run "leasehold admin hosts release ${id}"`}`
  if (fleet !== null)
    return `box ${id} belongs to fleet ${fleet}: ${isLost ? close : `run "leasehold fleet scale ${fleet} 0${projectFlag(project)}"`}`
  return `the create of box ${id} has no known result: ${isLost ? close : `see "leasehold explain ${id}"`}`
}

export type DrainRequest = 'remove' | 'remove-again' | 'add'

/** Whether a removed backend keeps draining. After an outage its sweeps find its orphans, so only a repeated removal ends that. */
export const waitsForAccount = (facts: { cause: 'replaced' | 'unreadable'; request: DrainRequest; hasSweeps: boolean }): boolean =>
  facts.cause === 'unreadable' && facts.hasSweeps && facts.request !== 'remove-again'

export const unreadableAccountText = (backend: NamedBackend, why: string): string =>
  `it cannot be checked for orphans (${why}): restore access or, only if the account is gone for good, run "${removeBackendCommand(backend)}" again`
