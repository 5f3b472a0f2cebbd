/** Downloads one file of a chart repository: over HTTPS also after redirects, and within limits of time and size. */
import { once } from 'node:events'
import { readFile } from 'node:fs/promises'
import type { Agent, IncomingMessage } from 'node:http'
import { errorText } from '../../lib/redact.ts'
import { chartUrlProblem } from '../model/chart/reference.ts'
import { ChartError } from './error.ts'

export interface DownloadOptions {
  /** Chooses the proxy. */
  agent?: Agent | undefined
  /** Certificates of private CAs, which are trusted beside the usual ones. */
  caFile?: string | undefined
  timeoutMs?: number
}

const mostRedirects = 10
const checkRepository = 'Check the repository, or commit the chart to git'

const readBody = async (response: IncomingMessage, mostMebibytes: number): Promise<Buffer> => {
  const chunks: Buffer[] = []
  let size = 0
  for await (const chunk of response as AsyncIterable<Buffer>) {
    size += chunk.length
    if (size > mostMebibytes * 1024 * 1024) throw new Error(`it is larger than ${mostMebibytes} MiB`)
    chunks.push(chunk)
  }
  return Buffer.concat(chunks)
}

const follow = async (first: URL, { agent, caFile }: DownloadOptions, signal: AbortSignal): Promise<IncomingMessage> => {
  const ca = caFile ? [...process.getBuiltinModule('node:tls').rootCertificates, await readFile(caFile, 'utf8')] : undefined
  let url = first
  for (let redirects = 0; redirects <= mostRedirects; redirects++) {
    const problem = chartUrlProblem(url)
    if (problem !== null) throw new Error(problem)
    const request = process.getBuiltinModule('node:https').get(url, { agent, ca, signal, headers: { 'user-agent': 'leasehold' } })
    // An error after the response has begun also ends the response, which reports it.
    request.on('error', () => {})
    const [response] = (await once(request, 'response', { signal })) as [IncomingMessage]
    const { statusCode: status = 0, headers } = response
    if (status === 200) return response
    response.destroy()
    if (status === 401) throw new Error('HTTP 401, and authenticated chart repositories are not supported')
    if (status < 300 || status > 399 || headers.location === undefined) throw new Error(`HTTP ${status}`)
    url = new URL(headers.location, url)
  }
  throw new Error(`more than ${mostRedirects} redirects`)
}

/** @throws ChartError */
export const download = async (url: URL, mostMebibytes: number, options: DownloadOptions, cancel: AbortSignal): Promise<Buffer> => {
  const { timeoutMs = 30_000 } = options
  const deadline = AbortSignal.timeout(timeoutMs)
  try {
    return await readBody(await follow(url, options, AbortSignal.any([deadline, cancel])), mostMebibytes)
  } catch (error) {
    const cause = deadline.aborted
      ? `it took more than ${timeoutMs / 1000} s`
      : errorText(error instanceof AggregateError ? error.errors[0] : error)
    const isUntrusted = /CERT|UNABLE_TO_VERIFY/.test((error as NodeJS.ErrnoException).code ?? '')
    // The query may be a signature.
    const shown = `${url.protocol}//${url.host}${url.pathname}`
    throw new ChartError(`cannot download ${shown}: ${cause}`, isUntrusted ? 'For a private CA, set SSL_CERT_FILE' : checkRepository)
  }
}
