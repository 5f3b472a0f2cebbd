/** A fake Swarm with its git repository, which can be saved and rebuilt. */
import { execFileSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join, relative } from 'node:path'
import type { EngineCalls, EngineRequest } from '../../src/swarm/docker/index.ts'
import { FakeSwarm } from '../support/swarm-engine.ts'
import { startMs } from './clock.ts'

/** Replaying these steps gives the same commit hashes, object ids and object versions. */
export type SwarmStep = { commit: Record<string, string> } | { write: Omit<EngineRequest, 'signal'> }

/** Signed records contain the repository's address, so it is fixed and git redirects it to the temporary folder. */
export const repoURL = '/example/apps.git'

const builtFolders = new Map<string, { path: string; content: Buffer | null }[]>()

/** Fills an empty folder with `build`, or with what that made for the same key. Only contents are kept: no links, modes or times. */
const buildOnce = (folder: string, key: string, build: () => void): void => {
  const built = builtFolders.get(key)
  if (built !== undefined) {
    for (const { path, content } of built) {
      if (content === null) mkdirSync(join(folder, path), { recursive: true })
      else writeFileSync(join(folder, path), content)
    }
    return
  }
  build()
  const entries = readdirSync(folder, { recursive: true, withFileTypes: true }).map((entry) => {
    const file = join(entry.parentPath, entry.name)
    return { path: relative(folder, file), content: entry.isDirectory() ? null : readFileSync(file) }
  })
  builtFolders.set(key, entries)
}

export const openSwarm = async (folder: string, history: readonly SwarmStep[] = []) => {
  const [repository, bin] = [mkdtempSync(join(folder, 'repository-')), mkdtempSync(join(folder, 'bin-'))]
  const wrapper = `#!/bin/sh\nPATH=\${PATH#*:} exec git -c 'url.${repository}.insteadOf=${repoURL}' "$@"\n`
  writeFileSync(join(bin, 'git'), wrapper, { mode: 0o755 })
  const date = new Date(startMs).toISOString()
  const env = { PATH: process.env['PATH'], GIT_CONFIG_NOSYSTEM: '1', GIT_AUTHOR_DATE: date, GIT_COMMITTER_DATE: date }
  const git = (...args: string[]) =>
    execFileSync('git', ['-c', 'user.name=example', '-c', 'user.email=example@example.org', ...args], { cwd: repository, env })

  const fake = Object.assign(new FakeSwarm(), { clusterId: 'examplecluster00000000000', clock: startMs })
  const steps: SwarmStep[] = []
  const engine: EngineCalls = {
    async call<T>(request: EngineRequest) {
      const answer = await fake.engine.call<T>(request)
      const { signal: _signal, ...write } = request
      if (request.method !== 'GET') steps.push({ write: structuredClone(write) })
      return answer
    },
  }
  const commit = (files: Record<string, string>): void => {
    steps.push({ commit: files })
    for (const [name, text] of Object.entries(files)) writeFileSync(join(repository, name), text)
    git('add', '.')
    git('commit', '--quiet', '--message=Update')
  }
  const commits = history.flatMap((step) => step.commit ?? [])
  buildOnce(repository, JSON.stringify(commits), () => {
    git('init', '--quiet', '--initial-branch=main', '--template=')
    for (const files of commits) commit(files)
  })
  for (const step of history) if ('write' in step) await fake.engine.call({ ...step.write, signal: new AbortController().signal })
  return { fake, engine, steps, commit, environment: { PATH: `${bin}:${process.env['PATH']}` } }
}
