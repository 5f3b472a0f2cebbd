/** The run's Engine, for the suites that need one. */
import { afterAll, beforeAll, inject } from 'vitest'
import { tier } from '../tiers.ts'
import { type DockerEngine, startDocker } from './docker.ts'
import { ask } from './on-demand.ts'
import { startPodman } from './podman.ts'
import { serviceOr } from './skip.ts'

let own: DockerEngine | null = null
let shared: DockerEngine | null = null

/** The suite's own Engine, or else the run's. @throws where it does not start */
export const dockerEngine = async (): Promise<DockerEngine> => {
  if (own) return own
  shared ??= await ask(inject('docker'))
  return shared
}

export const isSharedEngine = (host: string | undefined): boolean => host !== undefined && host === shared?.host

/** `describe` where an Engine can be had, else a suite of one test that skips or fails and says why. */
export const withDocker = (title: string, body: () => void): void => {
  const { socket, problem } = inject('docker')
  serviceOr('a Docker Engine', socket !== null, `apt-get install docker.io, and be root (${problem ?? 'it is there'})`)(title, body)
}

/** Like `withDocker`, with an Engine of the suite's own. `cleanup` needs one, because it lists every direct box. */
export const withOwnDocker = (title: string, body: () => void, start = () => startDocker('own')): void =>
  withDocker(title, () => {
    let engine
    beforeAll(async () => {
      engine = await start()
      own = engine
    })
    afterAll(async () => {
      own = null
      await engine?.stop()
    })
    body()
  })

const otherEngines = { 'Docker 26': () => startDocker('own', '26'), Podman: startPodman }

/** Like `withOwnDocker`, but the release tier runs the suite on each of the other Engines instead. */
export const withEachEngine = (title: string, body: () => void): void => {
  if (tier !== 'release') return withOwnDocker(title, body)
  for (const [name, start] of Object.entries(otherEngines)) withOwnDocker(`${title}, on ${name}`, body, start)
}
