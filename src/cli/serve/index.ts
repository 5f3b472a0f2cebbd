/** The coordinator: wires store, provider, engine and API, and takes them down again. Everything heavy is loaded here and nowhere else in the CLI. */
import { chmodSync, existsSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { flushCompileCache } from 'node:module'
import { join } from 'node:path'
import type { AddressInfo } from 'node:net'
import { createApi } from '../../api/index.ts'
import { createEngine } from '../../engine/engine.ts'
import { installationOf } from '../../engine/installation/index.ts'
import { openOutbox } from '../../engine/notify/outbox.ts'
import { makeFolder } from '../../lib/make-folder.ts'
import { quote } from '../../lib/shell-variables.ts'
import { withTeardown, type AtEnd } from '../../lib/teardown.ts'
import { tryFileLock } from '../../store/claim-lock.ts'
import { isDirectClaim } from '../../model/direct/claim-file.ts'
import { openClaims } from '../../store/claims.ts'
import { openStore } from '../../store/open.ts'
import { databaseFile, stagedFile, swapInStaged } from '../../store/sqlite/backup.ts'
import type { Store } from '../../store/store.ts'
import { createLog, type Logger } from '../../telemetry/log.ts'
import { createMetrics } from '../../telemetry/metrics.ts'
import { loadProviders } from '../../providers/registry.ts'
import { ensureAdminToken } from './admin-token.ts'
import { applyDeclared } from './declared.ts'
import { readOidc, warnOfUnknownProjects } from './oidc.ts'
import { openPrune, startPrune } from './swarm.ts'
import { openReceivers } from './receivers.ts'
import { packageVersion } from '../../lib/package.ts'
import { CliError, exitCodes, messageOf } from '../support/errors.ts'
import { ignoresHangUp } from '../support/interrupts.ts'
import type { ServeOptions } from '../settings/serve-options.ts'
import { sweepsOff } from '../../model/settings/sweep.ts'

const stopGraceMs = 10_000
const exitAfterMs = 1000
/** Under `npm start`, one Ctrl-C arrives twice: from the terminal and from npm. Only a later signal ends the process at once. */
const repeatedSignalMs = 2000
const stopSignals: NodeJS.Signals[] = ignoresHangUp ? ['SIGINT', 'SIGTERM'] : ['SIGINT', 'SIGTERM', 'SIGHUP']
const dayMs = 86_400_000

/** One coordinator per SQLite folder: the kernel holds the lock, so it goes when its holder dies, however that dies. */
const lockFolder = async (data: string): Promise<() => void> => {
  const pidFile = join(data, 'serve.pid')
  const release = await tryFileLock(join(data, 'serve.lock'))
  if (release === null) {
    const pid = existsSync(pidFile) ? readFileSync(pidFile, 'utf8').trim() : 'unknown'
    throw new CliError(
      `another coordinator (pid ${pid}) is using the data folder ${data}: stop it, or choose another folder with --data`,
      exitCodes.failure,
    )
  }
  writeFileSync(pidFile, `${process.pid}\n`, { mode: 0o600 })
  return () => {
    rmSync(pidFile, { force: true })
    release()
  }
}

const openDatabase = async (settings: ServeOptions['settings'], data: string): Promise<Store> => {
  const { value: url, origin } = settings.databaseUrl
  try {
    return await openStore(url ?? databaseFile(data))
  } catch (error) {
    throw new CliError(
      `failed to open the database (${url === null ? databaseFile(data) : origin}): ${messageOf(error)}`,
      exitCodes.failure,
    )
  }
}

/** Keeps the address as `serve.last`, unless another replica on this folder has written its own since. */
const withdrawUrl = (data: string, url: string): void => {
  const file = join(data, 'serve.url')
  try {
    if (readFileSync(file, 'utf8').trim() === url) renameSync(file, join(data, 'serve.last'))
  } catch {
    // It is gone already.
  }
}

const offerEveryMs = 2_000

/** Publishes this replica's address if the one in the file has been withdrawn. */
const offerUrl = (file: string, url: string): void => {
  try {
    writeFileSync(file, `${url}\n`, { mode: 0o600, flag: 'wx' })
  } catch {
    // Another replica's address is there.
  }
}

/** The new admin token directs this user's commands to the coordinator, which knows nothing of direct leases. */
const warnOfDirect = (data: string, log: Logger): void => {
  const leases = openClaims(data)
    .list()
    .claims.filter(isDirectClaim)
    .map((claim) => claim.leaseID)
  if (leases.length === 0) return
  log.warn({ leases }, 'this data folder has direct leases, which the coordinator does not manage: see "leasehold list --direct"')
}

/** A call that has outlasted its grace period, such as an image's pull, could keep the process alive, and its result cannot be recorded. */
const exitSoon = (): void => void setTimeout(() => process.exit(), exitAfterMs).unref()

/** Runs until a signal stops it; calls in flight finish and their results are recorded. It restarts after a fork or a restore of its database. */
export const serve = async (options: ServeOptions): Promise<void> => {
  const log = createLog(options.settings.logLevel.value)
  let port = options.settings.port.value
  for (;;) {
    const end = await withTeardown((atEnd) => serveOnce(options, port, log, atEnd))
    if (end.kind === 'signal') return exitSoon()
    // Clients know this port.
    port = end.port
    log.warn({}, `the database was ${end.kind}; restarting the coordinator`)
  }
}

type End = { kind: 'signal' } | { kind: 'forked' | 'restored'; port: number }

/** A failed start is torn down too. Otherwise the process would neither serve nor exit, and its heartbeats would hide the downtime. */
const serveOnce = async (
  { settings, sweeps, rates, prune, work }: ServeOptions,
  wantedPort: number,
  log: Logger,
  atEnd: AtEnd,
): Promise<End> => {
  const asked = Promise.withResolvers<NodeJS.Signals>()
  const stopListening = (): void => stopSignals.forEach((name) => process.removeListener(name, asked.resolve))
  atEnd(stopListening)
  void asked.promise.then(() => setTimeout(stopListening, repeatedSignalMs).unref())
  const receivers = await openReceivers(settings, process.env)
  const oidc = readOidc(settings, process.env)
  const data = settings.data.value
  makeFolder(data, 0o700)
  chmodSync(data, 0o700)
  const isSqlite = settings.databaseUrl.value === null
  if (isSqlite) atEnd(await lockFolder(data))
  if (isSqlite && swapInStaged(data)) log.warn({}, 'replaced the database with a restored backup')
  let url = ''
  // Not before its calls in flight have ended: this user's commands get the admin token only for this address.
  atEnd(() => url !== '' && withdrawUrl(data, url))
  const store = await openDatabase(settings, data)
  atEnd(() => store.close())
  const providers = await loadProviders({
    dataFolder: data,
    boxesFolder: data,
    installation: (await installationOf(store)).installation_id,
  })
  const metrics = createMetrics({ ofProcess: true })
  const engine = await createEngine({
    store,
    providers,
    log,
    meter: metrics,
    version: packageVersion(),
    eventsTtlMs: settings.eventsTtlSeconds.value * 1000,
    retain: {
      leasesMs: settings.retainLeasesDays.value * dayMs,
      findingsMs: settings.retainFindingsDays.value * dayMs,
      sweepsMs: settings.retainSweepsDays.value * dayMs,
    },
    limits: {
      perSweep: settings.limitPerSweep.value,
      sharePercent: settings.limitSharePercent.value,
      perDay: settings.limitPerDay.value,
    },
    shareIsSet: settings.limitSharePercent.origin !== 'default',
    leaseCheckMs: settings.leaseCheckSeconds.value * 1000,
    synchronousFailover: settings.synchronousFailover.value,
    caps: {
      leasesPerProject: settings.maxLeasesPerProject.value,
      leasesPerOwner: settings.maxLeasesPerOwner.value,
      createsPerProject: settings.maxCreatesPerProject.value,
      createsPerOwner: settings.maxCreatesPerOwner.value,
    },
    fourEyes: settings.fourEyes.value,
    work,
    callsPerSecond: (provider) => rates.get(provider)?.value ?? null,
    // A database may name a provider that this program does not have.
    sweepSettings: (provider) => sweeps.get(provider) ?? sweepsOff(`no provider "${provider}"`),
  })
  atEnd(() => engine.stop(stopGraceMs))
  const tokenFile = await ensureAdminToken(engine.context, settings)
  await applyDeclared(engine.context, settings, atEnd)
  await warnOfUnknownProjects(oidc, engine.context)
  const served = prune === null ? null : await openPrune(prune, engine.context, data, process.env)
  atEnd(() => served?.close(stopGraceMs))
  const outbox = await openOutbox(engine.context, receivers)
  atEnd(outbox.stop)
  await engine.start()
  const api = await createApi({
    context: engine.context,
    engine,
    version: packageVersion(),
    log,
    metrics,
    dataFolder: data,
    host: settings.host.value,
    publicUrl: settings.publicUrl.value,
    trustedProxies: settings.trustedProxies.value,
    outbox,
    oidc,
    prune: served?.prune ?? null,
  })
  atEnd(() => api.close())
  try {
    if (served !== null) await startPrune(served)
    await api.listen({ host: settings.host.value, port: wantedPort })
  } catch (error) {
    if (error instanceof CliError) throw error
    const inUse = (error as { code?: string }).code === 'EADDRINUSE'
    throw new CliError(
      inUse
        ? `port ${wantedPort} on ${settings.host.value} is in use (${settings.port.origin}): stop the process that uses it, or choose another port with --port`
        : `could not listen on ${settings.host.value}:${wantedPort}: ${messageOf(error)}`,
      exitCodes.failure,
    )
  }
  const { port } = api.server.address() as AddressInfo
  url = `http://${settings.host.value.includes(':') ? `[${settings.host.value}]` : settings.host.value}:${port}`
  outbox.start(settings.publicUrl.value ?? url)
  // So that this user's commands find it also when the port came by a flag.
  writeFileSync(join(data, 'serve.url'), `${url}\n`, { mode: 0o600 })
  // Node writes what it compiled only at a clean exit: a coordinator that is killed would compile everything again at each start.
  flushCompileCache()
  log.info(
    { url, database: store.description, data, installation: engine.context.installation.installation_id },
    `Leasehold ${packageVersion()} serves on ${url}`,
  )
  const dataFlag = settings.data.origin === 'default' ? '' : ` --data ${quote(data)}`
  log.info({}, `open the dashboard with "leasehold dashboard${dataFlag}"`)
  if (tokenFile !== null)
    log.info({}, `first start: wrote the admin token to ${tokenFile}; this user's local commands read it automatically`)
  warnOfDirect(data, log)
  for (const name of stopSignals) process.on(name, asked.resolve)
  const restored = Promise.withResolvers<'restored'>()
  const watching = setInterval(() => {
    offerUrl(join(data, 'serve.url'), url)
    if (isSqlite && existsSync(stagedFile(data))) restored.resolve('restored')
  }, offerEveryMs)
  const end = await Promise.race([asked.promise, restored.promise, engine.forked.then(() => 'forked' as const)])
  clearInterval(watching)
  if (end === 'forked' || end === 'restored') return { kind: end, port }
  log.info({ signal: end }, 'stopping: waiting for in-flight calls to finish')
  return { kind: 'signal' }
}
