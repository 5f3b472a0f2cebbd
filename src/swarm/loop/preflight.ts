/** The checks just before a sync: credentials, stalled services, images that cannot be looked up, and the tags that `--pull` resolves. */
import { nameIn, type LiveObject } from '../model/diff/observed.ts'
import type { JsonMap } from '../../lib/yaml/document.ts'
import { earlierImage, hasSameImage, imageOf, needsLookup } from '../model/image.ts'
import { servicesToWrite, yieldingTo } from '../model/objects/published-ports.ts'
import type { Images } from '../apply/images.ts'
import { unlistedTasksText, type Observation } from '../apply/observe.ts'
import { applyStep, waitingEnd, type End } from './end.ts'
import { imagesToDeploy, type PlannedApplication, type PlannedPart } from './plan.ts'
import type { RequestView } from './service.ts'

const liveService = ({ objects: { services } }: Observation, name: string): LiveObject | undefined =>
  services.ok ? services.list.find(({ Spec }) => nameIn(Spec) === name) : undefined

const failedText = (service: string, image: string, why: string): string =>
  `the registry lookup of image ${image} for service ${service} failed (${why})`

/** A serving service, and the image that would replace it. */
interface Replacement {
  service: string
  image: string
}

/** The services that stop if the release's image for them does not exist. */
export const replacementsOf = (part: PlannedPart, { dropped }: PlannedApplication, observation: Observation): Replacement[] => {
  if (!observation.tasks.ok) return []
  const tasks = observation.tasks.list
  return servicesToWrite(part.objects, part.planned.plan).flatMap((service) => {
    const declared = service as unknown as JsonMap
    const live = liveService(observation, service.Name)
    if (live !== undefined && (hasSameImage(live.Spec, declared) || earlierImage(declared, live, tasks) !== undefined)) return []
    const replaced = live === undefined ? yieldingTo(service, observation.objects, dropped) : [live]
    return replaced.some((one) => needsLookup(declared, one, tasks)) ? [{ service: service.Name, image: imageOf(declared) }] : []
  })
}

/** The images that cannot be looked up, with a sentence for each service. */
export const missingImages = async (images: Images, replacements: readonly Replacement[]): Promise<{ image: string; text: string }[]> => {
  const missing = await Promise.all(
    replacements.map(async ({ service, image }) => {
      const why = await images.failure(image)
      return why === null ? [] : [{ image, text: `${failedText(service, image, why)}, so the service may stop if it is deployed` }]
    }),
  )
  return missing.flat()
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

/** `pull`: the services to update because their tag has moved. `missing`: the images that automated sync now waits for, if it checked. */
type Preflight = ({ kind: 'go'; pull: string[] } | { kind: 'end'; end: End }) & { missing?: string[] }

const failure = (outcome: End['outcome'], why: readonly string[]): Preflight => ({
  kind: 'end',
  end: { outcome, text: why.join('; '), failed: true },
})

export const preflight = async (
  images: Images,
  planned: PlannedApplication,
  observation: Observation,
  { application, request, missing }: { application: string; request: RequestView | null; missing: readonly string[] },
): Promise<Preflight> => {
  if (!observation.tasks.ok) return failure('failed', [unlistedTasksText(observation.tasks)])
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
  const replacements = changed.flatMap((part) => replacementsOf(part, planned, observation))
  // A registry may count each lookup as a pull, so the other images are looked up only once none of these is missing.
  const awaited = replacements.filter(({ image }) => missing.includes(image))
  const stillMissing = await missingImages(images, awaited)
  const found = stillMissing.length > 0 ? stillMissing : await missingImages(images, replacements)
  if (found.length === 0) return { kind: 'go', pull: [], missing: [] }
  const end = waitingEnd([...found.map(({ text }) => text), 'the next poll tries again', applyStep(application)])
  return { kind: 'end', end, missing: found.map(({ image }) => image) }
}
