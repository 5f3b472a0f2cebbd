/** How work in a box fails. */

export type BoxErrorCode =
  /** The caller's options or files are unusable. */
  | 'invalid_input'
  /** Another repository or process has the lease's claim. */
  | 'claim_refused'
  | 'claim_failed'
  | 'create_failed'
  /** The lease ended before the work was done. */
  | 'lease_ended'
  /** The provider reports that the box cannot be entered. */
  | 'box_dead'
  | 'login_failed'
  | 'setup_failed'
  | 'service_failed'
  /** A script did not start, so it changed nothing. */
  | 'box_unreachable'
  /** A script or command may have started. */
  | 'connection_lost'
  | 'script_failed'
  | 'sync_failed'
  | 'transfer_failed'
  | 'file_not_found'
  | 'install_failed'
  | 'approval_needed'
  /** The caller has released the box, or detached from it. */
  | 'box_closed'
  | 'start_failed'
  | 'command_not_found'
  | 'command_not_executable'
  | 'detached_running'
  | 'kill_failed'
  | 'tunnel_failed'

export class BoxError extends Error {
  readonly code: BoxErrorCode
  /** The cause alone, without the lease and the next step. */
  readonly why: string
  /** The exit status of a failed script. */
  readonly status: number | null

  constructor(code: BoxErrorCode, message: string, { why = message, status = null }: { why?: string; status?: number | null } = {}) {
    super(message)
    this.name = 'BoxError'
    this.code = code
    this.why = why
    this.status = status
  }
}

export const hasCode = (error: unknown, ...codes: BoxErrorCode[]): error is BoxError =>
  error instanceof BoxError && codes.includes(error.code)

export const invalidInput = (message: string): BoxError => new BoxError('invalid_input', message)

/** The message is for the command line, and `why` for a caller without flags. @param problem a sentence without its subject */
export const invalidSync = (problem: string, advice = { flags: '', options: '' }): BoxError =>
  new BoxError('invalid_input', `--sync ${problem}${advice.flags}`, { why: `sync ${problem}${advice.options}` })
