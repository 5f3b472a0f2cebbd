/** What happens when a command asks for a box that has stopped. */

/** `resumed`: the box was paused. `repaired`: it got new containers on its volumes. */
export type Started = 'restarted' | 'resumed' | 'repaired'

export interface Start {
  outcome: Started
  /** A hold on the box, which blocks only its deletion. */
  holdID?: string
}

/** The answer of the API. */
export type Stopped =
  | Start
  /** Its files can be read through the access that comes with this. */
  | { outcome: 'readable' }
  | { outcome: 'dead'; why: string }

/** The result of renewing, restarting or waking a box. */
export type Wake =
  /** The box needed no start, or the caller's next request will report why it gets none. */
  | { outcome: 'not-started' }
  | Start
  /** A retry may succeed, so the box keeps its reuse name. */
  | { outcome: 'failed'; why: string }
  /** The reason is lasting, so a reuse takes a new box. */
  | { outcome: 'dead'; why: string }

export const notStarted = { outcome: 'not-started' } as const

export const hasStarted = (wake: Wake): wake is Start => wake.outcome !== 'not-started' && !('why' in wake)

/** A caller that names its box cannot take another, so any failure ends its command. Null if the box needed no start. */
export const stoppedOf = (wake: Wake): Stopped | null => {
  if ('why' in wake) return { outcome: 'dead', why: wake.why }
  return hasStarted(wake) ? wake : null
}

/** Whether the box's files can be read after it has stopped. This goes by name, because a coordinator's client loads no provider. */
export const keepsFiles = ({ provider }: { provider: string }): boolean => provider === 'docker' || provider === 'process'

/** What a box stores: the files of its working folder, and the data of its services. */
export type Contents = 'files' | 'service-data'

const startTexts: Record<Started, string> = {
  resumed: 'was paused, and was resumed',
  restarted: 'had stopped, and was started again: it has its files, but its processes are gone',
  repaired:
    "had lost containers, as after a prune, and got new ones from the current images: it has its working folder and its services' volumes, but no other file of those containers",
}

export const restartText = (leaseID: string, { outcome, holdID }: Start): string =>
  `the box of ${leaseID} ${startTexts[outcome]}${holdID === undefined ? '' : `. It is still held by ${holdID}`}`

/** Names `stop` as advice, and what it deletes besides the box. */
export const stopAdvice = ({ id, services }: { id: string; services?: unknown }): string =>
  `"leasehold stop ${id}"${services ? " (this also deletes its services' data)" : ''}`

export const copyAdvice = (leaseID: string): string => `Copy its files with "leasehold cp ${leaseID}:PATH ."`
