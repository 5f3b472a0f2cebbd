import { createHash } from 'node:crypto'

const anyText = '<text>'

const isRecord = (value: unknown): value is Record<string, unknown> => typeof value === 'object' && value !== null && !Array.isArray(value)

/** Replaces every string that contains whitespace with a wildcard, so that messages can be reworded. */
export const withoutProse = (value: unknown): unknown =>
  JSON.parse(JSON.stringify(value), (_key, one: unknown) => (typeof one === 'string' && /\s/.test(one) ? anyText : one))

/** Lists what `before` has and `after` has lost or changed. Added fields, added items and another order of items are fine. */
export const losses = (before: unknown, after: unknown, path = ''): string[] => {
  if (isRecord(before) && isRecord(after)) return Object.keys(before).flatMap((key) => losses(before[key], after[key], `${path}.${key}`))
  if (Array.isArray(before) && Array.isArray(after))
    return before.flatMap((item, index) => {
      const inPlace = losses(item, after[index], `${path}[${index}]`)
      return inPlace.length > 0 && after.some((other) => losses(item, other).length === 0) ? [] : inPlace
    })
  if (before === after || (before === anyText && typeof after === 'string')) return []
  return [`${path}: was ${JSON.stringify(before)}, is ${JSON.stringify(after) ?? 'missing'}`]
}

/** The part of a JSON answer that is the same on every run. Lease tokens are derived from stored data, so their hash is too. */
export const outline = (body: unknown): Record<string, unknown> => {
  const object: unknown = Array.isArray(body) ? body[0] : body
  if (!isRecord(object)) return {}
  const { error, leaseToken } = object
  return {
    fields: Object.keys(object),
    ...(typeof error === 'string' && { error }),
    ...(typeof leaseToken === 'string' && { leaseTokenSha256: createHash('sha256').update(leaseToken).digest('hex') }),
  }
}

/** Outlines the first JSON document of a command's output; `events` prints one per line. */
export const outlineOutput = (stdout: string): object => {
  const { leaseTokenSha256: _ofRandomId, ...rest } = outline(
    JSON.parse((stdout.startsWith('{"') ? stdout.split('\n')[0] : stdout) || 'null'),
  )
  return rest
}
