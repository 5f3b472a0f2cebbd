/** What the functions of this module take from their caller. */
import type { Client } from '../client/index.ts'
import type { Access } from '../model/wire/index.ts'
import type { ClaimStore } from '../store/claims.ts'
import type { Transport } from './transport.ts'

export type Environment = Readonly<Record<string, string | undefined>>

export type Step = 'connect' | 'services' | 'sync' | 'install' | 'download'

export interface Reporter {
  /** Progress, which a quiet caller drops. */
  info(text: string): void
  /** Something that even a quiet caller shows, such as the log of a failed setup script. */
  notice(text: string): void
  warn(text: string, about?: 'transfer'): void
  /** Wraps a step that may take a while. @param detail its latest line of output, or the names of the services */
  during<T>(step: Step, work: Promise<T>, detail?: () => string): Promise<T>
}

export const silentReporter: Reporter = { info() {}, notice() {}, warn() {}, during: (_step, work) => work }

export interface BoxContext {
  client: Client
  claims: ClaimStore
  /** It configures connections. Only a process box inherits it. */
  environment: Environment
  /** The caller's folder. Only a process box runs commands there. */
  folder: string
  reporter: Reporter
  /** Default: `loadTransport`. */
  transport?: (access: Access) => Promise<Transport>
}
