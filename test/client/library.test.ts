/** The package's client against a real coordinator. */
import { execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { inspect } from 'node:util'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { ApiError, LeaseEnded, LeaseholdClient, newCreateKey, NoAnswer, TokenUnavailable } from '../../src/client/public.ts'
import { sshKeyMissing } from '../../src/model/provision/machine.ts'
import { boxAt } from '../cli/boxes/box.ts'
import { executable } from '../support/coordinator.ts'
import { isCreate, startGateway, startWorld } from '../support/gateway.ts'
import { patience, until } from '../support/until.ts'

let world
beforeAll(async () => void (world = await startWorld()))
afterAll(() => world.stop())

const connect = async (decide) => {
  const [user, gateway, warnings] = [await world.newToken(), await startGateway(world.url, decide), []]
  const client = new LeaseholdClient({ url: gateway.url, token: user.token, onWarning: (text) => warnings.push(text) })
  return { client, user, warnings, ...gateway }
}
const sim = { backend: 'sim' }

describe('a lease handle', () => {
  it('releases its lease when its block throws, in the name of the caller', async () => {
    const { client, user } = await connect()
    let id
    const work = async () => {
      await using lease = await client.lease({ ...sim, slug: 'mine' })
      id = lease.id
      expect([lease.view, await client.get('mine'), ...(await client.list({ state: 'active' }))]).toMatchObject([{ id }, { id }, { id }])
      expect(await lease.access()).toMatchObject({ kind: 'none' })
      expect(inspect(lease) + JSON.stringify(lease)).not.toContain(lease.leaseToken)
      throw new Error('the work failed')
    }
    await expect(work()).rejects.toThrow('the work failed')
    expect(await client.waitForDeletion(id)).toMatchObject({ final: true, lease: { state: 'released' } })
    const { events } = await client.request('GET', '/v1/events', { query: { target: id } })
    expect(events.find(({ code }) => code === 'lease.released').actor).toBe(user.name)
  })

  it('outlives its idle timeout and the token that created it; a detached one expires', async () => {
    const { client, user, warnings } = await connect()
    await using held = await client.lease({ ...sim, idleTimeoutSeconds: 3 * patience })
    let detached
    {
      await using lease = await client.lease({ ...sim, idleTimeoutSeconds: 3 * patience })
      lease.detach()
      detached = lease.id
    }
    await user.revoke()
    await expect(client.get(held.id)).rejects.toMatchObject({ status: 401, code: 'unauthorized' })
    expect(await world.gone(detached)).toMatchObject({ state: 'expired' })
    expect(await held.access()).toMatchObject({ kind: 'none' })
    expect(await held.release()).toMatchObject({ state: 'released' })
    expect(await held.waitForDeletion()).toMatchObject({ final: true })
    expect([held.signal.aborted, warnings]).toEqual([false, []])
  })

  it('aborts its signal when the lease is released elsewhere', async () => {
    const { client, url } = await connect()
    const { lease, leaseToken } = await client.create({ ...sim, idleTimeoutSeconds: 3 * patience })
    await using attached = await new LeaseholdClient({ url, environment: {} }).attach(lease.id, leaseToken)
    const aborted = once(attached.signal, 'abort')
    await client.release(lease.slug)
    await aborted
    expect(attached.signal.reason).toBeInstanceOf(LeaseEnded)
  })

  it("uses the caller's token if the coordinator refuses the lease token", async () => {
    const refusal = { status: 403, body: { error: 'forbidden', message: 'a lease token can only renew and release its own lease' } }
    const { client } = await connect(({ method, token }) => (method === 'GET' && token.startsWith('lht_') ? refusal : null))
    await using lease = await client.lease(sim)
    expect(await lease.access()).toMatchObject({ kind: 'none' })
  })

  it('has the private key of the pair that it made for an SSH backend', async () => {
    const refusal = { status: 400, body: { error: 'bad_request', message: 'sshPublicKey: required', ...sshKeyMissing } }
    const { client, seen } = await connect((one) => (isCreate(one) && !one.body.sshPublicKey ? refusal : null))
    await using lease = await client.lease(sim)
    const file = join(world.data, 'key')
    writeFileSync(file, lease.sshPrivateKey, { mode: 0o600 })
    expect(execFileSync('ssh-keygen', ['-y', '-f', file], { encoding: 'utf8' }).trim()).toBe(seen.findLast(isCreate).body.sshPublicKey)
  })
})

describe('a create', () => {
  const aborting = (client, request, more) => {
    const [stop, key] = [new AbortController(), newCreateKey()]
    const result = client.lease(request, { signal: stop.signal, key, ...more }).catch((error) => error)
    return { id: key.leaseID, abort: (reason = 'stopped') => (stop.abort(reason), expect(result).resolves.toBe(reason)) }
  }

  it.each([
    ['a string', 'stopped'],
    ['the end of another lease', new LeaseEnded('it ended', {})],
  ])('that is aborted with %s and has no response is cancelled by its key', async (_, reason) => {
    const { client, seen } = await connect((one) => (isCreate(one) ? 'swallow' : null))
    const { id, abort } = aborting(client, sim)
    await until(async () => seen[0]?.answer && (await world.lease(id)).state === 'active', 'the machine runs')
    await abort(reason)
    expect(await world.gone(id)).toMatchObject({ state: 'released' })
  })

  it('that is aborted before it arrives has no effect', async () => {
    const { client, seen } = await connect((one) => (isCreate(one) ? 'hold' : null))
    const { abort } = aborting(client, sim)
    const held = await until(() => seen[0], 'the request is sent')
    await abort()
    expect((await held.send()).body).toMatchObject({ error: 'create_canceled' })
  })

  it('that is aborted after its token was revoked is released with the lease token', async () => {
    const { client, user, warnings } = await connect()
    const accepted = Promise.withResolvers()
    const { id, abort } = aborting(client, { backend: 'slow' }, { onAccepted: accepted.resolve })
    await accepted.promise
    await user.revoke()
    await abort()
    expect([(await world.lease(id)).state, warnings]).toEqual(['released', []])
  })

  it("that gets only a gateway's response is cancelled; a refused one is not", async () => {
    const redirect = (one) => (isCreate(one) && one.body.backend === 'sim' ? { status: 200, body: 'not the coordinator' } : null)
    const { client, seen } = await connect(redirect)
    await expect(client.lease({ backend: 'none' })).rejects.toBeInstanceOf(ApiError)
    expect(seen).toHaveLength(1)
    const fresh = new LeaseholdClient({ url: client.url, token: seen[0].token })
    await expect(fresh.lease(sim)).rejects.toBeInstanceOf(NoAnswer)
    expect((await seen[1].send()).body).toMatchObject({ error: 'create_canceled' })
  })
})

describe('the client', () => {
  it('reads its URL and token from the environment, or calls a token function for each request', async () => {
    const { token } = await world.newToken()
    await new LeaseholdClient({ environment: { LEASEHOLD_URL: `${world.url}/`, LEASEHOLD_TOKEN: token } }).list()
    const tokens = [token, 'line\nbreak']
    const client = new LeaseholdClient({ url: world.url, token: async () => tokens.shift() ?? Promise.reject(new Error('no issuer')) })
    await client.list()
    await expect(client.list()).rejects.toThrow(/^cannot get a token: it must be a string of printable ASCII without spaces$/)
    await expect(client.lease(sim)).rejects.toBeInstanceOf(TokenUnavailable)
  })

  it('can be aborted while its token function hangs', async () => {
    const stop = new AbortController()
    const client = new LeaseholdClient({ url: world.url, token: () => new Promise(() => stop.abort('stopped')) })
    await expect(client.request('GET', '/v1/status', { signal: stop.signal })).rejects.toBe('stopped')
  })

  it('rejects a missing or invalid URL, and a path that could change the host', async () => {
    expect(() => new LeaseholdClient({ environment: {} })).toThrow('Pass the url option or set LEASEHOLD_URL')
    expect(() => new LeaseholdClient({ url: 'example.test' })).toThrow(/^the url option must be an http:\/\/ or https:\/\/ address$/)
    await expect(new LeaseholdClient({ url: world.url }).request('GET', 'v1/status')).rejects.toThrow('must start with "/"')
  })
})

it('"leasehold run" renews, releases and verifies the deletion after its token was revoked', async () => {
  const [user, { url, seen }] = [await world.newToken(), await startGateway(world.url)]
  const box = boxAt(world.data, null, { LEASEHOLD_URL: url, LEASEHOLD_TOKEN: user.token, LEASEHOLD_DATA: join(world.data, 'holder') })
  const { child, ended, printed } = box.start([executable, 'run', '--idle', `${3 * patience}s`, '--', 'sh', '-c', 'echo ready; read line'])
  await printed('ready')
  await user.revoke()
  const before = seen.length
  await until(() => seen.slice(before).some(({ path, answer }) => path.endsWith('/heartbeat') && answer?.status === 200), 'a heartbeat')
  child.stdin.end('\n')
  expect(await ended).toMatchObject({ status: 0, err: expect.not.stringContaining('warning') })
  expect(await world.lease(seen.find(isCreate).body.leaseID)).toMatchObject({ state: 'released', cleanup: { state: 'gone' } })
})
