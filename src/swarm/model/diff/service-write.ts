/** What writing a service would do: whether Swarm would reject it, and whether its tasks restart. */
import { isMap, valueAt, type JsonMap } from '../../../lib/yaml/document.ts'
import { hasSameImage } from '../image.ts'
import { specProblems } from '../objects/rules.ts'
import type { ServiceSpec } from '../objects/types.ts'
import { serviceChanges } from './compare.ts'
import type { Listing, LiveObject, Observed } from './observed.ts'

const modeNames = { Global: 'global', ReplicatedJob: 'replicated-job', GlobalJob: 'global-job' }
const modeOf = (spec: JsonMap): string =>
  Object.entries(modeNames).find(([key]) => isMap(valueAt(spec, ['Mode', key])))?.[1] ?? 'replicated'

/** Why Swarm would reject the create or update, with the remedies; null if it would not. Port clashes are checked for the whole application. */
export const whyRejected = (want: ServiceSpec, live: LiveObject | undefined, { networks }: Observed): string | null => {
  const problems = specProblems(want)
  const mode = modeOf(want as unknown as JsonMap)
  if (live !== undefined && modeOf(live.Spec) !== mode)
    problems.push(`Swarm cannot change the mode from ${modeOf(live.Spec)} to ${mode}: rename the service, or remove it first`)
  for (const { Target: name } of want.TaskTemplate.Networks)
    if (name === 'none' || (networks.ok && networks.list.some((one) => one.Name === name && one['Ingress'] === true)))
      problems.push(`Swarm cannot attach a service to network ${name}: remove it from the service's networks`)
  return problems.join('; ') || null
}

const referencedIds = (spec: JsonMap, kind: 'Config' | 'Secret'): string[] => {
  const used = valueAt(spec, ['TaskTemplate', 'ContainerSpec', `${kind}s`])
  return (Array.isArray(used) ? used : []).map((one) => valueAt(one, [`${kind}ID`])).filter((id) => typeof id === 'string')
}

/** A config that was deleted and created again has the same name but a new id, so comparing specs by name misses this. */
export const hasDeadReference = ({ Spec: spec }: LiveObject, { configs, secrets }: Observed): boolean => {
  const isDead = (kind: 'Config' | 'Secret', files: Listing<LiveObject>): boolean =>
    files.ok && referencedIds(spec, kind).some((id) => !files.list.some(({ ID }) => ID === id))
  return isDead('Config', configs) || isDead('Secret', secrets)
}

/** The parts of a spec in which Swarm takes any difference, even in the order of a list, as a reason to replace the tasks. */
export const taskParts = (spec: JsonMap): JsonMap => ({
  TaskTemplate: spec['TaskTemplate'] ?? {},
  EndpointSpec: spec['EndpointSpec'] ?? {},
})

const hasSameTasks = (live: JsonMap, want: JsonMap, networkName: (id: string) => string): boolean =>
  hasSameImage(live, want) && serviceChanges(taskParts(live), taskParts(want), networkName).length === 0

/** Whether an update may replace running tasks. Any update runs a job again, and resumes a paused rollout. */
export const restartsTasks = (live: LiveObject, want: JsonMap, observed: Observed, networkName: (id: string) => string): boolean =>
  !hasSameTasks(live.Spec, want, networkName) ||
  hasDeadReference(live, observed) ||
  modeOf(want).endsWith('-job') ||
  live.UpdateStatus?.State.endsWith('paused') === true

/**
 * The spec to send for an update. If the declared tasks are equivalent to the live ones, it has the live form, so that none restarts.
 * @param want with the ids of the objects that it uses
 */
export const keepingTasks = (live: JsonMap, want: JsonMap, networkName: (id: string) => string): JsonMap => {
  const ids = (spec: JsonMap): string => [...referencedIds(spec, 'Config'), ...referencedIds(spec, 'Secret')].toSorted().join()
  return hasSameTasks(live, want, networkName) && ids(live) === ids(want) ? { ...want, ...taskParts(live) } : want
}
