/** Releases out of Compose texts, applied to a Swarm as the loop does it. */
import type { ReleaseObjects } from '../../src/swarm/model/objects/types.ts'
import { recordsIn, observe } from '../../src/swarm/apply/observe.ts'
import { planFor, type PlannedRelease } from '../../src/swarm/apply/plan.ts'
import { applyRelease, type ApplyInput, type ReleaseOutcome } from '../../src/swarm/apply/release.ts'
import type { RecordsContext } from '../../src/swarm/records/write.ts'
import { rendered, type Files } from './releases.ts'

export interface Declared {
  name: string
  compose: string
  files?: Files
}

const known = new Map<string, Promise<{ objects: ReleaseObjects }>>()

export const objectsOf = async ({ name, compose, files = {} }: Declared): Promise<ReleaseObjects> => {
  const key = JSON.stringify([name, compose, files])
  // The same text is the same objects: suites that die at every call would render it hundreds of times.
  const found = known.get(key) ?? rendered([compose], { name, files, stamp: null })
  known.set(key, found)
  return (await found).objects
}

export const applyTest = async (
  context: RecordsContext,
  declared: Declared,
  options: Partial<Omit<ApplyInput, 'objects'>> = {},
): Promise<ReleaseOutcome> =>
  applyRelease(context, {
    application: 'edge',
    objects: await objectsOf(declared),
    historyMax: 10,
    drift: 'leave',
    approved: null,
    ...options,
  })

export const planTest = async (context: RecordsContext, declared: Declared, application = 'edge'): Promise<PlannedRelease> => {
  const observation = await observe(context.swarm, context.signal)
  const read = recordsIn(observation, context.clusterId, context.trustedKeys)
  return planFor(observation, {
    clusterId: context.clusterId,
    controllerId: context.controllerId,
    signer: context.signer,
    application,
    objects: await objectsOf(declared),
    records: read.kind === 'read' ? read.records : null,
  })
}

export const actionsOf = ({ plan }: PlannedRelease): string[] => plan.entries.map((one) => `${one.action} ${one.kind} ${one.name}`)

/** Everything that a release can have, without an external one. */
export const shop: Declared = {
  name: 'shop',
  compose: `services:
  web:
    image: web:1
    environment: {LEVEL: info, DB_PASSWORD: hunter22}
    networks: [back]
    configs: [site]
    secrets: [token]
    volumes: ["data:/data"]
  worker: {image: "worker:1", networks: [back], deploy: {replicas: 2}}
networks: {back: {}}
configs: {site: {file: site}}
secrets: {token: {file: token}}
volumes: {data: {}}
`,
  files: { site: 'content', token: 'secret-content' },
}
export const changed = (declared: Declared, from: string, to: string, files: Files = {}): Declared => ({
  ...declared,
  compose: declared.compose.replaceAll(from, to),
  files: { ...declared.files, ...files },
})
