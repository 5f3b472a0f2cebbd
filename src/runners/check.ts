/** The checks of `runners --check`, which also run at the start. They create no scale set, runner or lease. */
import { isTransient } from '../client/errors.ts'
import { patiently, type Client } from '../client/index.ts'
import { formatDuration } from '../lib/duration.ts'
import { errorText } from '../lib/redact.ts'
import { placeRunners, ttlSecondsOf } from '../model/runners/placement.ts'
import type { RunnerSet } from '../model/settings/runners.ts'
import type { BackendView, FleetView, ProjectView, SessionView } from '../model/wire/index.ts'
import { invalidSettings } from './errors.ts'
import { GitHubError } from './github/http.ts'
import type { GitHub } from './github/index.ts'

export interface RunnerCheck {
  project: string
  set: string
  name: 'coordinator' | 'github'
  level: 'ok' | 'error'
  message: string
}

/** Waiting may fix it, so the controller retries instead of exiting. */
export const isPassing = (error: unknown): boolean => isTransient(error) || (error instanceof GitHubError && error.transient)

/** @returns the backend of the set's leases */
export const checkCoordinator = async (client: Client, set: RunnerSet): Promise<BackendView> => {
  const { session: who } = await client.get<{ session: SessionView }>('/v1/session')
  if (who.role === 'reader')
    throw invalidSettings(`the token "${who.name}" has the role reader and cannot create leases. Use one with the role user`)
  const { projects } = await client.get<{ projects: ProjectView[] }>('/v1/projects', patiently)
  const project = projects.find(({ name }) => name === set.project)
  const options = { ...patiently, query: { project: set.project } }
  const { backends } = project ? await client.get<{ backends: BackendView[] }>('/v1/backends', options) : { backends: [] }
  const { fleets } = project ? await client.get<{ fleets: FleetView[] }>('/v1/fleets', options) : { fleets: [] }
  const place = placeRunners(set, { project, backends, fleets })
  if ('problem' in place) throw invalidSettings(place.problem)
  return place.backend
}

export const checkSet = (client: Client, github: GitHub, set: RunnerSet): Promise<RunnerCheck[]> => {
  const check = async (name: RunnerCheck['name'], work: () => Promise<string>): Promise<RunnerCheck> => {
    const about = { project: set.project, set: set.name, name }
    return work().then(
      (message) => ({ ...about, level: 'ok', message }),
      (error: unknown) => ({ ...about, level: 'error', message: errorText(error) }),
    )
  }
  return Promise.all([
    check('coordinator', async () => {
      const { name, provider } = await checkCoordinator(client, set)
      const place = `${set.fleet === undefined ? '' : `fleet ${set.fleet}, `}backend ${name} (${provider})`
      return `up to ${set.max} leases on ${place}, with a TTL of ${formatDuration(ttlSecondsOf(set) * 1000)}`
    }),
    check('github', async () => {
      const { id } = await github.findSet()
      await github.downloads()
      return `may manage the runners of ${set.github.url}; the scale set ${id === null ? 'will be created at the start' : `exists (id ${id})`}`
    }),
  ])
}
