/** Who may retain a box whose lease has ended and whose deletion or wipe is blocked. Retaining it gives access to its files again. */

export interface ReopenFacts {
  /** The hold, freeze or stop that applies. */
  block: string | null
  /** A sign at the provider blocks the removal. */
  hasSign: boolean
  caller: 'operator' | 'owner' | 'lease-token'
  allowsRetain: boolean
}

/** A held box may be evidence, so only an operator can open it. */
export const decideReopen = ({
  block,
  hasSign,
  caller,
  allowsRetain,
}: ReopenFacts): 'reopen' | 'not-kept' | 'needs-operator' | 'needs-owner' => {
  if (block === null && !hasSign) return 'not-kept'
  if (caller === 'operator') return 'reopen'
  if (block !== null || !allowsRetain) return 'needs-operator'
  return caller === 'owner' ? 'reopen' : 'needs-owner'
}
