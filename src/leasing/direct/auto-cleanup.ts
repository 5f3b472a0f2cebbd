/** Runs automatic cleanup in a process of its own, so that a slow Engine can neither delay the caller's exit nor change its result. */
import type { Socket } from 'node:net'
import { counted } from '../../lib/counted.ts'
import type { CleanupRow } from '../../model/direct/cleanup.ts'
import { type Launch, startUnattended } from './unattended.ts'

const exitDelayMs = 1800

const summaryOf = (rows: readonly CleanupRow[]): string => {
  const deleted = rows.filter(({ outcome }) => outcome === 'gone').map(({ leaseID }) => leaseID)
  const [left, ...more] = rows.filter(({ action, outcome }) => action !== 'skip' && outcome !== 'gone')
  const others = more.length > 0 ? ` and ${more.length} more` : ''
  const parts = [
    ...(deleted.length > 0 ? [`deleted ${counted(deleted.length, 'old box', 'old boxes')} (${deleted.join(', ')})`] : []),
    ...(left ? [`left ${left.leaseID} (${left.error ?? left.why})${others}; see "leasehold cleanup --dry-run"`] : []),
  ]
  return parts.length === 0 ? '' : `automatic cleanup ${parts.join(', and ')}`
}

export interface Cleaning {
  leaseIDs: readonly string[]
  graceMs: number
  launch: Launch
}

/** @returns a function for the caller's end. It waits briefly, and gives the line to print, which may be empty */
export const startCleaning = ({ leaseIDs, graceMs, launch }: Cleaning): (() => Promise<string>) => {
  const words = [launch.launcher, ...launch.words, '--due', leaseIDs.join()]
  const env = { ...launch.environment, LEASEHOLD_AUTO_CLEANUP: `${Math.max(1, Math.floor(graceMs / 1000))}s` }
  const child = startUnattended(words, env, ['ignore', 'pipe', 'ignore'])
  const output = child.stdout as Socket
  output.unref()
  const line = Promise.withResolvers<string>()
  const fail = (): void => line.resolve('automatic cleanup failed; see "leasehold cleanup --dry-run"')
  child.on('error', fail)
  output
    .toArray()
    .then((chunks) => line.resolve(summaryOf(JSON.parse(Buffer.concat(chunks as Buffer[]).toString()) as CleanupRow[])))
    .catch(fail)
  return () => {
    const late = setTimeout(() => line.resolve(`automatic cleanup of ${leaseIDs.join(', ')} continues in the background`), exitDelayMs)
    return line.promise.finally(() => clearTimeout(late))
  }
}
