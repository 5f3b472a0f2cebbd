/**
 * GitHub's own runner on the fake GitHub. The calls follow the source of actions/runner, so they prove how the runner behaves and nothing
 * about GitHub's service.
 */
import { execFileSync } from 'node:child_process'
import { generateKeyPairSync, randomUUID } from 'node:crypto'
import { existsSync, mkdirSync, mkdtempSync, rmSync, symlinkSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { serviceOr } from '../services/skip.ts'
import { startGitHub } from './server.ts'

const installed = join(import.meta.dirname, '../../../.tmp/runner/lib/actions-runner')

export const realRunnerSuite = serviceOr("GitHub's runner", existsSync(installed), 'scripts/test-services.sh merge')

/** This build has no Node.js of its own, so actions that ask for `node20` get the one that runs the tests. */
const pack = () => {
  const folder = mkdtempSync(join(tmpdir(), 'lh-runner-'))
  try {
    mkdirSync(join(folder, 'externals/node20/bin'), { recursive: true })
    symlinkSync(process.execPath, join(folder, 'externals/node20/bin/node'))
    const words = ['-cI', 'gzip -1', '--exclude=./externals', '-C', installed, '.', '-C', folder, 'externals']
    return execFileSync('tar', words, { maxBuffer: 2 ** 30 })
  } finally {
    rmSync(folder, { recursive: true })
  }
}
let archive

const encode = (value, encoding = 'base64') => Buffer.from(JSON.stringify(value)).toString(encoding)
const json = (body) => ({ status: 200, text: JSON.stringify(body), headers: { 'content-type': 'application/json' } })
const accessToken = () => {
  const now = Math.floor(Date.now() / 1000)
  return [{ typ: 'JWT', alg: 'HS256' }, { nbf: now - 60, exp: now + 3600 }, 'dummy'].map((part) => encode(part, 'base64url')).join('.')
}
const rsaParameters = () => {
  const { d, dp, dq, e, qi, n, p, q } = generateKeyPairSync('rsa', { modulusLength: 2048 }).privateKey.export({ format: 'jwk' })
  const parts = Object.entries({ d, dp, dq, exponent: e, inverseQ: qi, modulus: n, p, q })
  return Object.fromEntries(parts.map(([name, value]) => [name, Buffer.from(value, 'base64url').toString('base64')]))
}

/** A step is `{ run, shell, if }` or `{ uses: './PATH', with }`. */
const stepOf = (step, index) => {
  const inputs = step.uses ? step.with : { script: step.run, ...(step.shell && { shell: step.shell }) }
  return {
    type: 'action',
    id: randomUUID(),
    name: `step${index}`,
    contextName: `step${index}`,
    condition: step.if ?? 'success()',
    reference: step.uses ? { type: 'repository', repositoryType: 'self', path: step.uses } : { type: 'script' },
    inputs: { type: 2, map: Object.entries(inputs).map(([Key, Value]) => ({ Key, Value })) },
  }
}

const jobMessage = (job, base, origin) => {
  const github = { repository: job.repository, server_url: origin, api_url: `${origin}/api/v3`, event_name: 'push', run_id: '1' }
  const variables = { token: 'dummy-job-token', job: job.name, results_endpoint: base }
  const authorization = { scheme: 'OAuth', parameters: { AccessToken: accessToken() } }
  return {
    messageType: 'RunnerJobRequest',
    plan: { planId: randomUUID(), planType: 'actions', version: 12 },
    timeline: { id: randomUUID() },
    jobId: job.guid,
    jobDisplayName: job.name,
    jobName: job.name,
    requestId: job.id,
    resources: { endpoints: [{ name: 'SystemVssConnection', url: base, authorization, data: {} }] },
    variables: Object.fromEntries(Object.entries(variables).map(([name, value]) => [`system.github.${name}`, { value }])),
    mask: [],
    steps: (job.steps ?? [{ run: job.run }]).map(stepOf),
    fileTable: [job.workflow],
    contextData: { github: { t: 2, d: Object.entries(github).map(([k, v]) => ({ k, v })) } },
  }
}

/** A job has `run` or `steps`. Its `output` is the log that the runner uploads. Set `refusesRunners` to refuse their sessions. */
export const startGitHubWithRunner = async () => {
  const fake = await startGitHub()
  const key = encode(rsaParameters())
  const runners = new Map()
  const baseOf = ({ id }) => `${fake.origin}/real/${id}/`
  archive ??= pack()
  fake.offer(archive)

  fake.secretFor = (runner) => {
    const base = baseOf(runner)
    runners.set(runner.id, Object.assign(runner, { inbox: [] }))
    const identity = { AgentId: runner.id, AgentName: runner.name, PoolId: 1, Ephemeral: true, DisableUpdate: true, WorkFolder: '_work' }
    const data = { clientId: randomUUID(), authorizationUrl: `${base}token`, requireFipsCryptography: 'False' }
    return encode({
      '.runner': encode({ ...identity, UseV2Flow: true, ServerUrl: base, ServerUrlV2: base, GitHubUrl: `${fake.origin}/acme` }),
      '.credentials': encode({ Scheme: 'OAuth', Data: data }),
      '.credentials_rsaparams': key,
    })
  }
  const tell = (runner, messageType, body) => runner.inbox.push({ messageId: Date.now(), messageType, body: JSON.stringify(body) })
  fake.onStart = (job, runner) => {
    Object.assign(job, { guid: randomUUID(), output: '' })
    tell(runner, 'RunnerJobRequest', { runner_request_id: job.guid, run_service_url: baseOf(runner), billing_owner_id: 'acme' })
  }
  fake.onCancel = (job) => tell(job.runner, 'JobCancellation', { jobId: job.guid, timeout: '00:05:00' }) > 0

  const poll = async (runner, signal) => {
    const end = Date.now() + fake.pollMs
    while (runner.inbox.length === 0 && !signal.aborted && Date.now() < end) await sleep(20)
    return json(signal.aborted ? null : (runner.inbox.shift() ?? null))
  }
  fake.answerRunner = ({ method, url, headers, body, signal }) => {
    const runner = runners.get(Number(url.pathname.split('/')[2]))
    const [call, base, { job }] = [url.pathname.split('/').at(-1), baseOf(runner), runner]
    if (call === 'token') return json({ access_token: accessToken(), token_type: 'Bearer', expires_in: 3600 })
    if (call === 'GetStepLogsSignedBlobURL.log') job.output += body
    if (call.endsWith('.log')) return { status: 201 }
    if (!headers.authorization) return { status: 401, headers: { 'www-authenticate': 'Bearer' } }
    if (call === 'session' && method === 'POST') {
      if (fake.refusesRunners) return { status: 400, text: 'refused' }
      fake.connect(runner.secret)
      return json({ sessionId: randomUUID(), ownerName: runner.name })
    }
    if (call === 'message') return poll(runner, signal)
    if (call === 'acquirejob') return json(jobMessage(job, base, fake.origin))
    if (call === 'completejob') fake.finish(job, JSON.parse(body).conclusion)
    if (call.endsWith('SignedBlobURL'))
      return json({ logs_url: `${base}${call}.log?sig=dummy`, blob_storage_type: 'BLOB_STORAGE_TYPE_AZURE' })
    return json({ ok: true, lockedUntil: new Date(Date.now() + 600_000).toISOString() })
  }
  return fake
}
