/** What prune reads from the spec of a service, and the one change that it makes to it. */
import { labelOf, labelsIn, nameIn, type LiveObject } from '../diff/observed.ts'
import { isMap, mapOf, type Json, type JsonMap } from '../../../lib/yaml/document.ts'
import { nowhere, removingLabel, type ScaleChange, type ScaledService, type ServiceMode } from './scale-first.ts'

const listOf = (value: Json | undefined): readonly Json[] => (Array.isArray(value) ? value : [])
const templateOf = (spec: JsonMap): JsonMap => mapOf(spec['TaskTemplate'])
const placementOf = (spec: JsonMap): JsonMap => mapOf(templateOf(spec)['Placement'])

/** The containers' stop grace period in ms. Docker's default is 10 s. */
export const stopGraceMs = (spec: JsonMap): number => {
  const nanoseconds = mapOf(templateOf(spec)['ContainerSpec'])['StopGracePeriod']
  return typeof nanoseconds === 'number' ? Math.ceil(nanoseconds / 1e6) : 10_000
}

/** The mount paths of a service's anonymous volumes. Those that only its image declares are not in the spec. */
export const anonymousVolumesOf = (spec: JsonMap): string[] =>
  listOf(mapOf(templateOf(spec)['ContainerSpec'])['Mounts'])
    .map(mapOf)
    .flatMap(({ Type: type, Source: source, Target: target }) =>
      type === 'volume' && !source && typeof target === 'string' ? [target] : [],
    )

const modeOf = (spec: JsonMap): ServiceMode => {
  const mode = mapOf(spec['Mode'])
  if (isMap(mode['ReplicatedJob']) || isMap(mode['GlobalJob'])) return { kind: 'job' }
  if (isMap(mode['Global'])) return { kind: 'global', nowhere: listOf(placementOf(spec)['Constraints']).includes(nowhere) }
  const replicas = mapOf(mode['Replicated'])['Replicas']
  return { kind: 'replicated', replicas: typeof replicas === 'number' ? replicas : 1 }
}

export const scaledService = ({ ID, Spec }: LiveObject): ScaledService => ({
  id: ID,
  name: nameIn(Spec),
  mode: modeOf(Spec),
  mark: labelOf(Spec, removingLabel),
})

/** Applies the change and keeps the rest of the spec as it was read. */
export const scaledSpec = (spec: JsonMap, { to, mark }: ScaleChange): JsonMap => {
  const { [removingLabel]: _, ...labels } = labelsIn(spec)
  const marked = { ...spec, Labels: mark === null ? labels : { ...labels, [removingLabel]: mark } }
  if (to === null) return marked
  if (to.kind === 'replicas') return { ...marked, Mode: { Replicated: { Replicas: to.replicas } } }
  const before = listOf(placementOf(spec)['Constraints'])
  const constraints = to.kind === 'constraint' ? [...before, to.add] : before.filter((one) => one !== to.remove)
  return { ...marked, TaskTemplate: { ...templateOf(spec), Placement: { ...placementOf(spec), Constraints: constraints } } }
}
