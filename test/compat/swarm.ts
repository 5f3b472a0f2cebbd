/** A fake Swarm with its git repository, which can be saved and rebuilt. */
import { execFileSync } from 'node:child_process'
import { mkdtempSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { EngineCalls, EngineRequest } from '../../src/providers/swarm/index.ts'
import { FakeSwarm } from '../support/swarm-engine.ts'
import { startMs } from './clock.ts'

/** Replaying these steps gives the same commit hashes, object ids and object versions. */
export type SwarmStep = { commit: Record<string, string> } | { write: Omit<EngineRequest, 'signal'> }

/** Signed records contain the repository's address, so it is fixed and git redirects it to the temporary folder. */
export const repoURL = '/example/apps.git'

export const openSwarm = async (folder: string, history: readonly SwarmStep[] = []) => {
  const [repository, bin] = [mkdtempSync(join(folder, 'repository-')), mkdtempSync(join(folder, 'bin-'))]
  const wrapper = `#!/bin/sh\nPATH=\${PATH#*:} exec git -c 'url.${repository}.insteadOf=${repoURL}' "$@"\n`
  writeFileSync(join(bin, 'git'), wrapper, { mode: 0o755 })
  const date = new Date(startMs).toISOString()
  const env = { PATH: process.env['PATH'], GIT_CONFIG_NOSYSTEM: '1', GIT_AUTHOR_DATE: date, GIT_COMMITTER_DATE: date }
  const git = (...args: string[]) =>
    execFileSync('git', ['-c', 'user.name=example', '-c', 'user.email=example@example.org', ...args], { cwd: repository, env })
  git('init', '--quiet', '--initial-branch=main', '--template=')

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
  for (const step of history) {
    if ('commit' in step) commit(step.commit)
    else await fake.engine.call({ ...step.write, signal: new AbortController().signal })
  }
  return { fake, engine, steps, commit, environment: { PATH: `${bin}:${process.env['PATH']}` } }
}
