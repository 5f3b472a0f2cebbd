/** Parses the values that flags and `.leasehold.yml` share. */
import { InvalidArgumentError } from 'commander'
import { parseDuration } from '../../lib/duration.ts'

const refuse = (problem: string): never => {
  throw new InvalidArgumentError(problem)
}

/** Milliseconds, above zero. */
export const positiveDuration = (text: string): number => {
  if (text.trim() === '') return refuse('It is empty: use a number and a unit, such as 90s, 30m or 2h.')
  const result = parseDuration(text)
  if (!result.ok) return refuse(result.problem)
  return result.milliseconds > 0 ? result.milliseconds : refuse('It must be longer than zero.')
}

/** Whole seconds, one at least: what the API counts in. */
export const wholeSeconds = (text: string): number => {
  const milliseconds = positiveDuration(text)
  return milliseconds % 1000 === 0 ? milliseconds / 1000 : refuse('It must be whole seconds.')
}

/** Milliseconds, zero included. */
export const duration = (text: string): number => {
  const result = parseDuration(text)
  if (!result.ok) return refuse(result.problem)
  return result.milliseconds >= 0 ? result.milliseconds : refuse('It must not be negative.')
}

export const wholeNumber =
  (minimum: number, maximum = Number.MAX_SAFE_INTEGER) =>
  (text: string): number => {
    const value = /^\d{1,16}$/.test(text) ? Number(text) : Number.NaN
    if (value >= minimum && value <= maximum) return value
    return refuse(
      maximum === Number.MAX_SAFE_INTEGER
        ? `It must be a whole number, at least ${minimum}.`
        : `It must be a whole number from ${minimum} to ${maximum}.`,
    )
  }

/** Collects `key=value` of a repeatable option. */
export const keyValue = (text: string, before: Record<string, string> = {}): Record<string, string> => {
  const at = text.indexOf('=')
  if (at < 1) return refuse('Expected key=value.')
  if (Object.hasOwn(before, text.slice(0, at))) return refuse(`The key "${text.slice(0, at)}" is given twice.`)
  return { ...before, [text.slice(0, at)]: text.slice(at + 1) }
}

export const gigabytes = (text: string): number => wholeNumber(1, 65_536)(text.replace(/\s*g(i?b)?$/i, ''))

export const bytes = (text: string): number => {
  const [, amount, unit = '', binary] = /^(\d+(?:\.\d+)?) ?(?:([kmg])(i)?b?|b)$/i.exec(text.trim()) ?? []
  if (amount === undefined) throw new InvalidArgumentError('Use a number and a unit, such as 200MB or 2GB.')
  return Number(amount) * (binary ? 1024 : 1000) ** ['', 'k', 'm', 'g'].indexOf(unit.toLowerCase())
}

/** A negated pattern would override .gitignore, and send files such as .env. */
export const excludePattern = (text: string): string => {
  if (/^$|^!|[\n\0]/.test(text)) throw new InvalidArgumentError('Use one .gitignore pattern that does not start with "!".')
  return text
}
