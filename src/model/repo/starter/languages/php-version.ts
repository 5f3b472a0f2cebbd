/** Evaluates Composer's version constraints, to the precision of a minor release. */

/** Newest first. A constraint such as ^8.1 also allows later releases, but a project may not have been tried on those. */
const releases = ['8.4', '8.3', '8.2', '8.1', '8.0', '7.4', '7.3', '7.2']

const allows = (release: string, term: string): boolean => {
  const [, operator = '', major, minor, patch] = /^([<>]=?|[~^]|!=)?=?v?(\d+)(?:\.(\d+))?(?:\.(\d+|\*))?/.exec(term) ?? []
  if (major === undefined || operator === '!=') return true
  const [ownMajor = 0, ownMinor = 0] = release.split('.').map(Number)
  const isSameMajor = ownMajor === Number(major)
  const order = ownMajor - Number(major) || ownMinor - Number(minor ?? 0)
  if (operator.startsWith('>')) return order >= 0
  // The image has the latest patch release, which an upper limit within that minor release would exclude.
  if (operator === '<') return order < 0 || (order === 0 && Number(patch) >= 99)
  if (operator === '<=') return order <= 0
  if (operator === '^' || (operator === '~' && patch === undefined)) return isSameMajor && order >= 0
  return minor === undefined ? isSameMajor : order === 0
}

const satisfies = (release: string, constraint: string): boolean =>
  constraint.split(/\|+/).some((range) =>
    range
      .replace(/(\S+) - (\S+)/, '>=$1 <=$2')
      .replaceAll(/([<>=~^]) +/g, '$1')
      .split(/[\s,]+/)
      .every((term) => allows(release, term)),
  )

/** @returns undefined without constraints, or if no known release satisfies them all */
export const newestPhpFor = (constraints: string[]): string | undefined =>
  constraints.length === 0 ? undefined : releases.find((release) => constraints.every((one) => satisfies(release, one)))
