/** The calls on one runner scale set and its runners. */
import type { Environment } from '../../client/proxy.ts'
import type { RunnerSet } from '../../model/settings/runners.ts'
import { createSender, GitHubError, incomplete, isException, type Call, type Transport } from './http.ts'
import { openSession, type ServiceCall, type Session } from './session.ts'
import { cached, createSignIn } from './sign-in.ts'

export interface Download {
  os: string
  architecture: string
  download_url: string
  sha256_checksum?: string
  /** GitHub Enterprise Server requires it. */
  temp_download_token?: string
}

export interface GitHub {
  /** Creates nothing. `id` is null if the set does not exist. */
  findSet(): Promise<{ groupId: number; id: number | null }>
  /** Creates the set if it is missing. @throws GitHubError with status 409 while another session is open */
  connect(owner: string): Promise<Session>
  /** Replaces an idle runner of the same name. @returns the runner's single-use secret */
  register(setId: number, name: string): Promise<string>
  /** Only `removed` and `absent` prove that the runner has no job and can get none. */
  remove(name: string): Promise<'removed' | 'absent' | 'busy'>
  downloads(): Promise<Download[]>
}

const sets = '_apis/runtime/runnerscalesets'
const agents = '_apis/distributedtask/pools/0/agents'

export const createGitHub = (set: RunnerSet, environment: Environment, transport: Transport, stop: AbortSignal): GitHub => {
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
  /** The id of the one entry with this name; null if GitHub lists none. */
  const find = async (what: string, path: string, name: string): Promise<number | null> => {
    const answer = await call<{ count?: number; value?: { id?: number; name?: string }[] | null }>(
      what,
      'GET',
      path + encodeURIComponent(name),
    )
    if (answer?.count === 0 && !answer.value?.length) return null
    return answer?.value?.find((one) => one.name?.toLowerCase() === name.toLowerCase())?.id ?? incomplete(what)
  }

  const findSet: GitHub['findSet'] = async () => {
    // The default group has this id everywhere, and a repository has no other.
    const groupId = set.group === 'default' ? 1 : await find('find the runner group', '_apis/runtime/runnergroups/?groupName=', set.group)
    if (groupId === null) throw new GitHubError(`${set.github.url} has no runner group "${set.group}". Create it, or correct group`, 404)
    return { groupId, id: await find('find the scale set', `${sets}?runnerGroupId=${groupId}&name=`, set.name) }
  }
  const createSet = async (runnerGroupId: number): Promise<number> => {
    const what = 'create the scale set'
    // Each runner has one job, so an update would only delay it.
    const body = { name: set.name, runnerGroupId, labels: [{ name: set.name, type: 'System' }], RunnerSetting: { disableUpdate: true } }
    return (await call<{ id?: number }>(what, 'POST', sets, { body }))?.id ?? incomplete(what)
  }
  const remove: GitHub['remove'] = async (name) => {
    const id = await find(`find runner ${name}`, `${agents}?agentName=`, name)
    if (id === null) return 'absent'
    try {
      await call(`remove runner ${name}`, 'DELETE', `${agents}/${id}`, { expects: 204 })
      return 'removed'
    } catch (error) {
      if (isException(error, 'JobStillRunningException')) return 'busy'
      if (isException(error, 'AgentNotFoundException')) return 'absent'
      throw error
    }
  }
  const downloads = cached(async () => {
    const what = 'list the runner downloads'
    const url = `${set.github.api}/${set.github.path}/actions/runners/downloads`
    const value = await send<Download[]>({ what, method: 'GET', url, authorization: await signIn.rest() })
    return { value: Array.isArray(value) ? value : incomplete(what), expiresAt: Date.now() + 300_000 }
  })

  return {
    findSet,
    remove,
    downloads: () => downloads.get(),
    async connect(owner) {
      const { groupId, id } = await findSet()
      const setId = id ?? (await createSet(groupId))
      // A rate limit on other calls must not pause the queue, or the session would expire.
      return openSession({ call, send: createSender(transport, stop), setId, path: `${sets}/${setId}`, owner, max: set.max })
    },
    async register(setId, name) {
      const what = `register runner ${name}`
      const generate = async (): Promise<string> =>
        (
          await call<{ encodedJITConfig?: string }>(what, 'POST', `${sets}/${setId}/generatejitconfig`, {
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
