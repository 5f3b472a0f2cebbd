/**
 * Release ownership: the owner id `cd/<controller>/<application>`, and the stamp `<owner id>:release/<name>`. Both are parsed strictly.
 * Anything that does not match exactly is unowned, and an unowned release is never pruned.
 */
import type { ReleaseName } from './record-names.ts'
import { applicationName } from './names.ts'

export const defaultControllerId = 'default'
const longestControllerId = 40
const ownerPrefix = 'cd/'
const stampKind = 'release'

/** An empty controller id means `default`, both when writing and when reading. */
export const controllerIdOf = (given: string): string => (given === '' ? defaultControllerId : given)

/** Why the controller id is invalid; null if it is valid. */
export const controllerIdProblem = (text: string): string | null => {
  if (text === '') return 'the controller id must not be empty'
  if (/[/:]/.test(text)) return `the controller id "${text}" contains "/" or ":"`
  if (/[\p{White_Space}\uFEFF]/u.test(text)) return `the controller id "${text}" contains whitespace`
  return text.length > longestControllerId ? `the controller id "${text}" is longer than ${longestControllerId} characters` : null
}

/**
 * Why the id cannot be part of the name of its registration config; null if it can. Checked before any change.
 * @param text a valid controller id
 */
export const controllerNameProblem = (text: string): string | null =>
  /^[A-Za-z0-9._-]*[A-Za-z0-9]$/.test(text)
    ? null
    : `the controller id "${text}" cannot be registered on a Swarm: use letters, digits, ".", "_" and "-", ending with a letter or digit`

/**
 * `cd/<controller>/<application>`
 * @throws for an invalid controller id or application name
 */
export const ownerId = (controller: string, application: string): string => {
  const id = controllerIdOf(controller)
  const problem = controllerIdProblem(id)
  if (problem !== null) throw new Error(problem)
  if (!applicationName.test(application)) throw new Error(`"${application}" is not a valid application name`)
  return `${ownerPrefix}${id}/${application}`
}

/** The application in an owner id of this controller; null for any other id. */
export const applicationOf = (owner: string, controller: string): string | null => {
  const prefix = `${ownerPrefix}${controllerIdOf(controller)}/`
  if (!owner.startsWith(prefix)) return null
  const rest = owner.slice(prefix.length)
  return rest === '' || rest.includes('/') ? null : rest
}

/** The controller in an owner id; null for any other form, such as `apply/…`. */
export const controllerOf = (owner: string): string | null => {
  const controller = /^cd\/([^/]+)\/[^/]+$/.exec(owner)?.[1]
  return controller !== undefined && controllerIdProblem(controller) === null ? controller : null
}

/** Why the owner id cannot be written; null if it can. */
export const ownerProblem = (owner: string): string | null =>
  owner.includes(':') ? `the owner id "${owner}" contains ":", which is reserved as the separator before the resource name` : null

/**
 * The full stamp `<owner id>:release/<name>`.
 * @throws for an owner id that contains `:`
 */
export const stampOf = (owner: string, release: string): string => {
  const problem = ownerProblem(owner)
  if (problem !== null) throw new Error(problem)
  return `${owner}:${stampKind}/${release}`
}

export interface Stamp {
  owner: string
  release: ReleaseName
}

/** Null if the stamp is missing, blank, malformed or of another kind. */
export const parseStamp = (text: string | undefined): Stamp | null => {
  const at = text?.indexOf(':') ?? -1
  if (text === undefined || at <= 0) return null
  const [kind, name, ...more] = text.slice(at + 1).split('/')
  return kind === stampKind && name !== undefined && name !== '' && more.length === 0
    ? { owner: text.slice(0, at), release: name as ReleaseName }
    : null
}

/** A revision's release name and its stamp. */
export interface Stamped {
  release: string
  stamp: string | undefined
}

/**
 * This controller's application that owns the revision. Null if the stamp is missing, copied from another release, of another kind or
 * another controller's.
 */
export const ownedBy = ({ release, stamp }: Stamped, controller: string): string | null => {
  const parsed = parseStamp(stamp)
  return parsed !== null && parsed.release === release ? applicationOf(parsed.owner, controller) : null
}

/** A declared release whose current revision has matching content but no stamp. It is never stamped automatically, so it is reported. */
export const declaredButUnclaimed = (now: string | undefined, contentEqual: boolean): boolean => now === undefined && contentEqual
