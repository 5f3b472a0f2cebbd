/** Types shared by the route files: the server, the request's actor, and the handlers' dependencies. */
import type {
  FastifyBaseLogger,
  FastifyInstance,
  FastifyRequest,
  FastifyTypeProvider,
  RawReplyDefaultExpression,
  RawRequestDefaultExpression,
  RawServerDefault,
} from 'fastify'
import type { Static, TSchema } from 'typebox'
import type { Actor } from '../engine/actor.ts'
import type { EngineContext } from '../engine/context.ts'
import type { Outbox } from '../engine/notify/outbox.ts'
import type { Prune } from '../swarm/loop/index.ts'
import type { Metrics } from '../telemetry/metrics.ts'
import type { Oidc } from './oidc/index.ts'
import { ref } from './schemas/kinds.ts'
import { ErrorAnswer } from './schemas/views.ts'

/** Types of body, query and path come from their schemas. */
export interface SchemaTypes extends FastifyTypeProvider {
  validator: this['schema'] extends TSchema ? Static<this['schema']> : unknown
  serializer: unknown
}
export type Api = FastifyInstance<RawServerDefault, RawRequestDefaultExpression, RawReplyDefaultExpression, FastifyBaseLogger, SchemaTypes>

declare module 'fastify' {
  interface FastifyRequest {
    /** The authenticated caller. Absent on public routes. */
    actor: Actor
  }
  interface FastifyContextConfig {
    /** `public` and `sign-in`: no token. `lease`: a lease token too. `reader`: a reader too, although it is no GET. Missing: a token. */
    access?: 'public' | 'sign-in' | 'lease' | 'reader'
  }
}

/** What only the running process knows. An `Engine` is one. */
export interface EngineState {
  /** Do the pipelines run? */
  ready(): boolean | Promise<boolean>
  liveness: { /** Why expiry is paused, or null. */ paused(): string | null }
}

/** The part of `Prune` that the application routes use. */
export type PruneDoor = Pick<Prune, 'service' | 'controllers' | 'volumes' | 'webhookSecret'>

/** The handlers' dependencies. */
export interface Wiring {
  context: EngineContext
  engine: EngineState
  version: string
  metrics: Metrics
  /** Checked by the doctor. Null: there is none. */
  dataFolder: string | null
  /** Null: no app set is named in the settings. */
  prune: PruneDoor | null
  /** Aborts when the server closes, so waiting requests respond. */
  closing: AbortSignal
  /** Clears the token cache after a revocation. */
  forgetTokens: () => void
  /** Counts a failed sign-in. @returns the error to answer with */
  refuseSignIn: (request: FastifyRequest, error: unknown) => unknown
  /** The address at which browsers reach the coordinator, if it is configured. */
  publicUrl: string | null
  outbox: Outbox
  /** Null: no issuer is configured. */
  oidc: Oidc | null
}

const error = ref(ErrorAnswer)
/** The answers of a route by status; every other one is an error. */
export const answers = <R extends Record<number, TSchema>>(responses: R): R & { default: TSchema } => ({ ...responses, default: error })

/** Ends when the client goes away or the server closes. */
export const untilGone = (reply: { raw: { once(event: 'close', listener: () => void): unknown } }, closing: AbortSignal): AbortSignal => {
  const gone = new AbortController()
  reply.raw.once('close', () => gone.abort())
  return AbortSignal.any([gone.signal, closing])
}
