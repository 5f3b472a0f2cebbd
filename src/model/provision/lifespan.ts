/** A service's maximum lifespan, beyond which no backstop can be postponed. */
import { iso } from '../../lib/iso-time.ts'

/** Thrown by a write that moved a box's deadline only as far as the lifespan allows. */
export class LifespanError extends Error {
  /** When the service destroys the box, in ms. */
  readonly at: number

  constructor(at: number) {
    super(`the organization's maximum lifespan will destroy the sandbox at ${iso(at)}. Copy its data before then`)
    this.at = at
  }
}
