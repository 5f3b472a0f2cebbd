/** One person without a coordinator: a data folder of their own, and the command line in this process or in one that can be killed. */
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, realpathSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { text } from 'node:stream/consumers'
import type { CleanupReport } from '../../src/model/direct/cleanup.ts'
import { createProcessProvider } from '../../src/providers/process/index.ts'
import { openCloud } from '../../src/providers/simulated/cloud.ts'
import { openClaims } from '../../src/store/claims.ts'
import { listAll } from '../../src/plugin/conformance/listing.ts'
import { context } from '../../src/plugin/conformance/request.ts'
import { argumentsOf, pids } from '../providers/process/support.ts'
import { boxFolders } from './boxes.ts'
import { cleanEnvironment, executable } from './coordinator.ts'
import { removeFolder } from './remove-folder.ts'
import { runHere } from './run-here.ts'

export const main = resolve(executable, '../../src/main.ts')

export const openOperator = () => {
  const data = realpathSync(mkdtempSync(join(tmpdir(), 'leasehold-operator-')))
  const cloud = openCloud(join(data, 'simulated.db'))
  const children = new Map<ChildProcess, Promise<unknown>>()
  /** Node with these arguments, as a process of its own. */
  const start = (words: readonly string[], more: Record<string, string> = {}) => {
    const env = cleanEnvironment({ LEASEHOLD_DATA: data, HOME: data, ...more })
    const child = spawn(process.execPath, words, { cwd: data, env, stdio: ['ignore', 'pipe', 'pipe'] })
    const ended = Promise.all([text(child.stdout), text(child.stderr), once(child, 'exit')]).then(([out, err]) => ({
      status: child.exitCode ?? child.signalCode,
      out,
      err,
    }))
    children.set(child, ended)
    return { child, ended }
  }
  const cli = (...words: string[]) => runHere(data, data, words)
  /** The JSON of a command that must succeed. */
  const json = async <T>(...words: string[]): Promise<T> => {
    const { status, out, err } = await cli(...words, '--json')
    if (status !== 0) throw new Error(`${words.join(' ')} ended with ${status}: ${err}${out}`)
    return JSON.parse(out) as T
  }
  const claims = () => openClaims(data).list().claims
  return {
    data,
    cloud,
    start,
    cli,
    json,
    claims,
    /** Makes a lease, and answers its claim. */
    async warmup(slug: string, ...words: string[]) {
      await json('warmup', '--slug', slug, ...words)
      const claim = claims().find((one) => one.slug === slug)
      if (!claim?.cloudID) throw new Error(`${slug} has no claim that names a box`)
      return { ...claim, cloudID: claim.cloudID }
    },
    cleanup: async (...words: string[]) => (await json<CleanupReport>('cleanup', ...words)).decisions,
    /** Everything of process boxes and simulated machines, seen without a provider. */
    standing: (): string[] =>
      [
        ...boxFolders(join(data, 'direct')),
        ...new Set(pids().flatMap((pid) => argumentsOf(pid).filter((word) => word.startsWith(join(data, 'direct', 'boxes'))))),
        ...cloud.all().flatMap(({ id, state }) => (state === 'terminated' || state === 'deleted' ? [] : [id])),
      ].toSorted(),
    async dispose(): Promise<void> {
      for (const child of children.keys()) child.kill('SIGKILL')
      const provider = createProcessProvider({ dataFolder: join(data, 'direct') })
      for (const { resource } of (await listAll(provider, {})).resources) await provider.remove(resource, { graceSeconds: 0 }, context())
      await Promise.all(children.values())
      cloud.close()
      removeFolder(data)
    },
  }
}
export type Operator = ReturnType<typeof openOperator>
