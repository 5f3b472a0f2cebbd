/** How `backend test` learns whether a box's timer is armed. The timer is the backstop, or in direct mode the guard. */
import { iso } from '../../lib/iso-time.ts'
import { guardFiles, type GuardState } from '../direct/guard-files.ts'
import type { BackendCheck, BackendTimer } from '../wire/index.ts'
import { failed, ok, skipped } from './checks.ts'

export type LeaseMode = 'direct' | 'coordinator'

interface ProviderFacts {
  backstop: 'none' | 'stops' | 'destroys'
  backstopReadsLabels?: true
}

interface BoxFacts {
  guard?: GuardState
  backstopAt?: number | undefined
  backstopLost?: string
  labels?: Record<string, string> | null
}

/** What a provider's read proves. A deadline in a tag proves nothing, because the guest may be unable to read it. */
export const reportedTimer = (provider: ProviderFacts, { guard, backstopAt, backstopLost, labels }: BoxFacts): BackendTimer => {
  if (provider.backstop === 'none' || guard?.kind === 'none') return { state: 'none', detail: '' }
  if (guard && guard.kind !== 'armed') return { state: 'unarmed', detail: guard.why }
  if (backstopLost !== undefined) return { state: 'unarmed', detail: backstopLost }
  if (provider.backstopReadsLabels) return { state: 'in-guest', detail: '' }
  if (backstopAt !== undefined) return { state: 'armed', detail: iso(backstopAt) }
  if (guard) return { state: 'armed', detail: labels?.['expires_at'] ?? '' }
  return { state: 'unreported', detail: '' }
}

/** The state folders of the guest script on Linux, on macOS and in a pod. */
const guestFolders = ['/var/lib/leasehold', '/var/db/leasehold', '/.leasehold-state']

/** What a provider's entry in the registry declares about its timer. */
export interface TimerTraits {
  name: string
  /** The modes in which the guest script is the timer. */
  guestTimer?: readonly LeaseMode[]
  /** The file in which another backstop keeps its deadline. @param folder the box's own */
  backstopFile?: (folder: string) => string
  /** The guest script reads the machine's tags from the metadata service. */
  readsMetadata?: true
}

export interface TimerPlace {
  provider: TimerTraits
  mode: LeaseMode
  reported: BackendTimer['state']
  /** Of a `process` box. */
  boxFolder: string
}

/** The files in which the timer in a box may keep its deadline. Empty if the provider's report decides. */
export const timerFiles = ({ provider, mode, reported, boxFolder }: TimerPlace): string[] => {
  if (reported === 'unarmed') return []
  if (reported === 'in-guest' || provider.guestTimer?.includes(mode))
    return guestFolders.map((folder) => `${folder}/${mode === 'direct' ? guardFiles.labels : 'age'}`)
  return mode === 'coordinator' && provider.backstopFile ? [provider.backstopFile(boxFolder)] : []
}

/** @param text the content of the `timerFiles` */
export const timerInFiles = (text: string): BackendTimer => {
  const [deadline] = /^(?:leasehold_backstop_\d+=|expires_at=)?\d[\d-]*/m.exec(text) ?? []
  if (deadline !== undefined) return { state: 'armed', detail: deadline }
  return { state: 'unarmed', detail: 'the timer in the box has not read its deadline' }
}

export const timerName = (mode: LeaseMode): string => (mode === 'direct' ? 'guard' : 'backstop')

export const timerFix = ({ readsMetadata }: TimerTraits): string =>
  readsMetadata
    ? 'Check that the image has curl and lets root reach the metadata service, and that no account rule hides the tags or removes the deadline'
    : "Check the image against the provider's guide, and that no account rule removes the deadline"

export const judgeTimer = ({ state, detail }: BackendTimer, provider: TimerTraits, mode: LeaseMode): BackendCheck => {
  const name = timerName(mode)
  const consequence = mode === 'direct' ? 'an expired box runs until a cleanup' : 'a box runs on while the coordinator is down'
  if (state === 'armed') return ok(`the ${name} is armed`)
  if (state === 'none') return skipped(`${provider.name} has no ${name}, so ${consequence}`)
  if (state === 'unarmed') return failed(`the ${name} is not armed, so ${consequence}: ${detail}. ${timerFix(provider)}`, 'backstop')
  if (state === 'unreadable') return failed(`the ${name} could not be read: ${detail}. Fix that, and repeat the test`, 'unreadable')
  return skipped(`${detail || `the provider does not report the ${name}`}; if the ${name} is unarmed, ${consequence}`)
}
