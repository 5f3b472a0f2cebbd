/**
 * The import rule of ARCHITECTURE.md, "Modules", as a function. The linter holds the same rule in the editor; rooms.test.ts
 * proves that both say the same.
 */
import { posix } from 'node:path'

export const rooms = [
  'lib',
  'model',
  'store',
  'providers',
  'guard',
  'telemetry',
  'engine',
  'prune',
  'api',
  'client',
  'box',
  'runners',
  'cli',
] as const
export type Room = (typeof rooms)[number]

const mayImport: Record<Room, readonly Room[]> = {
  lib: [],
  model: ['lib'],
  store: ['lib', 'model'],
  providers: ['lib', 'model'],
  guard: ['lib', 'model'],
  telemetry: ['lib', 'model'],
  engine: ['lib', 'model', 'store'],
  prune: ['lib', 'model', 'store', 'engine'],
  api: ['lib', 'model', 'store', 'providers', 'guard', 'telemetry', 'engine', 'prune'],
  client: ['lib', 'model'],
  box: ['lib', 'model', 'store', 'client'],
  runners: ['lib', 'model', 'telemetry', 'client', 'box'],
  cli: ['lib', 'model', 'store', 'guard', 'telemetry', 'engine', 'prune', 'client', 'box', 'runners'],
}

const contract = 'src/providers/contract.ts'

const registry = 'src/providers/registry.ts'

const isRoom = (name: string | undefined): name is Room => rooms.some((room) => room === name)

const roomOf = (file: string): Room | null => {
  const name = /^src\/([^/]+)\//.exec(file)?.[1]
  return isRoom(name) ? name : null
}

/** `src/providers/docker/x.ts`: docker; the contract and its neighbours: null. */
const providerOf = (file: string): string | null => /^src\/providers\/([^/]+)\//.exec(file)?.[1] ?? null

const isServe = (file: string): boolean => file.startsWith('src/cli/serve/')

/** The folders of `src/engine`, lowest first. `.` stands for its top-level files, other than `engine.ts`. */
const engineLayers = [
  ['.', 'backends', 'budget', 'identity', 'pipeline', 'reports'],
  ['keeping'],
  ['remove'],
  ['groups'],
  ['provision'],
  ['fleet'],
  ['hosts'],
  ['leases'],
  ['backstop'],
  ['sweep'],
  ['installation'],
  ['background'],
  ['cost'],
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

/** Why an import within `src/engine` breaks the order of its layers, or null. The linter does not check this rule. */
export const whyUpward = (from: string, specifier: string): string | null => {
  const names = [from, posix.join(posix.dirname(from), specifier)].map(layerName)
  if (!specifier.startsWith('.') || names.includes(undefined)) return null
  const [own, target] = names.map((name) => engineLayers.findIndex((layer) => layer.includes(name as string))) as [number, number]
  if (own < 0 || target < 0) return 'add the new folder to engineLayers'
  return target > own ? `${names[1]} is in a higher layer than ${names[0]}` : null
}

const whyNotFile = (from: string, to: string): string | null => {
  if (to === 'src/main.ts') return 'nothing imports the composition root'
  const [room, target] = [roomOf(from), roomOf(to)]
  if (room === null || target === null || room === target) {
    const [own, other] = [providerOf(from), providerOf(to)]
    const isShared = other === 'cloud' || (from === contract && other === 'contract') || from === registry
    return room === 'providers' && other !== null && own !== other && !isShared ? 'a provider knows no other provider' : null
  }
  if (isServe(from) || mayImport[room].includes(target)) return null
  if (target === 'providers') {
    if (room === 'engine' && to === contract) return null
    if (room === 'prune' && providerOf(to) === 'swarm') return null
    if (room === 'box' && (to === registry || to === `src/providers/${providerOf(to)}/enter.ts`)) return null
    if (room === 'cli' && [contract, registry, 'src/providers/simulated/cloud.ts'].includes(to)) return null
  }
  return `${room} must not import ${target}`
}

const whyNotPackage = (from: string, name: string): string | null => {
  const room = roomOf(from)
  if (name === 'typebox' && room !== 'api') return 'typebox is for api only'
  if (room === 'model' && name.startsWith('node:')) return 'model is pure'
  const heavy = /^(fastify|@fastify|kysely|pg|pino)$/.test(name)
  return room === 'cli' && heavy && !isServe(from) ? 'only serve loads the packages of the server' : null
}

/**
 * Why a file must not import what a specifier names, or null.
 * @param from path of the importing file from the root of the checkout, with `/`
 */
export const whyForbidden = (from: string, specifier: string): string | null =>
  specifier.startsWith('.')
    ? whyNotFile(from, posix.join(posix.dirname(from), specifier))
    : whyNotPackage(from, specifier.startsWith('node:') ? specifier : (specifier.split('/')[0] as string))
