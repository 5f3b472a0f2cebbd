/** How a reconciliation ends. */
import type { RequestOutcome } from '../model/application.ts'
import type { Fault } from '../../lib/yaml/fault.ts'
import type { WavesOutcome } from './waves.ts'

export interface End {
  outcome: RequestOutcome
  text: string
  /** Counts as a failure of the application, and is shown as its error. */
  failed: boolean
  faults?: readonly Fault[]
  /** The request stays pending. */
  held?: true
  /** Automated sync avoids harm by waiting, which is an event. */
  waits?: true
  /** The next reconciliation is due at once. */
  again?: true
  /** The commit whose apply waits for prune. */
  prunesFirstAt?: string
}

export const applyStep = (application: string): string => `to deploy the commit as it is, run "leasehold swarm apply ${application}"`

export const approvalStep = (application: string): string =>
  `an empty start needs an approved plan: run "leasehold swarm plan ${application}", then "leasehold swarm apply ${application} --approve HASH"`

/** @param why the causes, and then the next step */
export const waitingEnd = (why: readonly string[]): End => ({
  outcome: 'refused',
  text: `the sync is waiting: ${why.join('; ')}`,
  failed: false,
  waits: true,
})

export const outcomeEnd = (outcome: WavesOutcome): End => {
  switch (outcome.kind) {
    case 'applied':
      return { outcome: 'applied', text: outcome.summary.join('; '), failed: false }
    case 'unchanged':
      return { outcome: 'unchanged', text: outcome.summary.join('; ') || 'no changes to apply', failed: false }
    case 'changed':
      return { outcome: 'changed', text: 'the Swarm changed after planning; nothing was applied', failed: false, again: true }
    case 'refused':
      return { outcome: 'refused', text: outcome.why, failed: true }
    case 'failed':
      return { outcome: 'failed', text: [...outcome.summary, outcome.error].join('; '), failed: true }
    case 'hurried':
      return { outcome: 'failed', text: 'superseded by a newer request while queued', failed: false, held: true, again: true }
    case 'superseded': {
      const text = [...outcome.summary, `superseded by commit ${outcome.commit.slice(0, 12)}, which automated sync plans next`].join('; ')
      return { outcome: 'failed', text, failed: false, again: true }
    }
  }
}
