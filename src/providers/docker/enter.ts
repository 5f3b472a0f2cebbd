/** Runs a command in a container. The CLI connects to the Engine itself, so no byte of a command passes through the coordinator. */
import { once } from 'node:events'
import { filters } from '../../lib/docker/client.ts'
import { isStatus } from '../../lib/docker/errors.ts'
import { type Endpoint, markedCommands } from '../../lib/remote/marked.ts'
import { useTerminal } from '../../lib/remote/relay.ts'
import type { Commands, Open, TransportOptions } from '../../lib/remote/transport.ts'
import type { Access } from '../../model/wire/index.ts'
import { clientOf, type ContainerAccess, openChannel } from './channel.ts'
import { privateFolder } from './words.ts'

export type { ServicesState } from './services/state.ts'
export { readServiceLog, readServices, startServices, startTimeOf, stoppedServices } from './services/enter.ts'

const containerOf = (access: Access): ContainerAccess => {
  if (access.kind !== 'docker') throw new TypeError('the box is not a container')
  return access
}

const memoryAdvice = "raise the backend's memoryMb"

/** The Engine's event can come a moment after the command's end. */
const explainKill = async (access: ContainerAccess): Promise<string | null> => {
  const client = clientOf(access)
  const query = { since: Math.floor(Date.now() / 1000) - 10, filters: filters({ container: [access.container], event: ['oom', 'die'] }) }
  const signal = AbortSignal.timeout(2000)
  try {
    const events = await client.stream({ method: 'GET', path: '/events', query, signal })
    const [first] = (await once(events, 'data')) as [Buffer]
    events.destroy()
    return first.includes('"Action":"oom"') ? `the command was killed because its box ran out of memory; ${memoryAdvice}` : null
  } catch {
    return null
  } finally {
    client.close()
  }
}

export const connect = (access: Access): Promise<Open> => Promise.resolve((words) => openChannel(containerOf(access), words))

export const commands = (access: Access, options: TransportOptions): Commands => {
  const container = containerOf(access)
  const endpoint: Endpoint = {
    name: 'connection to the Docker Engine',
    where: 'in the container',
    mode: 'hold',
    sendsEnvironment: true,
    // The file is in memory, so a restarted container has lost it.
    boxVariables: `[ ! -f ${privateFolder}/env ] || command . ${privateFolder}/env`,
    async open(words, tty, env = {}) {
      const channel = await openChannel(container, words, { tty, env }).catch((error: Error) => {
        throw new Error(`cannot enter the box: ${error.message}`)
      })
      if (tty) useTerminal(channel)
      return channel
    },
    openAsRoot: (words) => openChannel(container, words, { user: '0:0' }),
    memoryAdvice,
    explainKill: () => explainKill(container),
  }
  const marked = markedCommands(endpoint, options)
  return {
    ...marked,
    // An exec is too costly for the Engine to open one that may stay unused.
    prepare: (need) => (need === 'certain' ? marked.prepare?.() : undefined),
  }
}

/** Streams a path of a container, which need not run, as a tar archive. Does nothing if the path does not exist. */
export const readArchive = async (
  access: Access,
  path: string,
  signal: AbortSignal,
  read: (archive: AsyncIterable<Uint8Array>, stat: { isFolder: boolean; target: string }) => Promise<void>,
): Promise<void> => {
  const container = containerOf(access)
  const client = clientOf(container)
  try {
    const answer = await client.stream({ method: 'GET', path: `/containers/${container.container}/archive`, query: { path }, signal })
    const { mode, linkTarget } = JSON.parse(Buffer.from(String(answer.headers['x-docker-container-path-stat']), 'base64').toString()) as {
      mode: number
      linkTarget?: string
    }
    // The highest bit of Go's file mode marks a folder.
    await read(answer, { isFolder: mode >= 2 ** 31, target: linkTarget || path }).finally(() => answer.destroy())
  } catch (error) {
    if (!isStatus(error, 404)) throw error
    // A missing container is not a missing file.
    await client.call({ method: 'GET', path: `/containers/${container.container}/json`, signal })
  } finally {
    client.close()
  }
}
