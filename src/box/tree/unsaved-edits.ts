/** A checkout's entries in the record of unsaved results. */
import type { UnsavedEdits } from '../../model/repo/unsaved.ts'
import type { Entry, UnsavedRecord } from '../../store/unsaved.ts'

export interface CheckoutEdits {
  unsaved: UnsavedRecord
  /** Identifies the checkout in that record. */
  checkout: string
}

export const newEdits = ({ checkout }: CheckoutEdits, root: string): UnsavedEdits => ({
  kind: 'edits',
  checkout,
  root,
  state: 'unfinished',
})

export const abandonedEdits = async ({ unsaved, checkout }: CheckoutEdits): Promise<Entry<UnsavedEdits>[]> =>
  (await unsaved.abandoned()).filter(
    (entry): entry is Entry<UnsavedEdits> => entry.result.kind === 'edits' && entry.result.checkout === checkout,
  )

export const fetchCommandText = (slug: string): string => `Fetch them with "leasehold run --id ${slug} --sync-back"`

/** A sync ends the entries whose edits a conflict saved at home, and reports the others once. @returns warnings */
export const settleAfterSync = ({ unsaved }: CheckoutEdits, entries: readonly Entry<UnsavedEdits>[], slug: string): string[] => {
  for (const entry of entries) {
    if (entry.result.state === 'conflict') unsaved.update(entry, null)
    if (entry.result.state === 'unfinished')
      unsaved.update(entry, { ...entry.result, state: 'reported', base: undefined, branch: undefined })
  }
  if (!entries.some(({ result }) => result.state === 'unfinished')) return []
  return ['an earlier --sync-back did not finish, so any files that its command created are only in the box. ' + fetchCommandText(slug)]
}
