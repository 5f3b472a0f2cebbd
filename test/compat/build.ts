/** The parts of Leasehold that the compatibility tests drive. The generator takes the same parts from a released commit. */
import { readdirSync, readFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { createApi } from '../../src/api/index.ts'
import { runCli } from '../../src/cli/main.ts'
import { exitCodes } from '../../src/cli/support/errors.ts'
import { providerNames } from '../../src/providers/registry.ts'
import { firstStart } from '../../src/engine/admin/access/bootstrap.ts'
import { silentLog } from '../../src/engine/context.ts'
import { createEngine } from '../../src/engine/engine.ts'
import { openOutbox } from '../../src/engine/notify/outbox.ts'
import { pipelineNames } from '../../src/engine/pipeline/signals.ts'
import { eventCodes, findingCodes } from '../../src/model/codes.ts'
import { cleanupReasons } from '../../src/model/direct/cleanup.ts'
import { directReasons } from '../../src/model/direct/table.ts'
import { errorCodes } from '../../src/model/errors.ts'
import { unknownVariables } from '../../src/model/settings/environment.ts'
import { verdictReasons } from '../../src/model/sweep/verdict-reasons.ts'
import { createHetznerProvider } from '../../src/providers/hetzner/index.ts'
import { createSimulatedProvider } from '../../src/providers/simulated/index.ts'
import { createPrune } from '../../src/swarm/loop/index.ts'
import { noPruning } from '../../src/swarm/sweep/context.ts'
import { queueTables } from '../../src/store/due.ts'
import { openStore } from '../../src/store/open.ts'

const parts = {
  cleanupReasons,
  createApi,
  createEngine,
  createHetznerProvider,
  createPrune,
  createSimulatedProvider,
  directReasons,
  errorCodes,
  eventCodes,
  exitCodes,
  findingCodes,
  firstStart,
  noPruning,
  openOutbox,
  openStore,
  pipelineNames,
  providerNames,
  queueTables,
  runCli,
  silentLog,
  unknownVariables,
  verdictReasons,
}

export const current = { root: resolve(import.meta.dirname, '../..'), ...parts }
export type Build = typeof current

export const sourcesOf = (root: string): { path: string; text: string }[] =>
  readdirSync(join(root, 'src'), { recursive: true, encoding: 'utf8' })
    .filter((name) => name.endsWith('.ts'))
    .map((name) => join(root, 'src', name))
    .map((path) => ({ path, text: readFileSync(path, 'utf8') }))

/** Finds each part by its exported name, because files move between versions. */
export const loadBuild = async (root: string): Promise<Build> => {
  const sources = sourcesOf(root)
  const build: Record<string, unknown> = { root }
  for (const name of Object.keys(parts)) {
    const [file, ...others] = sources.filter(({ text }) => new RegExp(`^export const ${name}\\b`, 'm').test(text))
    if (file === undefined || others.length > 0) throw new Error(`expected exactly one export named ${name} in ${root}`)
    build[name] = ((await import(file.path)) as Record<string, unknown>)[name]
  }
  return build as Build
}
