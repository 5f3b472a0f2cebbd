/** One Compose file, valid by the schema, with every short form written out. */
import { mapOf, type JsonMap } from '../../../lib/yaml/document.ts'
import { normalizeFileObject, normalizeNetwork, normalizeVolume } from './normalize-objects.ts'
import { normalizeService, type Surroundings } from './normalize-service.ts'
import { scalarText } from './shapes.ts'
import type { Compose, Problem } from './types.ts'

export const normalizeCompose = (file: JsonMap, around: Surroundings): { compose: Compose; problems: Problem[] } => {
  const problems: Problem[] = []
  const section = <T>(name: string, one: (value: JsonMap, path: string[], key: string) => T): Record<string, T> =>
    Object.fromEntries(Object.entries(mapOf(file[name])).map(([key, value]) => [key, one(mapOf(value), [name, key], key)]))
  const compose: Compose = {
    services: section('services', (value, path) => normalizeService(value, path, around, problems)),
    networks: section('networks', (value, path, key) => normalizeNetwork(value, path, key, problems)),
    volumes: section('volumes', (value, path, key) => normalizeVolume(value, path, key, problems)),
    configs: section('configs', (value, path, key) => normalizeFileObject(value, path, key, problems)),
    secrets: section('secrets', (value, path, key) => normalizeFileObject(value, path, key, problems)),
  }
  return { compose, problems }
}

/** The `env_file` paths in a file, as written, with their positions. */
export const envFilesOf = (file: JsonMap): { path: (string | number)[]; file: string }[] =>
  Object.entries(mapOf(file['services'])).flatMap(([name, service]) => {
    const given = mapOf(service)['env_file']
    if (typeof given === 'string') return [{ path: ['services', name, 'env_file'], file: given }]
    return (Array.isArray(given) ? given : []).map((one, index) => ({ path: ['services', name, 'env_file', index], file: scalarText(one) }))
  })
