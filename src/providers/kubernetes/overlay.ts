/** The setting `podOverlay`: a partial pod that is merged into each box's manifest. */
import { isDeepStrictEqual } from 'node:util'
import { isMapping } from '../../lib/mapping.ts'
import { ConfigError } from '../contract.ts'

type Mapping = Record<string, unknown>

/** The lists that are merged, with the field that identifies an item. */
const mergeKeys: Record<string, string> = {
  containers: 'name',
  env: 'name',
  volumes: 'name',
  imagePullSecrets: 'name',
  volumeMounts: 'mountPath',
}

const itemsBy = (key: string, list: unknown): Mapping =>
  Object.fromEntries([list ?? []].flat().map((item) => [String(isMapping(item) ? item[key] : item), item]))

/** Mappings are merged, null removes a field, and any other value replaces it. */
export const merged = (base: unknown, overlay: unknown, field = ''): unknown => {
  const key = Object.hasOwn(mergeKeys, field) ? mergeKeys[field] : undefined
  if (key !== undefined && Array.isArray(overlay)) return Object.values(merged(itemsBy(key, base), itemsBy(key, overlay)) as Mapping)
  if (!isMapping(overlay)) return overlay
  const own = isMapping(base) ? base : {}
  const changed = Object.entries(overlay).map(([name, value]): [string, unknown] => [name, merged(own[name], value, name)])
  return Object.fromEntries(Object.entries({ ...own, ...Object.fromEntries(changed) }).filter(([name]) => overlay[name] !== null))
}

const at = (value: unknown, path: readonly string[]): unknown =>
  path.reduce((inner, name, index) => {
    const key = mergeKeys[path[index - 1] ?? '']
    return key !== undefined ? itemsBy(key, inner)[name] : isMapping(inner) ? inner[name] : undefined
  }, value)

const namesAt = (value: unknown, path: readonly string[]): string[] => {
  const [inner, key] = [at(value, path), mergeKeys[path.at(-1) ?? '']]
  return Object.keys(key === undefined ? (inner ?? {}) : itemsBy(key, inner))
}

/** @param pod a manifest without the overlay. @throws ConfigError if the overlay changes what ownership, commands or the guard rely on */
export const checkOverlay = (pod: object, overlay: Mapping, container: string): void => {
  const result = merged(pod, overlay)
  const box = ['spec', 'containers', container]
  const each = (of: unknown, ...path: string[]): string[][] => namesAt(of, path).map((name) => [...path, name])
  const isOwn = (path: string[]): boolean => /^\W*leasehold/i.test(path.at(-1) ?? '')
  const fixed: [paths: string[][], advice: string][] = [
    [[['metadata', 'labels']], "; use the backend's tags"],
    [
      [
        [...box, 'image'],
        [...box, 'workingDir'],
      ],
      "; use the backend's image and folder",
    ],
    [
      each(result, 'spec', 'containers').filter((path) => path.at(-1) !== container),
      `; the container is named ${container}, and a sidecar must be in initContainers with restartPolicy Always`,
    ],
    // The first process signals every process that it sees.
    [['restartPolicy', 'hostPID', 'shareProcessNamespace'].map((name) => ['spec', name]), ''],
    [['command', 'args', 'restartPolicy', 'restartPolicyRules'].map((name) => box.concat(name)), ''],
    [[...each(overlay), ...each(overlay, 'metadata')].filter((path) => !/^(?:spec|metadata|annotations)$/.test(path.at(-1) ?? '')), ''],
    [[...each(pod, 'metadata', 'annotations'), ...each(result, 'metadata', 'annotations')].filter(isOwn), ''],
    [
      [
        ...each(pod, ...box, 'env'),
        ...each(pod, ...box, 'volumeMounts'),
        ...each(pod, 'spec', 'volumes').filter((path) => path.at(-1) !== 'work'),
      ],
      '',
    ],
  ]
  for (const [paths, advice] of fixed)
    for (const path of paths)
      if (!isDeepStrictEqual(at(pod, path), at(result, path))) throw new ConfigError(`podOverlay cannot change ${path.join('.')}${advice}`)
}
