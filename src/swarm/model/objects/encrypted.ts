/**
 * Decrypted variables. A release is rendered with placeholders, so that no error can quote a value. They are filled in last, and only in the
 * environment of services. A label names those variables, so that plans and records mask them also after git has dropped them.
 */
import { labelOf } from '../diff/observed.ts'
import type { JsonMap } from '../../../lib/yaml/document.ts'
import type { ReleaseObjects, ServiceSpec } from './types.ts'

export const encryptedLabel = 'leasehold.encrypted'
const placeholder = /<encrypted:\w+:\d+>/g

/** Plain text by placeholder. */
export type Placeholders = Map<string, string>

export const addPlaceholder = (placeholders: Placeholders, name: string, value: string): string => {
  const text = `<encrypted:${name.replaceAll(/\W/g, '_')}:${placeholders.size}>`
  placeholders.set(text, value)
  return text
}

/** The variables of a service whose values were decrypted. */
export const encryptedNames = (spec: JsonMap): string[] => labelOf(spec, encryptedLabel)?.split('=') ?? []

const filled = (service: ServiceSpec, placeholders: Placeholders): ServiceSpec => {
  const { ContainerSpec: container } = service.TaskTemplate
  const names = new Set<string>()
  const variables = (container.Env ?? []).map((entry) => {
    const [name = ''] = entry.split('=', 1)
    const fill = (text: string): string => (placeholders.has(text) && names.add(name) ? (placeholders.get(text) as string) : text)
    return name + entry.slice(name.length).replaceAll(placeholder, fill)
  })
  if (names.size === 0) return service
  // No variable name contains "=".
  const labels = { ...service.Labels, [encryptedLabel]: [...names].join('=') }
  return { ...service, Labels: labels, TaskTemplate: { ...service.TaskTemplate, ContainerSpec: { ...container, Env: variables } } }
}

/** `misplaced` names the encrypted variables that are used outside the environment, where plans would show them. */
export const fillPlaceholders = (objects: ReleaseObjects, placeholders: Placeholders): { objects: ReleaseObjects; misplaced: string[] } => {
  if (placeholders.size === 0) return { objects, misplaced: [] }
  const result = { ...objects, services: objects.services.map((one) => filled(one, placeholders)) }
  const left = JSON.stringify(result).match(placeholder) ?? []
  return { objects: result, misplaced: [...new Set(left.filter((one) => placeholders.has(one)).map((one) => one.split(':')[1] ?? ''))] }
}
