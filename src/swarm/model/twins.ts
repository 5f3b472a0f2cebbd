/**
 * Checks names before any change. Swarm names are case-insensitive while labels and filters are not, so names that differ only in case
 * conflict.
 */
import { type SwarmKind, nameProblem, releaseName } from '../../model/swarm/names.ts'

export interface NamedObject {
  kind: SwarmKind
  name: string
}

export interface NameCheck {
  release: string
  /** All objects that the release is about to have. */
  planned: readonly NamedObject[]
  /** The names of all recorded releases on the Swarm, with or without this one. */
  releases: readonly string[]
  /** All live objects on the Swarm, whoever owns them. */
  present: readonly NamedObject[]
}

/** A release's name is a label and part of its objects' names. Its records are named by uid, so they add no limit. */
const longestRelease = 63

const sameButCase = (a: string, b: string): boolean => a !== b && a.toLowerCase() === b.toLowerCase()

/** One sentence for each problem with the names. */
export const nameProblems = ({ release, planned, releases, present }: NameCheck): string[] => {
  const problems: string[] = []
  if (!releaseName.test(release) || release.length > longestRelease)
    problems.push(`"${release}" is not a valid release name: use at most ${longestRelease} letters, digits, "_" and "-"`)
  for (const other of new Set(releases)) {
    if (sameButCase(other, release)) problems.push(`release "${other}" already exists and differs from "${release}" only in case`)
  }
  // Volume names are local to a node and case-sensitive.
  const compared = [...planned, ...present].filter((one) => one.kind !== 'volume')
  const names = new Map<string, Set<string>>()
  for (const { kind, name } of compared) {
    const key = `${kind}/${name.toLowerCase()}`
    names.set(key, (names.get(key) ?? new Set()).add(name))
  }
  for (const { kind, name } of planned) {
    const problem = nameProblem(kind, name)
    if (problem !== null) problems.push(problem)
    if (kind === 'volume') continue
    for (const twin of names.get(`${kind}/${name.toLowerCase()}`) ?? []) {
      if (twin !== name) problems.push(`the ${kind} names "${name}" and "${twin}" conflict, because Swarm names are case-insensitive`)
    }
  }
  return [...new Set(problems)]
}
