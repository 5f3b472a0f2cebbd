/** The label that lets two services write to one volume at once. Its value is `true`, or the names of the partners. */
import { labelOf, nameIn } from '../diff/observed.ts'
import { valueAt, type JsonMap } from '../../../lib/yaml/document.ts'
import { namespaceLabel } from './stamp.ts'

export const sharingLabel = 'leasehold-shared-volumes'

const valueIn = (spec: JsonMap): string => {
  const value = labelOf(spec, sharingLabel) ?? valueAt(spec, ['TaskTemplate', 'ContainerSpec', 'Labels', sharingLabel])
  return typeof value === 'string' ? value : 'false'
}

const namesIn = (value: string): string[] => (['true', 'false'].includes(value) ? [] : value.split(',').map((name) => name.trim()))

/** Another spelling of a boolean is a mistake, not the name of a service. */
export const isSharingValue = (value: string): boolean =>
  namesIn(value).every((name) => /^[a-z0-9][\w.-]*$/i.test(name) && !/^(?:true|false|yes|no|on|off|[01])$/i.test(name))

const partnersOf = (spec: JsonMap): string[] => namesIn(valueIn(spec))

/** A partner in the same stack needs no prefix. */
const namesPartner = (spec: JsonMap, other: JsonMap): boolean =>
  partnersOf(spec).some((name) => [name, `${labelOf(spec, namespaceLabel)}_${name}`].includes(nameIn(other)))

export type Sharing = 'by-name' | 'with-all' | 'none'

/** The label on either service counts, because git can no longer label a dropped one. */
export const sharingOf = (service: JsonMap, other: JsonMap): Sharing => {
  if (namesPartner(service, other) || namesPartner(other, service)) return 'by-name'
  return valueIn(service) === 'true' || valueIn(other) === 'true' ? 'with-all' : 'none'
}

/** The advised values keep the partners that each service already names. */
export const sharingAdvice = (services: readonly JsonMap[], partnersFor: (service: JsonMap) => readonly string[]): string => {
  const byValue = Map.groupBy(services, (service) => [...new Set([...partnersOf(service), ...partnersFor(service)])].join(','))
  const labels = [...byValue].map(([value, all]) => `${sharingLabel}: "${value}" in the deploy.labels of ${all.map(nameIn).join(', ')}`)
  return `for shared files, never a database, set ${labels.join(' and ')}`
}
