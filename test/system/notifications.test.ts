/** A real coordinator sends to local receivers, which check its requests with the official libraries. */
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { parseEnvelope } from '@sentry/core'
import { Webhook } from 'standardwebhooks'
import { expect, it, onTestFinished } from 'vitest'
import { dashboardSettings, populate } from '../../scripts/demo/dashboard.ts'
import { mute } from '../../scripts/demo/screen.ts'
import { makeStage } from '../../scripts/demo/stage.ts'
import { patience, until } from '../support/until.ts'

const secret = `whsec_${randomBytes(32).toString('base64')}`
const markup = '<img src=x onerror=alert(1)> <!channel>'

/** `status` is what the receiver answers; null drops the connection. */
const start = async (events) => {
  const receiver = { status: 200, requests: [], onRequest: () => {} }
  const answer = async (request, response) => {
    const body = await text(request)
    receiver.onRequest(request)
    if (receiver.status === null) return void response.destroy()
    if (receiver.status === 200) receiver.requests.push({ url: request.url, headers: request.headers, body })
    response.writeHead(receiver.status).end()
  }
  const server = createServer((request, response) => void answer(request, response)).listen(0, '127.0.0.1')
  await once(server, 'listening')
  const host = `127.0.0.1:${server.address().port}`
  const targets = {
    hook: { type: 'webhook', url: `http://${host}/hook-canary`, secretEnv: 'HOOK_SECRET', events },
    chat: { type: 'slack', urlEnv: 'CHAT_URL', events: ['finding.opened:orphan', 'hold.added'] },
    errors: { type: 'sentry', url: `http://keycanary@${host}/42` },
  }
  mute()
  const own = { HOOK_SECRET: secret, CHAT_URL: `http://${host}/chat-canary`, LEASEHOLD_NOTIFICATIONS: JSON.stringify(targets) }
  const stage = await makeStage({ ...dashboardSettings, ...own, LEASEHOLD_PUBLIC_URL: 'https://lh.example' })
  onTestFinished(async () => (await stage.clear(), void server.close()))
  await stage.serve()
  const at = (path) => receiver.requests.filter(({ url }) => url.startsWith(path))
  const hooks = () => at('/hook').map(({ body, headers }) => new Webhook(secret).verify(body, headers))
  return { stage, receiver, at, hooks }
}

it('announces an orphan to a webhook, Slack and Sentry, with markup as text and no secret', { timeout: 180_000 * patience }, async () => {
  const { stage, receiver, at, hooks } = await start(['*'])
  await populate(stage)
  const token = readFileSync(join(stage.folder, 'data/admin.token'), 'utf8').trim()
  await stage.ask('/v1/holds', { targetType: 'project', targetID: 'default', reason: `${markup} ${token}` })
  await until(
    () => at('/chat').at(-1)?.body.includes('Hold added') && hooks().some(({ type }) => type === 'hold.added'),
    'the hold is announced',
  )

  const { findings } = await stage.ask('/v1/findings?code=orphan&state=open')
  const [{ id, target, quarantine }] = findings
  const holdUrl = `https://lh.example/#/findings/${id}?hold`
  const announced = hooks().find(({ type, data }) => type === 'finding.opened' && data.targets[0].id === id)
  expect(announced.data.orphan).toMatchObject({ resource: target.id, deleteAfter: quarantine.eligibleAt, holdUrl })
  const [{ body, headers }] = at('/hook')
  expect(() => new Webhook(secret).verify(body.replace('type', 'tyPe'), headers)).toThrow('No matching signature')

  const messages = at('/chat').map((request) => JSON.parse(request.body))
  const orphan = JSON.stringify(messages.find((message) => JSON.stringify(message).includes(id)))
  for (const part of [quarantine.eligibleAt, 'Cost: 0.25 USD an hour', `<${holdUrl}|Hold this machine>`]) expect(orphan).toContain(part)
  const { text: fallback, blocks } = messages.at(-1)
  expect(blocks[0].text).toMatchObject({ type: 'plain_text', text: expect.stringContaining(markup) })
  expect([fallback, blocks[1].elements[0].text].join(' ')).not.toMatch(/<img|<!channel/)

  const envelope = await until(() => at('/api/42/envelope/').find((request) => request.body.includes(id)), 'Sentry has the orphan')
  const [, [[header, event]]] = parseEnvelope(envelope.body)
  expect([header.type, envelope.url]).toEqual(['event', expect.stringContaining('sentry_key=keycanary')])
  expect(event).toMatchObject({
    event_id: expect.stringMatching(/^[0-9a-f]{32}$/),
    level: 'warning',
    fingerprint: [id],
    extra: { holdUrl },
  })
  for (const one of [token, secret.slice(6), 'hook-canary', 'chat-canary'])
    expect(receiver.requests.some((sent) => sent.body.includes(one))).toBe(false)
})

it('delivers every event across an outage of the receiver and a kill -9 during a request', { timeout: 180_000 * patience }, async () => {
  const { stage, receiver, hooks } = await start(['token.created'])
  const names = Array.from({ length: 20 }, (_, index) => `t${index}`)
  receiver.status = 503
  for (const name of names) await stage.ask('/v1/tokens', { name, role: 'user' })
  await until(async () => (await stage.ask('/v1/notifications')).targets[0].failures > 0, 'a delivery has failed')
  expect((await stage.run('notify', 'list')).out).toMatch(/hook .* retry .*HTTP 503/)
  await expect(stage.run('notify', 'test')).rejects.toThrow('ended with 1')

  receiver.status = 200
  receiver.onRequest = () => {
    if (receiver.requests.length < 7 || receiver.status === null) return
    receiver.status = null
    process.kill(stage.pid(), 'SIGKILL')
  }
  await until(() => receiver.status === null, 'the coordinator is killed')
  Object.assign(receiver, { status: 200, onRequest: () => {} })
  await stage.serve()
  const received = () => [...new Set(hooks().map(({ data }) => data.targets[0].name))]
  await until(() => received().length === names.length, 'every event has arrived', 60_000)
  expect(received()).toEqual(names)

  const { out } = await stage.run('notify', 'test')
  expect(out.match(/delivered/g)).toHaveLength(3)
  const shown = [out, (await stage.run('admin', 'config')).out, readFileSync(join(stage.folder, 'serve.log'), 'utf8')].join('')
  expect(shown).not.toContain('canary')
})
