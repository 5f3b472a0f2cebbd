/** Why the controller cannot start. `invalid_settings`: its settings, its credentials or the project must change. */
export class RunnersError extends Error {
  readonly code: 'invalid_settings' | 'start_failed'

  constructor(code: RunnersError['code'], message: string) {
    super(message)
    this.code = code
  }
}

export const invalidSettings = (message: string): RunnersError => new RunnersError('invalid_settings', message)

/** The cloud refused a box for lack of quota or capacity. */
export class NoCapacity extends Error {}
