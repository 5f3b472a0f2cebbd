/** A poison record is one that cannot be read or verified. It is reported, never modified, and does not affect other releases. */
import type { ReleaseUid } from '../../model/swarm/record-names.ts'

export type PoisonCode =
  | 'bad-name'
  | 'bad-gzip'
  | 'bad-json'
  | 'bad-shape'
  | 'bad-labels'
  | 'unknown-version'
  | 'unsigned'
  | 'unknown-key'
  | 'wrong-signature'
  | 'other-cluster'
  | 'copied'
  | 'stack-label'
  | 'wrong-controller'

export interface Poison {
  code: PoisonCode
  /** The Swarm's id of the config, and its name. */
  id: string
  name: string
  /** The release uid in its name; null if the name has none. */
  uid: ReleaseUid | null
  /** One readable sentence. */
  why: string
}

/** Aborts the reading of one record only. */
export class PoisonError extends Error {
  readonly code: PoisonCode
  constructor(code: PoisonCode, why: string) {
    super(why)
    this.code = code
  }
}
