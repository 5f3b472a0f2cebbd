/** The run's one-node Swarm. A controller sees everything on its Swarm, so one file uses it at a time. */
import { rmdirSync } from 'node:fs'
import { mkdir } from 'node:fs/promises'
import { join } from 'node:path'
import { inject } from 'vitest'
import { until } from '../until.ts'
import { ask } from './on-demand.ts'
import { swarmAt, type Swarm } from './swarm.ts'

/** For the hook that borrows it: the other files may all come first. */
export const borrowDeadlineMs = 900_000

/** In the order of their deletion. */
const kinds = ['service ls', 'container ls --all', 'secret ls', 'config ls', 'volume ls', 'network ls --filter type=custom']
const builtIn = new Set(['ingress', 'docker_gwbridge'])

const empty = async ({ docker }: Swarm): Promise<void> => {
  for (const listing of kinds) {
    const [kind] = listing.split(' ')
    const isEmpty = async () => {
      const listed = await docker([...listing.split(' '), '--format', kind === 'container' ? '{{.ID}}' : '{{.Name}}'])
      const names = listed.split('\n').filter((name) => name !== '' && !builtIn.has(name))
      // A deletion is refused while a task that is shutting down uses the object.
      if (names.length > 0) await docker([kind, 'rm', ...(kind === 'container' ? ['--force'] : []), ...names]).catch(() => {})
      return names.length === 0
    }
    await until(isEmpty, `the shared Swarm has no ${kind}`)
  }
}

/** Waits until the Swarm is free. `stop` empties it and passes it on. */
export const borrowSwarm = async (): Promise<Swarm> => {
  const shared = await ask(inject('swarm'))
  const lock = join(shared.variables.LAB, 'borrowed')
  const take = () =>
    mkdir(lock).then(
      () => true,
      () => false,
    )
  await until(take, 'the shared Swarm is free', borrowDeadlineMs)
  const swarm = swarmAt({ ...shared, stop: () => empty(swarm).finally(() => rmdirSync(lock)) })
  return swarm
}
