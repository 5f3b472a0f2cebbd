/** The calls on one runner scale set and its runners. */
import type { Environment } from '../../client/proxy.ts'
import type { RunnerSet } from '../../model/settings/runners.ts'
import { createSender, GitHubError, incomplete, isException, type Call, type Transport } from './http.ts'
import { createScaleSets, findNamed, setsPath, type ScaleSets, type SetMemory } from './scale-set.ts'
import { openSession, type ServiceCall, type Session } from './session.ts'
import { cached, createSignIn } from './sign-in.ts'

export interface Download {
  os: string
  architecture: string
  download_url: string
  /** Such as `actions-runner-linux-x64-2.333.0.tar.gz`. */
  filename?: string
  sha256_checksum?: string
  /** GitHub Enterprise Server requires it. */
  temp_download_token?: string
}

export interface GitHub extends ScaleSets {
  /** @throws GitHubError with status 409 while another session is open */
  connect(setId: number, owner: string): Promise<Session>
  /** Replaces an idle runner of the same name. @returns the runner's single-use secret */
  register(setId: number, name: string): Promise<string>
  /** Only `removed` and `absent` prove that the runner has no job and can get none. */
  remove(name: string): Promise<'removed' | 'absent' | 'busy'>
  downloads(): Promise<Download[]>
  /** Whether the repository is public, or the runner group admits public repositories. */
  admitsPublic(): Promise<boolean>
}

interface RunnerGroup {
  name: string
  default: boolean
  allows_public_repositories?: boolean
}

const pageSize = 100
const agents = '_apis/distributedtask/pools/0/agents'

export const createGitHub = (
  set: RunnerSet,
  environment: Environment,
  transport: Transport,
  memory: SetMemory,
  stop: AbortSignal,
): GitHub => {
  const send = createSender(transport, stop)
  const signIn = createSignIn(set, environment, send)

  const call: ServiceCall = async <T>(what: string, method: Call['method'], path: string, more: Partial<Call> = {}) => {
    const attempt = async (): Promise<T | null> => {
      const { url, authorization } = await signIn.service.get()
      const address = new URL(`${url}/${path}`)
      address.searchParams.set('api-version', '6.0-preview')
      return send<T>({ what, method, url: address, authorization, ...more })
    }
    return attempt().catch((error: unknown) => {
      if (!(error instanceof GitHubError && error.status === 401) || more.authorization) throw error
      signIn.service.forget()
      return attempt()
    })
  }
  const read = async <T>(what: string, path: string): Promise<T | null> =>
    send<T>({ what, method: 'GET', url: `${set.github.api}/${set.github.path}${path}`, authorization: await signIn.rest() })

  const remove: GitHub['remove'] = async (name) => {
    const runner = await findNamed(call, `find runner ${name}`, `${agents}?agentName=`, name)
    if (runner === null) return 'absent'
    try {
      await call(`remove runner ${name}`, 'DELETE', `${agents}/${runner.id}`, { expects: 204 })
      return 'removed'
    } catch (error) {
      if (isException(error, 'JobStillRunningException')) return 'busy'
      if (isException(error, 'AgentNotFoundException')) return 'absent'
      throw error
    }
  }
  const downloads = cached(async () => {
    const what = 'list the runner downloads'
    const value = await read<Download[]>(what, '/actions/runners/downloads')
    return { value: Array.isArray(value) ? value : incomplete(what), expiresAt: Date.now() + 300_000 }
  })

  return {
    ...createScaleSets(set, call, memory),
    remove,
    downloads: () => downloads.get(),
    // A rate limit on other calls must not pause the queue, or the session would expire.
    connect: (setId, owner) => openSession({ call, send: createSender(transport, stop), setId, path: `${setsPath}/${setId}`, owner }),
    async admitsPublic() {
      if (set.github.path.startsWith('repos/')) {
        const what = 'read the repository'
        return !((await read<{ private?: boolean }>(what, ''))?.private ?? incomplete(what))
      }
      const what = 'list the runner groups'
      for (let page = 1; ; page++) {
        const answer = await read<{ runner_groups?: RunnerGroup[] }>(what, `/actions/runner-groups?per_page=${pageSize}&page=${page}`)
        const groups = answer?.runner_groups ?? []
        const group = groups.find((one) => (set.group === 'default' ? one.default : one.name.toLowerCase() === set.group.toLowerCase()))
        if (group || groups.length < pageSize) return group?.allows_public_repositories ?? incomplete(what)
      }
    },
    async register(setId, name) {
      const what = `register runner ${name}`
      const generate = async (): Promise<string> =>
        (
          await call<{ encodedJITConfig?: string }>(what, 'POST', `${setsPath}/${setId}/generatejitconfig`, {
            body: { name, workFolder: '_work' },
          })
        )?.encodedJITConfig || incomplete(what)
      return generate().catch(async (error: unknown) => {
        // The response to an earlier request was lost, and its secret cannot be read again.
        if (!isException(error, 'AgentExistsException') || (await remove(name)) === 'busy') throw error
        return generate()
      })
    },
  }
}
