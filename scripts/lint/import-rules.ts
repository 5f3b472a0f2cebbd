/** What each module may import. The linter applies these rules to every file in `src`. */
import { posix } from 'node:path'

const contract = 'providers/contract.ts'
const registry = 'providers/registry.ts'

/** What each folder of `src` may import besides itself: folders or files, in which `*` stands for one name. */
const mayImport: Record<string, readonly string[]> = {
  lib: [],
  model: ['lib'],
  store: ['lib', 'model'],
  providers: ['lib', 'model'],
  guard: ['lib', 'model'],
  telemetry: ['lib', 'model'],
  engine: ['lib', 'model', 'store', contract],
  swarm: ['lib', 'model', 'store', 'engine', contract],
  api: ['lib', 'model', 'store', 'providers', 'guard', 'telemetry', 'engine', 'swarm'],
  plugin: ['lib', 'model', 'guard', 'providers'],
  client: ['lib', 'model'],
  box: ['lib', 'model', 'store', 'client', registry, 'providers/*/enter.ts'],
  leasing: ['lib', 'model', 'store', 'client', 'box', registry],
  'leasing/direct': ['guard', 'engine', 'api'],
  library: ['lib', 'model', 'client', 'box', 'leasing'],
  runners: ['lib', 'model', 'telemetry', 'client', 'box', 'leasing'],
  cli: [
    'lib',
    'model',
    'store',
    'guard',
    'telemetry',
    'engine',
    'swarm',
    'client',
    'box',
    'leasing',
    'runners',
    contract,
    registry,
    'providers/simulated/cloud.ts',
  ],
  'cli/serve': ['api', 'providers'],
}

export const hasRules = (folder: string): boolean => Object.hasOwn(mayImport, folder)

const isIn = (file: string, place: string): boolean => {
  const names = file.split('/')
  return `src/${place}`.split('/').every((name, at) => name === '*' || name === names[at])
}

const moduleOf = (file: string): string | null => /^src\/([^/]+)\//.exec(file)?.[1] ?? null

/** `src/providers/docker/x.ts`: docker; the contract and its neighbours: null. */
const providerOf = (file: string): string | null => /^src\/providers\/([^/]+)\//.exec(file)?.[1] ?? null

/** The folders of `src/engine`, lowest first. `.` stands for its top-level files, other than `engine.ts`. */
const engineLayers = [
  ['.', 'backends', 'budget', 'identity', 'pipeline', 'reports'],
  ['keeping'],
  ['remove'],
  ['groups'],
  ['provision'],
  ['fleet'],
  ['hosts'],
  ['cost'],
  ['leases'],
  ['backstop'],
  ['sweep'],
  ['installation'],
  ['background'],
  ['explain'],
  ['receipt'],
  ['admin'],
  ['notify'],
  ['engine.ts'],
  ['direct'],
]

const layerName = (file: string): string | undefined => {
  const [, folder, name] = /^src\/engine\/(?:([^/]+)\/|(.+))/.exec(file) ?? []
  return folder ?? (name === undefined || name === 'engine.ts' ? name : '.')
}

/** Why an import within `src/engine` breaks the order of its layers, or null. */
const whyUpward = (from: string, specifier: string): string | null => {
  const names = [from, posix.join(posix.dirname(from), specifier)].map(layerName)
  if (!specifier.startsWith('.') || names.includes(undefined)) return null
  const [own, target] = names.map((name) => engineLayers.findIndex((layer) => layer.includes(name as string))) as [number, number]
  if (own < 0 || target < 0) return 'add the new folder to engineLayers'
  return target > own ? `${names[1]} is in a higher layer than ${names[0]}` : null
}

const whyNotFile = (from: string, to: string): string | null => {
  if (to === 'src/main.ts') return 'nothing imports the composition root'
  const [own, target] = [moduleOf(from), moduleOf(to)]
  if (own === 'providers' && target === own) {
    const other = providerOf(to)
    const isShared = other === 'cloud' || (isIn(from, contract) && other === 'contract') || isIn(from, registry)
    return other === null || other === providerOf(from) || isShared ? null : 'a provider must not import another provider'
  }
  if (isIn(from, 'swarm/model'))
    return ['lib', 'model', 'swarm/model'].some((place) => isIn(to, place)) ? null : `swarm/model must not import ${to}`
  if (own === null || own === target) return null
  const allowed = Object.entries(mayImport).flatMap(([place, targets]) => (isIn(from, place) ? targets : []))
  return allowed.some((place) => isIn(to, place)) ? null : `${own} must not import ${to}`
}

const whyNotPackage = (from: string, name: string): string | null => {
  if (name === 'typebox' && !isIn(from, 'api')) return 'typebox is slow to load, so only api may import it'
  const isModel = isIn(from, 'model') || isIn(from, 'swarm/model')
  if (isModel && name.startsWith('node:')) return 'model is pure: take what it needs as an argument'
  const isHeavy = /^(fastify|@fastify|kysely|pg|pino)$/.test(name)
  const startsQuickly = ['cli', 'leasing', 'library'].some((place) => isIn(from, place)) && !isIn(from, 'cli/serve')
  return isHeavy && startsQuickly ? 'only serve loads the packages of the server' : null
}

/** Why a file must not import what a specifier names, or null. @param from its path from the root of the checkout */
export const whyForbidden = (from: string, specifier: string): string | null => {
  if (!from.startsWith('src/')) return null
  if (!specifier.startsWith('.')) return whyNotPackage(from, specifier.split('/')[0] as string)
  return whyNotFile(from, posix.join(posix.dirname(from), specifier)) ?? whyUpward(from, specifier)
}
