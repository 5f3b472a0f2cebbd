/** The client for the `url` input, signed in with the `token` input or with OIDC. */
import { proxyFor } from '../src/client/proxy.ts'
import { ClientError, LeaseholdClient } from '../src/client/public.ts'
import { exchange } from '../src/client/transport.ts'
import { input, mask, runnerVariable, warn } from './runner.ts'

const deadlineMs = 10_000

const tokenIn = (text: string): string | undefined => {
  try {
    const { value } = JSON.parse(text) as { value?: unknown }
    return typeof value === 'string' ? value : undefined
  } catch {
    return undefined
  }
}

const requestIdToken = async (audience: string): Promise<string> => {
  const url = new URL(runnerVariable('ACTIONS_ID_TOKEN_REQUEST_URL'))
  url.searchParams.set('audience', audience)
  const headers = { authorization: `Bearer ${runnerVariable('ACTIONS_ID_TOKEN_REQUEST_TOKEN')}`, accept: 'application/json' }
  const request = { method: 'GET', url, headers, body: undefined, signal: AbortSignal.timeout(deadlineMs) }
  const result = await exchange(request, proxyFor(url, process.env))
  const token = result.kind === 'response' && result.status === 200 ? tokenIn(result.text) : undefined
  if (token) {
    mask(token)
    return token
  }
  const why = result.kind === 'failed' ? result.message : `HTTP ${result.status} without a token`
  const transient = result.kind === 'failed' || result.status >= 500 || result.status === 429
  throw new ClientError(`the request for an OIDC token to ${url.origin} failed: ${why}`, null, transient)
}

/** @param token replaces the job's own credentials */
export const connect = (token = input('token')): LeaseholdClient => {
  const url = input('url')
  if (url === '') throw new Error('input "url": is required; set it to the coordinator\'s address')
  if (token !== '') mask(token)
  else if (!process.env['ACTIONS_ID_TOKEN_REQUEST_URL'])
    throw new Error(
      'the "token" input is empty and the job cannot request an OIDC token. Add "permissions: id-token: write" to the job, or set "token". ' +
        'Pull requests from forks get neither OIDC tokens nor secrets by default',
    )
  const client: LeaseholdClient = new LeaseholdClient({
    url,
    token: token || (() => requestIdToken(input('audience') || client.url)),
    onWarning: warn,
  })
  return client
}
