/** Evaluates Composer's version constraints, to the precision of a minor release. */

export const preferredPhp = '8.5'

/** The releases whose official images can run the drafted install. */
export const supportedPhp = [preferredPhp, '8.4', '8.3', '8.2', '8.1']

/** In order of preference. */
const releases = [...supportedPhp, '8.6', '8.0', '7.4', '7.3', '7.2', '7.1', '7.0', '5.6']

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
export const choosePhp = (constraints: string[]): string | undefined =>
  constraints.length === 0 ? undefined : releases.find((release) => constraints.every((one) => satisfies(release, one)))
