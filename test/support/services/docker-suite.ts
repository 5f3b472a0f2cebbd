/** The run's Engine, for the suites that need one. */
import { afterAll, beforeAll, inject } from 'vitest'
import { tier } from '../tiers.ts'
import { type DockerEngine, startDocker } from './docker.ts'
import { ask } from './on-demand.ts'
import { startPodman } from './podman.ts'
import { serviceOr } from './skip.ts'

let own: Promise<DockerEngine> | null = null

/** The run's Engine. @throws where it does not start */
export const dockerEngine = (): Promise<DockerEngine> => (own ??= ask(inject('docker')))

/** `describe` where an Engine can be had, else a suite of one test that skips or fails and says why. */
export const withDocker = (title: string, body: () => void): void => {
  const { socket, problem } = inject('docker')
  serviceOr('a Docker Engine', socket !== null, `apt-get install docker.io, and be root (${problem ?? 'it is there'})`)(title, body)
}

const otherEngines = { 'Docker 26': () => startDocker('own', '26'), Podman: startPodman }

/** Like `withDocker`, but the release tier runs the suite on each of the other Engines instead. */
export const withEachEngine = (title: string, body: () => void): void => {
  if (tier !== 'release') return withDocker(title, body)
  for (const [name, start] of Object.entries(otherEngines))
    withDocker(`${title}, on ${name}`, () => {
      let engine
      beforeAll(async () => {
        engine = await start()
        own = Promise.resolve(engine)
      })
      afterAll(async () => {
        own = null
        await engine?.stop()
      })
      body()
    })
}
