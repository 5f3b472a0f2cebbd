/** Hides the values in a diff, except those of listed fields. Any other may be a secret that no rule recognizes. */
import type { Change } from './changes.ts'
import { changeLine } from './plan-text.ts'

interface Release {
  entries: readonly { changes: readonly Change[] }[]
  text: string
}

const publicFields: ReadonlySet<string> = new Set([
  'Image',
  'Mode',
  'EndpointSpec',
  'Resources',
  'Placement',
  'UpdateConfig',
  'RollbackConfig',
  'RestartPolicy',
])

const isPrivate = (field: string): boolean => !publicFields.has(field.split('.', 1)[0] ?? '')

const maskChange = (change: Change): Change => {
  const { field, from, to } = change
  return isPrivate(field) ? { field, from: from === null ? null : '***', to: to === null ? null : '***' } : change
}

/** A value may span lines, and contain the line of another change, so whole changes are replaced, the longest first. */
const maskText = (text: string, releases: readonly Release[]): string => {
  const changes = releases.flatMap(({ entries }) => entries.flatMap((entry) => entry.changes))
  return changes
    .filter(({ field }) => isPrivate(field))
    .toSorted((a, b) => changeLine(b).length - changeLine(a).length)
    .reduce((masked, change) => masked.replaceAll(`${changeLine(change)}\n`, () => `${changeLine(maskChange(change))}\n`), text)
}

const maskRelease = <R extends Release>(release: R): R => ({
  ...release,
  entries: release.entries.map((entry) => ({ ...entry, changes: entry.changes.map(maskChange) })),
  text: maskText(release.text, [release]),
})

export const maskDiff = <D extends { releases: readonly Release[] | null; text: string | null }>(diff: D): D => ({
  ...diff,
  releases: diff.releases?.map(maskRelease) ?? null,
  text: diff.text && maskText(diff.text, diff.releases ?? []),
})
