/** The status of a backend: its failing calls, and what blocks its deletions. */
import type { ShownStatus } from '../wire/index.ts'
import type { Block } from './lease.ts'

export interface BackendFacts {
  failures: readonly { work: 'creates' | 'reads' | 'deletions'; error: string | null }[]
  blocks: readonly Block[]
  /** Removals are stopped, because this database may be a copy. */
  isStopped: boolean
  isDraining: boolean
}

export const backendStatus = ({ failures, blocks, isStopped, isDraining }: BackendFacts): ShownStatus => {
  const failing = new Set(failures.map(({ work }) => `${work} failing`))
  const text = [...failing, ...(isStopped ? ['removals stopped'] : []), ...blocks, ...(isDraining ? ['draining'] : [])].join(', ')
  const why = failures[0]?.error
  if (failing.size > 0) return { code: 'failing', text, tone: 'bad', ...(why ? { why } : {}) }
  if (isStopped || blocks.length > 0) return { code: 'blocked', text, tone: 'warn' }
  return isDraining ? { code: 'draining', text, tone: 'busy' } : { code: 'ok', text: 'ok', tone: 'good' }
}
