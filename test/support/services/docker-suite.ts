/** The run's Engine, for the suites that need one. */
import { inject } from 'vitest'
import type { DockerEngine } from './docker.ts'
import { ask } from './on-demand.ts'
import { serviceOr } from './skip.ts'

let own: Promise<DockerEngine> | null = null

/** The run's Engine. @throws where it does not start */
export const dockerEngine = (): Promise<DockerEngine> => (own ??= ask(inject('docker')))

/** `describe` where an Engine can be had, else a suite of one test that skips or fails and says why. */
export const withDocker = (title: string, body: () => void): void => {
  const { socket, problem } = inject('docker')
  serviceOr('a Docker Engine', socket !== null, `apt-get install docker.io, and be root (${problem ?? 'it is there'})`)(title, body)
}
