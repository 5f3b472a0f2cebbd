/** What this module takes from the program that uses it. */
import type { Environment } from '../box/context.ts'

export interface Surroundings {
  environment: Environment
  /** The working folder. */
  folder: string
  home: string
  /** Asks a question and returns the line that was typed. Missing if there is no terminal. */
  ask?: (question: string) => Promise<string>
}

export interface Caller {
  io: Surroundings
  warn: (text: string) => void
  /** For a warning whose cause may come up more than once. */
  warnOnce: (text: string) => void
  /** The caller runs these when it is done, the last one first. */
  atEnd: (() => Promise<void>)[]
}
