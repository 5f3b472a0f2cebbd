/**
 * The HTTP API. A handler parses, calls one function of the engine, and renders; schemas validate, and make `/openapi.json`.
 * Not in here: listening, TLS, and what is behind the engine's functions.
 */
import { isUtf8 } from 'node:buffer'
import { fastify, type FastifyRequest } from 'fastify'
import { requireFull, type Actor } from '../engine/actor.ts'
import { sessionPrefix } from '../engine/admin/access/sessions.ts'
import type { EngineContext, Log } from '../engine/context.ts'
import { openOutbox, type Outbox } from '../engine/notify/outbox.ts'
import { hex } from '../lib/ids.ts'
import { oddSpaceNote } from '../lib/text.ts'
import { LeaseholdError } from '../model/errors.ts'
import { nestsDeeperThan } from '../model/nesting.ts'
import type { Api, EngineState, PruneDoor, SchemaTypes, Wiring } from './app.ts'
import { createAuthenticator, type Authenticator } from './authenticate.ts'
import { addConnectionEnding } from './closing.ts'
import { dashboardRoutes } from './dashboard.ts'
import { createErrorHandler, largestBody, rawBadRequest } from './errors.ts'
import { checkBrowser, createHostCheck } from './host-check.ts'
import type { OidcOptions } from './oidc/index.ts'
import { describeApi } from './openapi.ts'
import { adminLeaseRoutes } from './routes/admin-leases.ts'
import { installationRoutes } from './routes/installation.ts'
import { keepingRoutes } from './routes/keeping.ts'
import { leaseRoutes } from './routes/leases.ts'
import { backendRoutes, projectRoutes } from './routes/projects.ts'
import { readRoutes } from './routes/reads.ts'
import { runRoutes } from './routes/runs.ts'
import { serviceRoutes } from './routes/service.ts'
import { costRoutes } from './routes/costs.ts'
import { notificationRoutes } from './routes/notifications.ts'
import { oidcRoutes } from './routes/oidc.ts'
import { sessionRoutes } from './routes/sessions.ts'
import { fleetRoutes } from './routes/fleets.ts'
import { hostRoutes } from './routes/hosts.ts'
import { freezeRoutes, holdRoutes } from './routes/stops.ts'
import { auditRoutes } from './routes/audit.ts'
import { backendCheckRoutes } from './routes/backend-checks.ts'
import { cloudRoutes } from './routes/clouds.ts'
import { planRoutes } from './routes/plans.ts'
import { pruneRoutes } from './routes/swarm.ts'
import { findingRoutes } from './routes/findings.ts'
import { removalRoutes } from './routes/removals.ts'
import { sweepRoutes } from './routes/sweeps.ts'
import { tokenRoutes } from './routes/tokens.ts'
import { Access, Lease } from './schemas/leases.ts'
import { installationComponents } from './schemas/installation.ts'
import { planComponents } from './schemas/plans.ts'
import { VolumeCoverage } from './schemas/swarm-volumes.ts'
import { pruneComponents } from './schemas/swarm.ts'
import { removalComponents } from './schemas/removals.ts'
import { auditComponents } from './schemas/audit.ts'
import { sweepComponents } from './schemas/sweeps.ts'
import { statusSchemas } from './schemas/status.ts'
import { shared } from './schemas/views.ts'
import { securityHeaders } from './security-headers.ts'
import { createSignInFailures } from './sign-in-failures.ts'
import { createMetrics, type Metrics } from '../telemetry/metrics.ts'
import { validatorCompiler } from './validate.ts'

export type { Api, EngineState, PruneDoor } from './app.ts'

export interface ApiOptions {
  context: EngineContext
  engine: EngineState
  version: string
  log: Log & { isLevelEnabled?: (level: string) => boolean }
  /** The engine's metrics. Omitted: only those read from the database. */
  metrics?: Metrics
  /** The address that it will listen on; on loopback only its names are answered to. Default 127.0.0.1. */
  host?: string
  /** The address at which browsers reach it, such as that of a proxy. */
  publicUrl?: string | null
  /** As in the setting. */
  trustedProxies?: string | null
  /** Default: one without targets. */
  outbox?: Outbox
  /** For the doctor to look at. */
  dataFolder?: string
  /** Missing or null: no app set is named in the settings. */
  prune?: PruneDoor | null
  /** Missing or null: no issuer is configured. */
  oidc?: OidcOptions | null
  /** Default: by the tokens in the database. */
  authenticator?: Authenticator
}

const routeNotFound = (request: FastifyRequest): LeaseholdError =>
  new LeaseholdError(
    'route_not_found',
    `no route for ${request.method} ${(request.url.split('?')[0] as string).slice(0, 100)}; see /openapi.json for the routes`,
  )

const isSession = new RegExp(`\\s${sessionPrefix}`)

/** Runs first: sets the response headers, and checks the host, the route and a browser's origin. */
const addFirstLook = (app: Api, host: string, publicUrl: string | null): void => {
  const checkHost = createHostCheck(host, publicUrl)
  app.addHook('onRequest', (request, reply, done) => {
    reply.headers(securityHeaders).header('x-request-id', request.id)
    try {
      checkHost(request.headers.host)
      if (request.is404) throw routeNotFound(request)
      if (request.routeOptions.config.access === 'sign-in' || isSession.test(request.headers.authorization ?? ''))
        checkBrowser(request.headers, publicUrl)
    } catch (error) {
      return done(error as Error)
    }
    done()
  })
}

const addSignIn = (app: Api, authenticator: Authenticator): Pick<Wiring, 'forgetTokens' | 'refuseSignIn'> => {
  const failures = createSignInFailures()
  app.decorateRequest('actor', null as unknown as Actor)

  const admit = (request: FastifyRequest, actor: Actor): void => {
    const { access } = request.routeOptions.config
    if (access !== 'lease') requireFull(actor)
    if (actor.role === 'reader' && access !== 'reader' && request.method !== 'GET' && request.method !== 'HEAD')
      throw new LeaseholdError('forbidden', 'the role reader can change nothing; use a token with another role')
    request.actor = actor
  }
  const refuse = (request: FastifyRequest, error: unknown): unknown => {
    if (!(error instanceof LeaseholdError) || error.code !== 'unauthorized') return error
    const retryAfterSeconds = failures.count(request.ip)
    if (retryAfterSeconds === 0) return error
    const message = `${error.message} (too many failed sign-ins from this address; valid tokens still work)`
    return new LeaseholdError('rate_limited', message, { retryAfterSeconds, reason: error.code })
  }
  const admitLater = async (request: FastifyRequest, actor: Promise<Actor>, done: (error?: Error) => void): Promise<void> => {
    let problem: unknown
    try {
      admit(request, await actor)
    } catch (error) {
      problem = refuse(request, error)
    }
    done(problem as Error | undefined)
  }
  // Uses callbacks, so that a cached token is admitted synchronously.
  app.addHook('onRequest', (request, _reply, done) => {
    const { access } = request.routeOptions.config
    if (access === 'public' || access === 'sign-in') return done()
    try {
      const actor = authenticator.identify(request.headers.authorization)
      if (actor instanceof Promise) return void admitLater(request, actor, done)
      admit(request, actor)
    } catch (error) {
      return done(refuse(request, error) as Error)
    }
    done()
  })
  return { forgetTokens: () => authenticator.forget(), refuseSignIn: refuse }
}

const deepestBody = 100

/** Accepts only JSON of limited size and depth. An empty body counts as absent; a body on a route that takes none is rejected. */
const addBodies = (app: Api): void => {
  const parseJson = app.getDefaultJsonParser('error', 'error')
  app.removeAllContentTypeParsers()
  app.addContentTypeParser('application/json', { parseAs: 'buffer', bodyLimit: largestBody }, (request, body, done) => {
    const refuse = (problem: string): void => done(new LeaseholdError('bad_request', `the body ${problem}`))
    if (!isUtf8(body as Buffer)) return refuse('is not valid UTF-8')
    const text = new TextDecoder().decode(body as Buffer)
    if (text === '') return done(null, undefined)
    void parseJson(request, text, (error, value) => {
      if (error !== null) return refuse(`is not valid JSON${oddSpaceNote(text)}`)
      return nestsDeeperThan(value, deepestBody) ? refuse(`is nested more than ${deepestBody} levels deep`) : done(null, value)
    })
  })
  app.addHook('preValidation', (request, _reply, done) => {
    // Reject NUL characters: the databases cannot store them in text columns.
    if (/%00/.test(request.url) || (request.body != null && JSON.stringify(request.body).includes('\\u0000')))
      return done(new LeaseholdError('bad_request', 'the request contains a NUL character, which is not allowed'))
    const surplus = request.body !== undefined && request.body !== null && request.routeOptions.schema?.body === undefined
    done(surplus ? new LeaseholdError('bad_request', 'this route does not accept a body') : undefined)
  })
}

const addLog = (app: Api, log: ApiOptions['log']): void => {
  if (log.isLevelEnabled?.('debug') === false) return
  app.addHook('onResponse', (request, reply, done) => {
    const facts = {
      requestId: request.id,
      method: request.method,
      route: request.routeOptions.url ?? null,
      status: reply.statusCode,
      ms: Math.round(reply.elapsedTime * 10) / 10,
    }
    log.debug({ ...facts, actor: request.actor?.name ?? null }, 'request')
    done()
  })
}

/** @returns the server, with all its routes and not listening yet: more may be added before it is ready. */
export const createApi = async (options: ApiOptions): Promise<Api> => {
  const { context, engine, version, log, host = '127.0.0.1', publicUrl = null } = options
  const closing = new AbortController()
  const server = fastify({
    genReqId: () => `rq_${hex(10)}`,
    bodyLimit: largestBody,
    trustProxy: options.trustedProxies ?? false,
    return503OnClosing: false,
    routerOptions: { maxParamLength: 500 },
    frameworkErrors: (error, request, reply) => handleError(error, request, reply),
    clientErrorHandler: (error, socket) => {
      if (error.code === 'ECONNRESET' || !socket.writable) socket.destroy()
      else socket.end(rawBadRequest(error.code === 'HPE_HEADER_OVERFLOW' ? 431 : error.code === 'ERR_HTTP_REQUEST_TIMEOUT' ? 408 : 400))
    },
  })
  const handleError = createErrorHandler(log)
  const app: Api = server.withTypeProvider<SchemaTypes>()
  app.setErrorHandler(handleError)
  app.setValidatorCompiler(validatorCompiler)
  // Compiled serializers cost 150 ms at startup and save 0.4 µs per lease. The tests check that responses match their schemas.
  app.setSerializerCompiler(() => (body: unknown) => JSON.stringify(body))
  app.setNotFoundHandler((request) => {
    throw routeNotFound(request)
  })
  await describeApi(app, version)
  for (const schema of [
    Lease,
    Access,
    ...shared,
    ...statusSchemas,
    ...sweepComponents,
    ...auditComponents,
    ...planComponents,
    ...removalComponents,
    ...installationComponents,
    ...pruneComponents,
    VolumeCoverage,
  ])
    app.addSchema(schema)
  addFirstLook(app, host, publicUrl)
  const oidc = options.oidc ? (await import('./oidc/index.ts')).createOidc(context, options.oidc, log) : null
  const signIn = addSignIn(app, options.authenticator ?? createAuthenticator(context, oidc))
  addBodies(app)
  addLog(app, log)
  addConnectionEnding(app)
  app.addHook('preClose', (done) => {
    closing.abort()
    done()
  })
  const wiring: Wiring = {
    context,
    engine,
    version,
    metrics: options.metrics ?? createMetrics({ ofProcess: false }),
    dataFolder: options.dataFolder ?? null,
    prune: options.prune ?? null,
    closing: closing.signal,
    publicUrl,
    outbox: options.outbox ?? (await openOutbox(context, [])),
    oidc,
    ...signIn,
  }
  for (const add of [
    leaseRoutes,
    runRoutes,
    readRoutes,
    adminLeaseRoutes,
    tokenRoutes,
    projectRoutes,
    backendRoutes,
    fleetRoutes,
    hostRoutes,
    holdRoutes,
    freezeRoutes,
    installationRoutes,
    keepingRoutes,
    sweepRoutes,
    backendCheckRoutes,
    cloudRoutes,
    planRoutes,
    removalRoutes,
    findingRoutes,
    pruneRoutes,
    auditRoutes,
    serviceRoutes,
    sessionRoutes,
    oidcRoutes,
    notificationRoutes,
    costRoutes,
    dashboardRoutes,
  ])
    add(app, wiring)
  return app
}
