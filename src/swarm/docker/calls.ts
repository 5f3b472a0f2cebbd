/** The Engine client interface that this provider needs, and the classification of its failures. */
import { redact } from '../../lib/redact.ts'
import type { CallContext } from '../../providers/contract.ts'

export interface EngineRequest {
  method: 'GET' | 'POST' | 'DELETE'
  /** Below the API's version; parts of it are encoded. */
  path: string
  query?: Record<string, string | number | boolean | undefined>
  body?: unknown
  /** Sent as `X-Registry-Auth`. */
  registryAuth?: string | undefined
  signal: AbortSignal
}

/** For calls that may need registry credentials. */
export type RegistryContext = CallContext & Pick<EngineRequest, 'registryAuth'>

/** Throws an error with `status` and `answer` if the Engine refused, and any other error if it did not respond. */
export interface EngineCalls {
  call<T>(request: EngineRequest): Promise<{ status: number; body: T }>
}

/** `none`: what was asked for may have been done. */
export type Failure = { kind: 'answer'; status: number; text: string } | { kind: 'none'; text: string }

export const failureOf = (error: unknown): Failure => {
  const { status, answer, message } = (typeof error === 'object' && error !== null ? error : {}) as Record<string, unknown>
  if (typeof status === 'number' && status >= 400 && typeof answer === 'string') return { kind: 'answer', status, text: redact(answer) }
  return { kind: 'none', text: redact(typeof message === 'string' ? message : String(error)) }
}

const notFound = /\b(config|secret|service|network|node|task) .* ?not found|no such (volume|network|service|config|secret|node|task)/i

/** A 404 from a proxy, or for a path, proves nothing about the object. */
export const saysAbsent = (failure: Failure): boolean => failure.kind === 'answer' && failure.status === 404 && notFound.test(failure.text)

/** As observed on API 1.41: a 500 with this message. Other Engines return 400 or 409. */
export const saysStale = (failure: Failure): boolean =>
  failure.kind === 'answer' && [400, 409, 500].includes(failure.status) && /update out of sequence/i.test(failure.text)

/** Measured: 409, and for a network that differs in case only a 500 with these words. */
export const saysTaken = (failure: Failure): boolean =>
  failure.kind === 'answer' && (failure.status === 409 || /name conflicts with an existing object|already exists/i.test(failure.text))

export const saysInUse = (failure: Failure): boolean =>
  failure.kind === 'answer' && [400, 409].includes(failure.status) && /\bin use\b/i.test(failure.text)

/** As observed on API 1.41: the second deletion of a network that is still draining on this node. */
export const saysDraining = (failure: Failure): boolean =>
  failure.kind === 'answer' && failure.status === 500 && /network .* not found/i.test(failure.text)

const invalid =
  /code = (InvalidArgument|FailedPrecondition|Unimplemented)|constraint expected one operator|desc = (key|value) '.*' is invalid|invalid subnet/i

/**
 * Whether the Engine refused a write for certain. As observed on API 1.41, a change of mode is a 501, and an invalid constraint or subnet a
 * 500. After any other 5xx, the write may still be committed.
 */
export const saysRejected = (failure: Failure): boolean => failure.kind === 'answer' && (failure.status < 500 || invalid.test(failure.text))
