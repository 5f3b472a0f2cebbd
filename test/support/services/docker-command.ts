/** The `docker` command on a test's Engine. An Engine can answer a stop or kill before its list shows that, so those wait for the list. */
import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { socketEngine } from '../swarm-socket.ts'
import { until } from '../until.ts'

const run = async (host, words) => (await promisify(execFile)('docker', ['--host', host, ...words])).stdout.trim()

/** Reads from an Engine's socket, which saves a start of the command. */
export const readEngine = async (host, path, query = {}) => {
  const { body } = await socketEngine(host.replace('unix://', '')).call({ method: 'GET', path, query })
  return body
}

/** Also waits for the services of a box, which end with it. */
export const untilStopped = async (host, container) => {
  const hasStopped = async () => {
    const { Id: id } = await readEngine(host, `/containers/${container}/json`)
    return (await readEngine(host, '/containers/json')).every(({ Id, Labels }) => ![Id, Labels?.['leasehold.box']].includes(id))
  }
  // Podman answers 500 while a container's process is ending.
  let lastError
  const notYet = (error) => {
    if (error.status !== 500) throw error
    lastError = error
    return false
  }
  await until(() => hasStopped().catch(notYet), `the Engine lists ${container} as stopped`).catch((error) => {
    error.cause ??= lastError
    throw error
  })
}

export const dockerAt =
  (host) =>
  async (...words) => {
    const output = await run(host, words)
    if (['stop', 'kill'].includes(words[0]) && !words.includes('--signal')) await untilStopped(host, words.at(-1))
    return output
  }
