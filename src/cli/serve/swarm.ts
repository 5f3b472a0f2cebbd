/** Applications beside the pipelines: made from the settings here, with what the process needs of its machine. */
import { readFileSync } from 'node:fs'
import { join, resolve as resolvePath } from 'node:path'
import type { EngineContext } from '../../engine/context.ts'
import { steadyNow } from '../../lib/clock.ts'
import { createEngineClient } from '../../lib/docker/client.ts'
import { loginsFrom } from '../../lib/docker/logins.ts'
import { makeFolder } from '../../lib/make-folder.ts'
import type { Prune } from '../../swarm/loop/index.ts'
import { appSetIntervalMs, PruneSettingsError, type PruneSettings } from '../../swarm/loop/options.ts'
import { tryFileLock } from '../../store/claim-lock.ts'
import { CliError, exitCodes, messageOf } from '../support/errors.ts'
import type { EngineCalls } from '../../swarm/docker/index.ts'

export interface ServedPrune {
  prune: Prune
  close(graceMs: number): Promise<void>
}

const pause = (ms: number, signal: AbortSignal): Promise<void> =>
  new Promise((resolve) => {
    if (signal.aborted) return resolve()
    const end = (): void => {
      clearTimeout(timer)
      signal.removeEventListener('abort', end)
      resolve()
    }
    const timer = setTimeout(end, ms)
    signal.addEventListener('abort', end, { once: true })
  })

const mostCaches = 64

/** Locks the first free git cache folder in the data folder, and reuses its contents. */
const lockCache = async (data: string): Promise<{ cache: string; unlock: () => void }> => {
  const folder = join(data, 'git')
  makeFolder(folder, 0o700)
  for (let number = 0; number < mostCaches; number++) {
    const unlock = await tryFileLock(join(folder, `${number}.lock`))
    if (unlock === null) continue
    const cache = join(folder, String(number))
    makeFolder(cache, 0o700)
    return { cache, unlock }
  }
  throw new CliError(`${mostCaches} processes already use ${folder}: choose another data folder with --data`, exitCodes.failure)
}

const readSetting = (what: string, file: string | null): string | null => {
  if (file === null) return null
  try {
    return readFileSync(file, 'utf8')
  } catch (error) {
    throw new PruneSettingsError(`cannot read the ${what} file ${file}: ${messageOf(error)}`)
  }
}

/** For a file that another program reads later: a wrong path should fail at startup. */
const readable = (what: string, file: string | null): string | undefined =>
  readSetting(what, file) === null ? undefined : resolvePath(file ?? '')

const readWebhookSecret = (file: string | null): string | undefined => {
  const secret = readSetting('webhook secret', file)?.trim()
  if (secret !== undefined && secret.length < 16)
    throw new PruneSettingsError(`the webhook secret in ${file} is shorter than 16 characters: create one with "openssl rand -hex 32"`)
  return secret
}

/** Validates the settings and builds the controller without starting it. @throws CliError */
export const openPrune = async (
  settings: PruneSettings,
  { store, log, replicaId, limits }: Pick<EngineContext, 'limits' | 'store' | 'log' | 'replicaId'>,
  data: string,
  environment: Readonly<Record<string, string | undefined>>,
): Promise<ServedPrune> => {
  const { cache, unlock } = await lockCache(data)
  const clients = settings.swarms.map(({ name, address }) => [name, createEngineClient(address)] as const)
  const refused = settings.swarms.flatMap(({ name, refusal }) =>
    refusal ? [[name, { call: () => Promise.reject(new Error(refusal)) }] as const] : [],
  )
  const nodes = settings.nodeEngines.map(({ name, address }) => [name, createEngineClient(address)] as const)
  const end = (): void => {
    for (const [, client] of [...clients, ...nodes]) client.close()
    unlock()
  }
  try {
    // Loaded lazily, because only installations with applications need YAML and Compose.
    const { createPrune } = await import('../../swarm/loop/index.ts')
    const { outboundAgent } = await import('../../providers/cloud/outbound.ts')
    const prune = await createPrune({
      store,
      log,
      replicaId,
      controllerId: settings.controllerId,
      appSet: settings.appSet,
      intervalMs: appSetIntervalMs(settings),
      swarms: new Map<string, EngineCalls>([...clients, ...refused]),
      abandon: settings.abandon,
      reach: { image: settings.volumeJobImage, engines: new Map(nodes) },
      cache,
      pruning: { ...settings.pruning, limits },
      credentials: readSetting('git credentials', settings.credentialsFile),
      knownHostsFile: readable('known hosts', settings.knownHostsFile),
      ageKeyFile: readable('age key', settings.ageKeyFile),
      webhookSecret: readWebhookSecret(settings.webhookSecretFile),
      logins: (secret) => loginsFrom(environment, secret),
      environment,
      httpsAgent: outboundAgent('https:'),
      time: { monotonic: steadyNow, pause },
    })
    return {
      prune,
      close: async (graceMs) => {
        try {
          await prune.stop(graceMs)
        } finally {
          end()
        }
      },
    }
  } catch (error) {
    end()
    throw error instanceof PruneSettingsError ? new CliError(error.message, exitCodes.usage) : error
  }
}

/** @throws CliError */
export const startPrune = async ({ prune }: ServedPrune): Promise<void> => {
  try {
    await prune.start()
  } catch (error) {
    throw error instanceof PruneSettingsError ? new CliError(error.message, exitCodes.usage) : error
  }
}
