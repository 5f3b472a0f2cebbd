/** The `docker` command on a test's Engine. An Engine can answer a stop or kill before its list shows that, so those wait for the list. */
import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { until } from '../until.ts'

const run = async (host, words) => (await promisify(execFile)('docker', ['--host', host, ...words])).stdout.trim()

/** Also waits for the services of a box, which end with it. */
export const untilStopped = async (host, container) => {
  const id = await run(host, ['inspect', '--format', '{{.Id}}', container])
  const running = () => run(host, ['ps', '--no-trunc', '--format', '{{.ID}} {{.Label "leasehold.box"}}'])
  await until(async () => !(await running()).includes(id), `the Engine lists ${container} as stopped`)
}

export const dockerAt =
  (host) =>
  async (...words) => {
    const output = await run(host, words)
    if (['stop', 'kill'].includes(words[0]) && !words.includes('--signal')) await untilStopped(host, words.at(-1))
    return output
  }
