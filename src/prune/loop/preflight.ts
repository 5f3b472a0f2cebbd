/** The checks just before a sync: credentials, stalled services, images that cannot be looked up, and the tags that `--pull` resolves. */
import { nameIn, type LiveObject } from '../../model/prune/diff/observed.ts'
import type { JsonMap } from '../../model/prune/document.ts'
import { earlierImage, hasSameImage, imageOf, needsLookup } from '../../model/prune/image.ts'
import { servicesToWrite, yieldingTo } from '../../model/prune/swarm/published-ports.ts'
import type { Images } from '../apply/images.ts'
import type { Observation } from '../apply/observe.ts'
import { waitingEnd, type End } from './end.ts'
import { imagesToDeploy, type PlannedApplication, type PlannedPart } from './plan.ts'
import type { RequestView } from './service.ts'

const liveService = ({ objects: { services } }: Observation, name: string): LiveObject | undefined =>
  services.ok ? services.list.find(({ Spec }) => nameIn(Spec) === name) : undefined

const failedText = (service: string, image: string, why: string): string =>
  `the registry lookup of image ${image} for service ${service} failed (${why})`

/** A sentence for each serving service that the release would replace with an image that cannot be looked up. */
export const missingImages = async (
  images: Images,
  part: PlannedPart,
  { dropped }: PlannedApplication,
  observation: Observation,
): Promise<string[]> => {
  const tasks = observation.tasks.ok ? observation.tasks.list : []
  const texts: string[] = []
  for (const service of servicesToWrite(part.objects, part.planned.plan)) {
    const declared = service as unknown as JsonMap
    const live = liveService(observation, service.Name)
    if (live !== undefined && (hasSameImage(live.Spec, declared) || earlierImage(declared, live, tasks) !== undefined)) continue
    const replaced = live === undefined ? yieldingTo(service, observation.objects, dropped) : [live]
    const why = replaced.some((one) => needsLookup(declared, one, tasks)) ? await images.failure(imageOf(declared)) : null
    if (why !== null) texts.push(`${failedText(service.Name, imageOf(declared), why)}, so the service may stop if it is deployed`)
  }
  return texts
}

/** The deployed services whose tag now resolves to another digest. */
const movedTags = async (
  images: Images,
  { parts }: PlannedApplication,
  observation: Observation,
): Promise<{ services: string[]; failures: string[] }> => {
  const services: string[] = []
  const failures: string[] = []
  for (const declared of parts.flatMap(({ objects }) => objects.services as unknown as JsonMap[])) {
    const [name, image] = [nameIn(declared), imageOf(declared)]
    if (image.includes('@')) continue
    const why = await images.failure(image)
    if (why !== null) failures.push(failedText(name, image, why))
    const live = liveService(observation, name)
    const pinned = await images.pin(image)
    if (live !== undefined && hasSameImage(live.Spec, declared) && pinned !== null && pinned !== imageOf(live.Spec)) services.push(name)
  }
  return { services, failures }
}

/** `pull`: the services to update because their tag has moved. */
type Preflight = { kind: 'go'; pull: string[] } | { kind: 'end'; end: End }

const failure = (outcome: End['outcome'], why: readonly string[]): Preflight => ({
  kind: 'end',
  end: { outcome, text: why.join('; '), failed: true },
})

export const preflight = async (
  images: Images,
  planned: PlannedApplication,
  observation: Observation,
  { application, request }: { application: string; request: RequestView | null },
): Promise<Preflight> => {
  // Each release checks its own credentials too, but by then earlier releases are written and `pruneFirst` has deleted.
  const changed = planned.parts.filter((part) => part.planned.sync !== 'synced')
  const problems = await images.problems(imagesToDeploy(changed))
  if (problems.length > 0) return failure('refused', problems)
  if (request?.pull) {
    const { services, failures } = await movedTags(images, planned, observation)
    return failures.length > 0 ? failure('failed', [...failures, 'nothing was applied']) : { kind: 'go', pull: services }
  }
  if (request !== null) return { kind: 'go', pull: [] }
  const stalled = changed.map((part) => `${part.planned.release}: ${part.planned.stalled.join('; ')}`)
  if (changed.length > 0 && changed.every((part) => part.planned.isOnlyStalled)) return failure('failed', stalled)
  const missing = (await Promise.all(changed.map((part) => missingImages(images, part, planned, observation)))).flat()
  return missing.length > 0
    ? { kind: 'end', end: waitingEnd([...missing, 'the next poll tries again'], application) }
    : { kind: 'go', pull: [] }
}
