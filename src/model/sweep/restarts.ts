/** An orphan that keeps changing never finishes its quarantine, so it needs manual review. */

export interface Restarts {
  count: number
  /** The keys of the tags whose change caused the latest restart. */
  tags: readonly string[]
}

interface Tagged {
  nativeId?: string
  labels?: Readonly<Record<string, string>> | null
}

const restartsBeforeReview = 3

export const countRestart = (earlier: Restarts | undefined, before: readonly Tagged[], now: readonly Tagged[]): Restarts => {
  const changed = now.flatMap(({ nativeId, labels }) => {
    const old = before.find((one) => one.nativeId === nativeId)?.labels
    return old && labels ? Object.keys({ ...old, ...labels }).filter((key) => old[key] !== labels[key]) : []
  })
  return { count: (earlier?.count ?? 0) + 1, tags: [...new Set(changed)].toSorted() }
}

export const keepsRestarting = (restarts: Restarts | undefined): restarts is Restarts => (restarts?.count ?? 0) >= restartsBeforeReview

export const restartsText = ({ count, tags }: Restarts): string => {
  const changed = tags.length === 0 ? 'a name, tag or attachment' : `the ${tags.length === 1 ? 'tag' : 'tags'} ${tags.join(', ')}`
  return `Needs manual review: its quarantine has restarted ${count} times, most recently because ${changed} changed.`
}
