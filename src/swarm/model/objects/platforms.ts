/** The platforms of a service's image. Swarm schedules its tasks only on nodes that match one of them. */
import { valueAt, type JsonMap } from '../../../lib/yaml/document.ts'
import { admittedNodes } from './constraints.ts'
import type { PlacementNode } from './placement.ts'

export interface Platform extends JsonMap {
  Architecture: string
  OS: string
}

/** Nodes report the kernel's name of an architecture. Swarm translates only these. */
const architectures: Readonly<Record<string, string>> = { x86_64: 'amd64', aarch64: 'arm64' }
const normalized = (architecture: string): string => architectures[architecture] ?? architecture

/** An attestation is listed as the platform `unknown`. No node reports `arm`, but `armv7l` or the like, so it is left open. */
export const swarmPlatforms = (listed: readonly { architecture: string; os: string }[]): Platform[] =>
  listed
    .filter(({ os }) => os !== 'unknown')
    .map(({ architecture, os }) => ({ Architecture: architecture === 'arm' ? '' : architecture, OS: os }))

export const platformsOf = (service: JsonMap): Platform[] =>
  (valueAt(service, ['TaskTemplate', 'Placement', 'Platforms']) ?? []) as Platform[]

export const withPlatforms = (service: JsonMap, Platforms: Platform[]): JsonMap => {
  if (Platforms.length === 0) return service
  const task = service['TaskTemplate'] as JsonMap
  return { ...service, TaskTemplate: { ...task, Placement: { ...(task['Placement'] as JsonMap), Platforms } } }
}

const matches = ({ Architecture, OS }: Platform, { attributes }: Pick<PlacementNode, 'attributes'>): boolean =>
  (!Architecture || normalized(Architecture) === normalized(attributes.get('node.platform.arch') ?? '')) &&
  (!OS || OS === attributes.get('node.platform.os'))

/** If the platforms match no node that the constraints admit, they would only stop a service that may run under emulation. */
export const admitsPlatforms = (service: JsonMap, platforms: readonly Platform[], nodes: readonly PlacementNode[]): boolean => {
  const current = nodes.filter(({ rejoinedAs }) => rejoinedAs === undefined)
  return admittedNodes(service, current).some((node) => platforms.some((one) => matches(one, node)))
}
