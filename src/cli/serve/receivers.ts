/** Sends notifications over HTTP. Addresses can be secrets, so no error names one. */
import { createHmac } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { proxyFor, type Environment } from '../../client/proxy.ts'
import { exchange } from '../../client/transport.ts'
import type { Receiver } from '../../engine/notify/outbox.ts'
import { redact } from '../../lib/redact.ts'
import { sentryEvent, slackBody, webhookBody, type Notification } from '../../model/notify/messages.ts'
import { parseTargets, type Source, type Target } from '../../model/notify/targets.ts'
import type { Settings } from '../../model/settings/config.ts'
import { lazySdk } from '../../providers/cloud/sdk.ts'
import { messageOf, usageError } from '../support/errors.ts'

type Encode = (notification: Notification) => { body: string; headers?: Record<string, string> }

const loadSentry = lazySdk('Sentry', ['@sentry/core'], () => import('@sentry/core'))

export const valueOf = ({ from, text }: Source, environment: Environment): string => {
  const value = (from === 'value' ? text : from === 'env' ? environment[text] : readFileSync(text, 'utf8'))?.trim()
  if (!value) throw new Error(`the ${from === 'env' ? 'variable' : 'file'} ${text} is empty or not set`)
  return value
}

/** Signs as the Standard Webhooks specification says. A retry keeps the id and gets a new timestamp. */
const signed = (secret: string): Encode => {
  const [, encoded] = /^(?:whsec_)?([A-Za-z0-9+/]{32,}={0,2})$/.exec(secret) ?? []
  if (encoded === undefined) throw new Error('its secret must be at least 24 bytes in base64; create one with "openssl rand -base64 32"')
  return (notification) => {
    const [{ id }, timestamp, body] = [notification, String(Math.floor(Date.now() / 1000)), webhookBody(notification)]
    const signature = createHmac('sha256', Buffer.from(encoded, 'base64')).update(`${id}.${timestamp}.${body}`).digest('base64')
    return { body, headers: { 'webhook-id': id, 'webhook-timestamp': timestamp, 'webhook-signature': `v1,${signature}` } }
  }
}

/** The SDK builds the envelope. Its own transport would drop an event after a failure, so the outbox sends it. */
const toSentry = async (address: string): Promise<[url: string, Encode]> => {
  const sentry = await loadSentry()
  // The SDK would print a malformed DSN.
  const dsn = /^https?:\/\/\w+(?::\w*)?@[\w.-]+(?::\d+)?\/(?:.+\/)?\d+$/.test(address) ? sentry.makeDsn(address) : undefined
  if (!dsn) throw new Error('its url is not a Sentry DSN, such as https://KEY@HOST/PROJECT-ID')
  const encode: Encode = (notification) => ({
    body: sentry.serializeEnvelope(sentry.createEventEnvelope(sentryEvent(notification), dsn)) as string,
    headers: { 'content-type': 'application/x-sentry-envelope' },
  })
  return [sentry.getEnvelopeEndpointWithUrlEncodedAuth(dsn), encode]
}

/** The start of a receiver's answer, such as Slack's `channel_is_archived`, without any part of the address. HTML is left out. */
export const reasonIn = (answer: string, url: URL): string => {
  if (answer.includes('<')) return ''
  const parts = [
    url.hostname,
    url.username,
    url.password,
    ...url.pathname.split('/'),
    ...url.search.split(/[?&=]/),
    ...url.searchParams.values(),
  ]
  const masked = parts.filter(({ length }) => length > 3).reduce((text, part) => text.replaceAll(part, '***'), answer.slice(0, 2000))
  return redact(masked)
    .replace(/[\s\p{Cc}]+/gu, ' ')
    .trim()
    .slice(0, 200)
    .toWellFormed()
}

const openReceiver = async ({ url: source, secret, ...target }: Target, environment: Environment): Promise<Receiver> => {
  const address = valueOf(source, environment)
  if (!/^https?:\/\//.test(address) || !URL.canParse(address)) throw new Error('its url must be an http:// or https:// address')
  const plain: Encode = secret ? signed(valueOf(secret, environment)) : (notification) => ({ body: slackBody(notification) })
  const [endpoint, encode] = target.type === 'sentry' ? await toSentry(address) : [address, plain]
  const url = new URL(endpoint)
  const proxy = proxyFor(url, environment)
  const send: Receiver['send'] = async (notification, signal) => {
    const { body, headers } = encode(notification)
    const answer = await exchange({ method: 'POST', url, headers: { 'content-type': 'application/json', ...headers }, body, signal }, proxy)
    if (answer.kind === 'failed') throw new Error(`no answer from the receiver (${answer.code}); check its address and the network`)
    if (answer.kind !== 'response') throw new Error(`the proxy refused the connection with HTTP ${answer.status}`)
    if (answer.status >= 200 && answer.status < 300) return
    const retryAfterMs = (Number(answer.retryAfter) || 0) * 1000
    const reason = reasonIn(answer.text, url)
    const detail = reason === '' ? '; check its address and its log' : ` (${reason})`
    throw Object.assign(new Error(`the receiver answered HTTP ${answer.status}${detail}`), { retryAfterMs, status: answer.status })
  }
  return { ...target, send }
}

/** @throws CliError for a target that cannot work, so that the coordinator does not start */
export const openReceivers = async ({ notifications, eventsTtlSeconds }: Settings, environment: Environment): Promise<Receiver[]> => {
  const targets = parseTargets(notifications.value ?? '{}')
  if (targets.length > 0 && eventsTtlSeconds.value <= 0)
    throw usageError(`${notifications.origin}: notifications are sent from stored events, so eventsTtlSeconds must be above 0`)
  const open = (target: Target): Promise<Receiver> =>
    openReceiver(target, environment).catch((error: unknown) => {
      throw usageError(`${notifications.origin}: notification target "${target.name}": ${messageOf(error)}`)
    })
  return Promise.all(targets.map(open))
}
