/** Verifies that a push webhook comes from a git host that knows the shared secret. */
import { createHash, createHmac, timingSafeEqual } from 'node:crypto'
import type { IncomingHttpHeaders } from 'node:http'

const sha256 = (text: string): Buffer => createHash('sha256').update(text).digest()
const same = (given: string, expected: string): boolean => timingSafeEqual(sha256(given), sha256(expected))

/** Timestamps are not checked, because a replayed request only causes a fetch. The body is streamed and never kept. */
export const isAuthentic = async (secret: string, headers: IncomingHttpHeaders, body: AsyncIterable<Buffer>): Promise<boolean> => {
  const header = (name: string): string => String(headers[name] ?? '')
  const plain = createHmac('sha256', secret)
  // GitLab's signing token follows the Standard Webhooks format.
  const standardKey = secret.startsWith('whsec_') ? Buffer.from(secret.slice('whsec_'.length), 'base64') : secret
  const standard = createHmac('sha256', standardKey).update(`${header('webhook-id')}.${header('webhook-timestamp')}.`)
  for await (const chunk of body) for (const hmac of [plain, standard]) hmac.update(chunk)
  const [hex, signature] = [plain.digest('hex'), `v1,${standard.digest('base64')}`]
  return (
    same(header('x-hub-signature-256'), `sha256=${hex}`) ||
    same(header('x-gitea-signature'), hex) ||
    same(header('x-gitlab-token'), secret) ||
    header('webhook-signature')
      .split(' ')
      .some((one) => same(one, signature))
  )
}
