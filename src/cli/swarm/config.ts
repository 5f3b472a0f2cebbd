/**
 * The application settings of `serve` and `swarm controller`, validated together. An incomplete combination is refused, never partly
 * applied.
 */
import { AddressError, defaultHost, parseAddress } from '../../lib/docker/address.ts'
import type { Setting, SettingName, Settings } from '../../model/settings/config.ts'
import { joinPath } from '../../swarm/model/repository-path.ts'
import { repositoryProblem, revisionProblem } from '../../swarm/model/source.ts'
import type { Environment } from '../../model/settings/sweep.ts'
import { parseSwarms } from '../../model/swarm/swarm-settings.ts'
import type { PruneSettings, SwarmSetting } from '../../swarm/loop/options.ts'
import type { AppSetLocation } from '../../swarm/loop/context.ts'
import { usageError } from '../support/errors.ts'
import { optInProblem } from '../../swarm/model/sweep/departed.ts'

const defaultPath = 'applications.yaml'

const places = ['appsetFile', 'appsetDir', 'appsetRepo'] as const
const beside = ['appsetRevision', 'appsetPath', 'appsetIntervalSeconds'] as const
/** Settings that would silently have no effect without an app set. */
const useless = [
  'controllerId',
  'gitCredentials',
  'gitKnownHosts',
  'sopsAgeKeyFile',
  'webhookSecretFile',
  'volumeJobImage',
  'nodeEngines',
  'swarms',
  'abandon',
  'prune',
  'pruneVolumes',
  'pruneGraceSeconds',
  'pruneVolumeGraceSeconds',
  'controllerStack',
] as const

const isGiven = (setting: Setting<unknown>): boolean => setting.origin !== 'default'
const said = (settings: Settings, name: SettingName): string => `${name} (${settings[name].origin})`
const fix = (problem: { message: string; fix: string }): string => `${problem.message}. ${problem.fix}`

const pathIn = ({ appsetPath }: Settings): string => {
  const given = appsetPath.value ?? defaultPath
  const path = joinPath('', given)
  if (path === null || path === '')
    throw usageError(
      `appsetPath (${appsetPath.origin}): "${given}" is not a path inside the directory or repository; use a path relative to its root, without ".."`,
    )
  return path
}

const locationOf = (settings: Settings): AppSetLocation | null => {
  const named = places.filter((name) => settings[name].value !== null)
  if (named.length > 1)
    throw usageError(`${named.map((name) => said(settings, name)).join(' and ')} specify different app set sources: set only one`)
  const [place] = named
  if (place === undefined) {
    const lost = beside.find((name) => settings[name].value !== null)
    if (lost !== undefined) throw usageError(`${said(settings, lost)} requires an app set: set appsetFile, appsetDir or appsetRepo`)
    return null
  }
  if (place !== 'appsetRepo' && settings.appsetRevision.value !== null)
    throw usageError(`${said(settings, 'appsetRevision')} requires appsetRepo: unset it, or set the repository`)
  if (place === 'appsetFile') {
    if (settings.appsetPath.value !== null)
      throw usageError(`${said(settings, 'appsetPath')} requires appsetDir or appsetRepo; appsetFile already includes the file path`)
    return { mode: 'file', path: settings.appsetFile.value as string }
  }
  const path = pathIn(settings)
  if (place === 'appsetDir') return { mode: 'folder', folder: settings.appsetDir.value as string, path }
  const url = settings.appsetRepo.value as string
  const revision = settings.appsetRevision.value
  const repository = repositoryProblem(url)
  if (repository !== null) throw usageError(`${said(settings, 'appsetRepo')}: ${fix(repository).replaceAll('repoURL', 'it')}`)
  if (revision === null)
    throw usageError(`${said(settings, 'appsetRepo')} requires a revision: set appsetRevision to a branch, a tag, or a full commit id`)
  const problem = revisionProblem(revision)
  if (problem !== null) throw usageError(`${said(settings, 'appsetRevision')}: ${fix(problem)}`)
  return { mode: 'git', url, revision, path }
}

/** The default Swarm: the Engine that this process uses for boxes whose backend names none. */
const theOne = (environment: Environment): SwarmSetting => {
  try {
    return { name: '', address: parseAddress(defaultHost(environment), null) }
  } catch (error) {
    if (!(error instanceof AddressError)) throw error
    const mapping = 'a mapping of host, tlsCa, tlsCert and tlsKey in leasehold.yml'
    throw usageError(
      `LEASEHOLD_DOCKER_HOST (used because swarms is not set): ${error.message}; or set swarms, which for tcp:// takes ${mapping}`,
    )
  }
}

/** The Docker CLI follows `DOCKER_HOST`, so its user may mean another Swarm than that of the default socket. */
const whyAmbiguous = (environment: Environment): string | undefined => {
  const host = environment['DOCKER_HOST']?.replace('unix:///run/', 'unix:///var/run/')
  if (!host || environment['LEASEHOLD_DOCKER_HOST'] || host === defaultHost({})) return undefined
  return `DOCKER_HOST names another Engine than ${defaultHost({})}, so nothing is deployed: name the Swarm in LEASEHOLD_DOCKER_HOST or the setting swarms, and restart`
}

const swarmsOf = (text: string): readonly SwarmSetting[] => {
  const read = parseSwarms(text)
  if (!read.ok) throw usageError(`swarms ${read.problem}`)
  return read.swarms
}

export interface GivenPruneSettings {
  /** Null: no app set is configured, so no applications are synced. */
  prune: PruneSettings | null
  /** Settings that have no effect, or an unexpected one. */
  warnings: string[]
}

/**
 * @param environment where no Swarm is set, it says which Engine is meant
 * @throws CliError exit 2, naming the setting, where it was made, and what would be right
 */
export const readPruneSettings = (settings: Settings, environment: Environment): GivenPruneSettings => {
  const appSet = locationOf(settings)
  const optIn = { prune: settings.prune.value, pruneVolumes: settings.pruneVolumes.value }
  const half = optInProblem(optIn)
  if (half !== null) throw usageError(`${said(settings, 'pruneVolumes')} requires --prune: ${half}`)
  const swarms = settings.swarms.value === null ? null : swarmsOf(settings.swarms.value)
  if (appSet === null) {
    const idle = useless.filter((name) => isGiven(settings[name]))
    const set = idle.map((name) => said(settings, name)).join(', ')
    return {
      prune: null,
      warnings:
        idle.length === 0
          ? []
          : [
              `no app set is configured, so ${set} ${idle.length === 1 ? 'has' : 'have'} no effect: set appsetFile, appsetDir or appsetRepo`,
            ],
    }
  }
  const refusal = swarms === null ? whyAmbiguous(environment) : undefined
  const seconds = settings.appsetIntervalSeconds.value
  const volumeSeconds = settings.pruneVolumeGraceSeconds.value
  const graces = {
    graceMs: settings.pruneGraceSeconds.value * 1000,
    ...(volumeSeconds !== null && { volumeGraceMs: volumeSeconds * 1000 }),
  }
  return {
    prune: {
      controllerId: settings.controllerId.value,
      appSet,
      intervalMs: seconds === null ? null : seconds * 1000,
      swarms: swarms ?? [{ ...theOne(environment), refusal }],
      abandon: settings.abandon.value?.split(',') ?? [],
      volumeJobImage: settings.volumeJobImage.value,
      nodeEngines: settings.nodeEngines.value === null ? [] : swarmsOf(settings.nodeEngines.value),
      credentialsFile: settings.gitCredentials.value,
      knownHostsFile: settings.gitKnownHosts.value,
      ageKeyFile: settings.sopsAgeKeyFile.value,
      webhookSecretFile: settings.webhookSecretFile.value,
      pruning: { ...optIn, ...graces, ownStack: settings.controllerStack.value },
    },
    warnings: refusal === undefined ? [] : [refusal],
  }
}
