/**
 * A GitHub Enterprise Server with the enterprise and organisation `acme`, as far as runner scale sets need it. Routes, statuses and exception names follow
 * the source of the actions/scaleset client. It has no sockets, so it also works in virtual time.
 */
import { randomUUID, verify } from 'node:crypto'
import { createQueue } from './queue.ts'

export const dummyToken = 'dummy-github-token'
export const dummyApp = { clientId: 'Iv1.dummy', installationId: 7 }

const json = (status, body, headers = {}) => ({
  status,
  text: JSON.stringify(body),
  headers: { 'content-type': 'application/json', ...headers },
})
/** The Actions service starts its bodies with a byte order mark. */
const marked = (status, body) => ({ ...json(status, body), text: `\uFEFF${JSON.stringify(body)}` })
const empty = (status) => ({ status, text: '', headers: {} })
const list = (value) => marked(200, { count: value.length, value })
const exception = (status, name, message) =>
  marked(status, { typeName: `GitHub.DistributedTask.WebApi.${name}, GitHub.DistributedTask.WebApi`, typeKey: name, message })
const part = (value) => Buffer.from(JSON.stringify(value)).toString('base64url')

export const fakeGitHub = (origin = 'http://127.0.0.1:1') => {
  const fake = Object.assign(createQueue(), {
    origin,
    /** The public key of the App. */
    appKey: null,
    /** False: the credentials are valid, but may not manage runners. */
    permitted: true,
    groups: [
      { id: 1, name: 'Default', size: 0, isDefaultGroup: true },
      { id: 3, name: 'private builds', size: 0, isDefaultGroup: false },
    ],
    /** The repository is public, and the runner groups admit public repositories. */
    isPublic: false,
    /** False: only a set's name is kept as its label, as on older servers. */
    customLabels: true,
    downloads: [],
    pollMs: 50_000,
    /** How long a session outlives its last poll. */
    sessionMs: 60_000,
    tokenMs: 3_600_000,
    /** `{ at, line, status }` of each request. */
    requests: [],
    /** Called with `METHOD path` and the normal handling. Its result replaces the response; null drops the connection. */
    intercept: (_line, proceed) => proceed(),
    /** By token: `{ kind, expiresAt }`. */
    tokens: new Map([[dummyToken, { kind: 'rest', expiresAt: Infinity }]]),
  })
  const issue = (kind) => {
    const expiresAt = Date.now() + fake.tokenMs
    const token = `${part({ alg: 'HS256', typ: 'JWT' })}.${part({ exp: Math.ceil(expiresAt / 1000), jti: randomUUID() })}.ZHVtbXk`
    fake.tokens.set(token, { kind, expiresAt })
    return { token, expires_at: new Date(expiresAt).toISOString() }
  }
  const has = ({ authorization = '' }, kind, scheme = 'Bearer') => {
    const known = authorization.startsWith(`${scheme} `) && fake.tokens.get(authorization.slice(scheme.length + 1))
    return known && known.kind === kind && known.expiresAt > Date.now()
  }
  const isApp = ({ authorization = '' }) => {
    const [head, claims, signature = ''] = authorization.replace('Bearer ', '').split('.')
    if (!fake.appKey || !verify('sha256', Buffer.from(`${head}.${claims}`), fake.appKey, Buffer.from(signature, 'base64url'))) return false
    const { iss, iat, exp } = JSON.parse(Buffer.from(claims, 'base64url').toString())
    const now = Date.now() / 1000
    return iss === dummyApp.clientId && iat <= now && exp > now && exp <= now + 600
  }
  const recent = (pattern, ms) =>
    fake.requests.filter(({ at, line, status }) => at > Date.now() - ms && status < 400 && pattern.test(line)).length

  const rest = (line, headers, body) => {
    const refused = json(401, { message: 'Bad credentials' })
    if (recent(/ \/api\/v3\//, 3_600_000) >= 5000) return json(403, { message: 'API rate limit exceeded' })
    if (line === `POST /app/installations/${dummyApp.installationId}/access_tokens`)
      return isApp(headers) ? json(201, issue('rest')) : json(401, { message: 'A JSON web token could not be decoded' })
    if (line === 'POST /actions/runner-registration') {
      if (!has(headers, 'registration', 'RemoteAuth')) return refused
      if (body?.runner_event !== 'register' || !body.url?.replace('/enterprises', '').startsWith(`${fake.origin}/acme`))
        return json(422, { message: 'Invalid request' })
      return json(200, { url: `${fake.origin}/tenant/`, token: issue('admin').token })
    }
    const [, method, route] = /^(\w+) \/(?:enterprises\/acme|orgs\/acme|repos\/acme\/web)(?:\/actions\/(.*))?$/.exec(line) ?? []
    if (method && !has(headers, 'rest')) return refused
    if (method && !fake.permitted) return json(403, { message: 'Resource not accessible by integration' })
    if (method === 'POST' && route === 'runners/registration-token') return json(201, issue('registration'))
    if (line === 'GET /repos/acme/web') return json(200, { full_name: 'acme/web', private: !fake.isPublic })
    if (method === 'GET' && route === 'runner-groups') {
      const view = ({ id, name, isDefaultGroup }) => ({ id, name, default: isDefaultGroup, allows_public_repositories: fake.isPublic })
      return json(200, { total_count: fake.groups.length, runner_groups: fake.groups.map(view) })
    }
    return method === 'GET' && route === 'runners/downloads' ? json(200, fake.downloads) : json(404, { message: 'Not Found' })
  }

  const setView = ({ id, name, runnerGroupId, labels, RunnerSetting }) => ({
    id,
    name,
    runnerGroupId,
    labels,
    runnerSetting: RunnerSetting,
  })
  const runnerView = ({ id, name, runnerScaleSetId }) => ({ id, name, runnerScaleSetId })
  const isOpen = ({ session }) => session !== null && (session.polling || Date.now() - session.seenAt < fake.sessionMs)
  const sessionView = (set) =>
    marked(200, {
      sessionId: set.session.id,
      ownerName: set.session.ownerName,
      runnerScaleSet: setView(set),
      messageQueueUrl: `${fake.origin}/queue/${set.id}/messages?sessionId=${set.session.id}`,
      messageQueueAccessToken: issue('queue').token,
      statistics: fake.statistics(set),
    })
  const noSet = (id) => exception(404, 'RunnerScaleSetNotFoundException', `No runner scale set found with identifier ${id}.`)
  const noSession = () => exception(404, 'RunnerScaleSetSessionNotFoundException', 'The session does not exist.')

  const keptLabels = (name, labels) => (fake.customLabels ? labels : [{ name, type: 'System' }])
  const ofSet = (method, set, route, body) => {
    if (route === '' && method === 'GET') return marked(200, setView(set))
    if (route === '' && method === 'DELETE') return (fake.deleteSet(set), empty(204))
    if (route === '' && method === 'PATCH') {
      Object.assign(set, body, { labels: keptLabels(set.name, body.labels ?? set.labels) })
      fake.dispatch()
      return marked(200, setView(set))
    }
    if (route === '/acquirablejobs' && method === 'GET') {
      const jobs = fake.available(set).map(({ id }) => ({ messageType: 'JobAvailable', runnerRequestId: id }))
      return jobs.length > 0 ? list(jobs) : empty(204)
    }
    if (route === '/acquirejobs' && method === 'POST') return list(fake.acquire(set, body))
    if (route === '/generatejitconfig' && method === 'POST') {
      if (recent(/generatejitconfig/, 300_000) >= 1500) return json(429, { message: 'Too many registrations' }, { 'retry-after': '60' })
      if ([...fake.runners.values()].some(({ name }) => name === body.name))
        return exception(409, 'AgentExistsException', `A runner with the name ${body.name} already exists.`)
      const runner = fake.addRunner(set, body.name)
      return marked(200, { runner: runnerView(runner), encodedJITConfig: runner.secret })
    }
    if (route === '/sessions' && method === 'POST') {
      if (isOpen(set))
        return exception(409, 'TaskAgentSessionConflictException', `The scale set has an active session of ${set.session.ownerName}.`)
      set.session = { id: randomUUID(), ownerName: body.ownerName, seenAt: Date.now(), polling: false }
      return sessionView(set)
    }
    if (!isOpen(set) || route !== `/sessions/${set.session.id}`) return noSession()
    if (method === 'PATCH') return sessionView(set)
    set.session = null
    return empty(204)
  }

  const service = (method, path, query, headers, body) => {
    if (!has(headers, path.endsWith('/acquirejobs') ? 'queue' : 'admin')) return empty(401)
    if (query.get('api-version') !== '6.0-preview') return exception(400, 'VssVersionNotSpecifiedException', 'No api-version was supplied.')
    const line = `${method} ${path}`
    const named = (all, key) => [...all].filter(({ name }) => name.toLowerCase() === query.get(key)?.toLowerCase())
    if (line === 'GET runtime/runnergroups/') return list(named(fake.groups, 'groupName'))
    if (line === 'GET runtime/runnerscalesets')
      return list(
        named(fake.sets.values(), 'name')
          .filter((set) => String(set.runnerGroupId) === query.get('runnerGroupId'))
          .map(setView),
      )
    if (line === 'POST runtime/runnerscalesets') {
      if ([...fake.sets.values()].some(({ name, runnerGroupId }) => name === body.name && runnerGroupId === body.runnerGroupId))
        return exception(400, 'RunnerScaleSetExistsException', 'The scale set already exists.')
      if (!body.labels?.length) return exception(400, 'ArgumentException', 'Labels are required.')
      return marked(200, setView(fake.addSet({ ...body, labels: keptLabels(body.name, body.labels) })))
    }
    const [, setId, route] = /^runtime\/runnerscalesets\/(\d+)(.*)$/.exec(path) ?? []
    if (setId) return fake.sets.has(Number(setId)) ? ofSet(method, fake.sets.get(Number(setId)), route, body) : noSet(setId)
    if (line === 'GET distributedtask/pools/0/agents') return list(named(fake.runners.values(), 'agentName').map(runnerView))
    const [, runnerId] = /^distributedtask\/pools\/0\/agents\/(\d+)$/.exec(path) ?? []
    if (!runnerId) return empty(404)
    const runner = fake.runners.get(Number(runnerId))
    if (!runner) return exception(404, 'AgentNotFoundException', `No runner found with identifier ${runnerId}.`)
    if (method === 'GET') return marked(200, runnerView(runner))
    if (runner.job) return exception(400, 'JobStillRunningException', `Runner "${runner.name}" is still running a job.`)
    fake.runners.delete(runner.id)
    return empty(204)
  }

  const queue = async (method, [setId, messageId], query, headers, signal) => {
    if (!has(headers, 'queue')) return empty(401)
    const set = fake.sets.get(Number(setId))
    if (!set) return noSet(setId)
    const { session } = set
    if (!isOpen(set) || session.id !== query.get('sessionId')) return noSession()
    if (method === 'DELETE') {
      if (set.message?.messageId === Number(messageId)) set.message = null
      return empty(204)
    }
    set.capacity = Number(headers['x-scalesetmaxcapacity'])
    fake.dispatch()
    if (set.message === null && set.pending.length === 0) {
      const { promise, resolve } = Promise.withResolvers()
      const timer = setTimeout(resolve, fake.pollMs)
      Object.assign(set, { wake: resolve }).session.polling = true
      signal?.addEventListener('abort', resolve)
      await promise
      clearTimeout(timer)
    }
    Object.assign(session, { polling: false, seenAt: Date.now() })
    if (!fake.sets.has(set.id)) return noSet(setId)
    if (set.message === null && set.pending.length === 0) return empty(202)
    set.message ??= { messageId: ++set.messages, messageType: 'RunnerScaleSetJobMessages', body: JSON.stringify(set.pending.splice(0, 50)) }
    return marked(200, { ...set.message, statistics: fake.statistics(set) })
  }

  const route = ({ method, url: { pathname, searchParams }, headers, body, signal }) => {
    const parsed = body ? JSON.parse(body) : undefined
    if (pathname.startsWith('/api/v3/')) return rest(`${method} ${pathname.slice('/api/v3'.length)}`, headers, parsed)
    if (pathname.startsWith('/tenant/_apis/'))
      return service(method, pathname.slice('/tenant/_apis/'.length), searchParams, headers, parsed)
    const ofQueue = /^\/queue\/(\d+)\/messages(?:\/(\d+))?$/.exec(pathname)
    return ofQueue ? queue(method, ofQueue.slice(1), searchParams, headers, signal) : empty(404)
  }
  const answer = async (request) => {
    const seen = { at: Date.now(), line: `${request.method} ${request.url.pathname}`, status: undefined }
    fake.requests.push(seen)
    const response = await fake.intercept(seen.line, async () => route(request))
    seen.status = response?.status
    return response
  }
  /** In place of the network. */
  const transport = async (request) => {
    const response = await answer(request)
    if (response === null) return { kind: 'failed', stage: 'sent', code: 'ECONNRESET', message: 'socket hang up' }
    return { kind: 'response', status: response.status, text: response.text, retryAfter: response.headers?.['retry-after'] }
  }
  return Object.assign(fake, { answer, transport })
}
