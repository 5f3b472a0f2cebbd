/** Read-only health checks, each with a remedy. */
import { stat } from 'node:fs/promises'
import { counted } from '../../../lib/counted.ts'
import { withDeadline } from '../../../lib/deadline.ts'
import { briefDuration } from '../../../lib/duration.ts'
import { errorText } from '../../../lib/redact.ts'
import { accountChangedRemedy, accountChangedText } from '../../../model/account.ts'
import { stuckAfter } from '../../../model/removal/retry.ts'
import { comparePlaces, type Place } from '../../../model/installation/place.ts'
import { circuitText } from '../../../model/sweep/index.ts'
import type { DoctorCheck, FailingBackendView, NotificationTroubleView, TroubleView } from '../../../model/wire/index.ts'
import type { Config, ScopeOutcome } from '../../../providers/contract.ts'
import { listBackends, type BackendRow } from '../../../store/backends.ts'
import { readInstallation } from '../../../store/installation.ts'
import { readLocation } from '../../../store/location.ts'
import { shownReplicas } from '../../../store/replicas.ts'
import type { Session } from '../../../store/store.ts'
import { requireOperator, type Actor } from '../../actor.ts'
import { scopeOf } from '../../backends/account.ts'
import { type EngineContext, isSkipped } from '../../context.ts'
import type { UntimedProvider } from '../../backends/timing.ts'
import { countTroubles, openFindingsByCode, sweepModes, troubledRemovals, visibleCircuits } from './problems.ts'
import { checkDatabase } from './doctor-database.ts'
import { checkReplicas } from './doctor-replicas.ts'
import { readLimitGaps } from '../access/limit-gaps.ts'
import { visibleFreezes } from '../blocks/freezes.ts'
import { visibleStops } from '../blocks/installation.ts'
import { findingsForReview } from './review-queue.ts'
import { failingBackends } from './failing-backends.ts'
import { isExpiryPaused } from '../../../store/expiry-time.ts'

const ok = (name: string, message: string): DoctorCheck => ({ name, level: 'ok', message, remedy: null })
const deadlineMs = 20_000
const skewWarningMs = 1_000
const skewErrorMs = 60_000

const checkFolder = async (folder: string): Promise<DoctorCheck> => {
  const name = 'coordinator data folder'
  try {
    const { mode } = await stat(folder)
    if ((mode & 0o077) === 0) return ok(name, `${folder} is readable by its owner only`)
    return { name, level: 'warning', message: `${folder} is readable by other users on this machine`, remedy: `chmod 700 ${folder}` }
  } catch (error) {
    return {
      name,
      level: 'error',
      message: `cannot access ${folder}: ${errorText(error)}`,
      remedy: 'make the user that runs the coordinator its owner, or set LEASEHOLD_DATA',
    }
  }
}

/** A provider that cannot list resources cannot find those whose record was lost. */
const cannotListWarning = (provider: UntimedProvider): DoctorCheck[] =>
  provider.list === undefined
    ? [
        {
          name: `${provider.name}: sweeps`,
          level: 'warning',
          message: `provider "${provider.name}" cannot list resources, so absence cannot be verified and leaked resources are not detected`,
          remedy: 'check the account manually from time to time',
        },
      ]
    : []

type Backend = Pick<BackendRow, 'project' | 'name' | 'provider' | 'config'> & Partial<Pick<BackendRow, 'scope'>>

/** @param backends at least one, all with the same configuration */
export const checkProvider = async (context: EngineContext, backends: readonly Backend[]): Promise<DoctorCheck[]> => {
  const [first] = backends as [Backend]
  const names = backends.map((row) => `${row.project}/${row.name}`).join(', ')
  const failed = (message: string, remedy: string): DoctorCheck[] => [
    { name: `${first.provider}: backend`, level: 'error', message: `backend ${names}: ${message}`, remedy },
  ]
  const provider = context.providers.get(first.provider)
  if (!provider)
    return failed(`this coordinator has no provider "${first.provider}"`, 'run a Leasehold version that includes this provider')
  try {
    const config = JSON.parse(first.config) as Record<string, unknown>
    const { policyLabels } = context.sweepSettings(provider.name)
    const checks = await withDeadline(`the ${first.provider} provider check`, deadlineMs, new AbortController().signal, (signal) =>
      provider.doctor(config, {
        signal,
        policyLabels,
        isDirect: context.guardGraceMs !== undefined,
        ...(first.scope ? { scope: first.scope } : {}),
      }),
    )
    return [...checks, ...cannotListWarning(provider)].map((check) => ({ ...check, message: `backend ${names}: ${check.message}` }))
  } catch (error) {
    return failed(errorText(error), 'see the coordinator log, and check the configuration of the backend')
  }
}

/** Reports a backend that reaches another account than its own. The provider's checks report an unreadable one. */
export const checkAccount = async (context: EngineContext, backend: Backend): Promise<DoctorCheck[]> => {
  const { project, name, scope } = backend
  const provider = context.providers.get(backend.provider)
  if (!provider || !scope || isSkipped(context, { project, backend: name })) return []
  const reading = async (): Promise<ScopeOutcome> => {
    const config = JSON.parse(backend.config) as Config
    const cached = await scopeOf(provider, config)
    // Access may have been restored since the provider cached the other account.
    return cached.kind === 'known' && cached.scope !== scope ? scopeOf(provider, config, { isFresh: true }) : cached
  }
  const answer = await withDeadline('reading the account', deadlineMs, new AbortController().signal, reading).catch(() => null)
  if (answer?.kind !== 'known' || answer.scope === scope) return []
  const message = accountChangedText(backend, answer.scope, scope)
  return [{ name: `${provider.name}: account changed`, level: 'error', message, remedy: accountChangedRemedy(backend) }]
}

/** The parsed configuration, so that `{}` equals the explicit defaults. An invalid configuration is returned unchanged. */
const normalisedConfig = (context: EngineContext, { provider, config }: BackendRow): string => {
  try {
    const parsed = context.providers.get(provider)?.parseConfig(JSON.parse(config)) ?? {}
    return JSON.stringify(Object.entries(parsed).toSorted(([a], [b]) => (a < b ? -1 : 1)))
  } catch {
    return config
  }
}

/** Backends with the same configuration are checked once. Deleted ones are skipped: they accept no leases, so they need no fix. */
const checkProviders = async (context: EngineContext, all: readonly BackendRow[]): Promise<DoctorCheck[]> => {
  const backends = all.filter((row) => row.deleted_at === null)
  const alike = Map.groupBy(backends, (row) => `${row.provider} ${normalisedConfig(context, row)}`)
  const ofProviders = [...alike.values()].map((rows) => checkProvider(context, rows))
  const ofAccounts = backends.map((row) => checkAccount(context, row))
  return (await Promise.all([...ofProviders, ...ofAccounts])).flat()
}

const checkDeclared = ({ unapplied }: EngineContext, actor: Actor): DoctorCheck[] =>
  [...(actor.project === null ? (unapplied?.values() ?? []) : [])].map((message) => ({
    name: 'configuration file',
    level: 'error',
    message,
    remedy: 'fix the cause; the coordinator retries every 30 s, and reads the file again when it restarts',
  }))

/** The setting is the same for every provider. */
export const checkPolicyLabels = (context: EngineContext): DoctorCheck[] => {
  const pairs = new Set([...context.providers.keys()].flatMap((name) => context.sweepSettings(name).policyLabels ?? []))
  return [...pairs]
    .filter((pair) => pair.includes('*'))
    .map((pair) => ({
      name: 'policy labels',
      level: 'warning',
      message: `sweeps.policyLabels has "${pair}", but "*" is not a wildcard there`,
      remedy: 'list each KEY=VALUE pair that your policy sets',
    }))
}

const checkLimits = async (context: EngineContext, actor: Actor): Promise<DoctorCheck[]> => {
  const ofSettings = actor.project === null ? (context.ineffective ?? []) : []
  const gaps = [...ofSettings, ...(await readLimitGaps(context, actor, actor.project))]
  return gaps.map((gap) => ({ name: 'limits', level: 'warning', ...gap }))
}

const notificationCheck = ({ target, state, message }: NotificationTroubleView): DoctorCheck => ({
  name: `notifications: ${target}`,
  level: state === 'stuck' ? 'error' : 'warning',
  message,
  remedy: `fix the receiver or its address, then run "leasehold notify test ${target}"`,
})

const checkClocks = async (session: Session, now: number, self: string): Promise<DoctorCheck> => {
  const name = 'clocks'
  const replicas = await shownReplicas(session, self, now)
  const isOtherPaused = replicas.some((row) => row.jumped_at !== null && row.alive_at > now - skewErrorMs)
  if (isExpiryPaused(session, now) || (session.dialect === 'postgresql' && isOtherPaused)) {
    const remedy = "correct the database's clock; if it is right, restart the coordinator"
    return { name, level: 'error', message: "expiry is paused, because the database's clock jumped ahead", remedy }
  }
  const skews = replicas.map((row) => ({
    who: row.id === self ? 'this process' : `replica ${row.id} on ${row.host}`,
    ms: row.id === self ? Date.now() - now : row.skew_ms,
  }))
  const worst = skews.toSorted((a, b) => Math.abs(b.ms) - Math.abs(a.ms))[0] ?? { who: 'this process', ms: Date.now() - now }
  const ms = Math.round(Math.abs(worst.ms))
  if (ms < skewWarningMs) return ok(name, `the clocks agree within ${ms} ms`)
  const level = ms < skewErrorMs ? 'warning' : 'error'
  return {
    name,
    level,
    message: `the wall clock of ${worst.who} is ${ms} ms ${worst.ms > 0 ? 'ahead of' : 'behind'} the clock used for deadlines`,
    remedy: 'run time synchronization (NTP) on every machine',
  }
}

export const checkRemovals = async (session: Session, project: string | null): Promise<DoctorCheck[]> => {
  const { failing, stuck, gaveUp } = await countTroubles(session, project)
  const rows = await troubledRemovals(session, project)
  const describe = (row: TroubleView | undefined): string =>
    row ? `${row.removalID} of ${row.name}: ${row.error ?? 'no reason recorded'}` : 'not among the latest failures'
  const failed = rows.find((row) => row.state !== 'gave-up')
  const tried: DoctorCheck =
    failing === 0
      ? ok('removals', 'no failing removals')
      : {
          name: 'removals',
          level: stuck > 0 ? 'error' : 'warning',
          message: `${counted(failing, 'removal is', 'removals are')} failing and being retried; ${stuck} stuck (${stuckAfter} or more consecutive failures, failing for an hour, or account unreachable); latest: ${describe(failed)}`,
          remedy: 'fix the cause; see "leasehold admin lease-audit", and run "leasehold explain" on the removal',
        }
  if (gaveUp === 0) return [tried]
  return [
    tried,
    {
      name: 'given-up removals',
      level: 'error',
      message: `${counted(gaveUp, 'removal', 'removals')} ran out of retries without verifying deletion; latest: ${describe(rows.find((row) => row.state === 'gave-up'))}`,
      remedy:
        'delete the resource manually (Leasehold detects this), or fix the cause and run "leasehold stop" on its lease; see "leasehold admin instances --state terminating"',
    },
  ]
}

const checkFindings = async (session: Session, context: EngineContext, project: string | null): Promise<DoctorCheck> => {
  const byCode = await openFindingsByCode(session, project)
  const open = Object.values(byCode).reduce((sum, n) => sum + n, 0)
  const forReview = await findingsForReview(session, context, project)
  if (open + forReview.length === 0) return ok('findings', 'no open findings')
  const rest = Math.max(0, open - forReview.length)
  const groups = [...Map.groupBy(forReview, ({ code }) => code)].toSorted(([a], [b]) => a.localeCompare(b))
  const listed = groups.map(([code, { length }]) => `${length} ${code}`).join(', ')
  return {
    name: 'findings',
    level: 'warning',
    message:
      forReview.length === 0
        ? `${open} open; no manual review needed`
        : `manual review needed for ${listed}${rest === 0 ? '' : `; ${rest} more open`}`,
    remedy: 'run "leasehold findings --state open", then "leasehold explain" on each finding',
  }
}

/** Shows each provider's sweep mode, so that operators notice when orphans are not deleted. */
const checkSweeps = async (session: Session, context: EngineContext, actor: Actor): Promise<DoctorCheck[]> =>
  (await sweepModes(session, context, actor))
    .filter((one) => one.canList && one.backends > 0)
    .map((one) => {
      const every = briefDuration(one.intervalSeconds * 1000)
      const effect = {
        report: 'orphans are reported but not deleted',
        approve: 'orphans are deleted only after their plan is approved',
        delete: `orphans are deleted after a grace period of ${briefDuration(one.graceSeconds * 1000)}`,
        off: 'sweeps are disabled',
      }[one.mode]
      const check = ok(
        `${one.provider}: sweep mode`,
        `${one.mode} (${one.origin})${one.mode === 'off' ? '' : `, every ${every}`}: ${effect}`,
      )
      if (!context.sweepSettings(one.provider).overridesApproval) return check
      const message = `${check.message}, without approval, although the global mode is approve`
      return { ...check, level: 'warning', message, remedy: `remove the mode of provider ${one.provider} (${one.origin}), and restart` }
    })

export const healthCheck = ({ project, backend, work, since, error }: FailingBackendView): DoctorCheck => ({
  name: 'backend health',
  level: 'error',
  message: `backend ${project}/${backend}: ${work} have been failing since ${since}: ${error}`,
  remedy: `fix the cause; the next ${work === 'creates' ? 'create that succeeds' : 'complete listing, as by "leasehold sweep",'} clears this`,
})

const checkCircuits = async (session: Session, actor: Actor, now: number): Promise<DoctorCheck[]> =>
  (await visibleCircuits(session, actor, now)).map((one) => ({
    name: `${one.provider}: listings`,
    level: one.openUntil === null ? 'warning' : 'error',
    message: `${one.scope}: ${circuitText(one)}`,
    remedy: 'fix the account\'s credentials or network, then run "leasehold sweep" to retry now',
  }))

export const checkFreezes = async (session: Session, actor: Actor, runs: boolean): Promise<DoctorCheck> => {
  const frozen = await visibleFreezes(session, actor)
  // A stop is no freeze and has its own check, but this message must not suggest that removals are running.
  if (frozen.length === 0)
    return ok('freezes', runs ? 'no scope is frozen' : 'no scope is frozen, but removals are stopped: see the installation check')
  const list = frozen.map((one) => `${one.scope === '*' ? 'every scope' : one.scope} (${one.reason})`).join(', ')
  return {
    name: 'freezes',
    level: 'warning',
    message: `removals are frozen in ${list}`,
    remedy: 'run "leasehold freeze --lift" to resume removals',
  }
}

export const checkInstallation = async (session: Session, actor: Actor): Promise<DoctorCheck> => {
  const name = 'installation'
  const stops = await visibleStops(session, actor)
  if (stops.length > 0)
    return {
      name,
      level: 'error',
      message: stops.map((one) => `removals are stopped in ${one.scope === '*' ? 'every scope' : one.scope}: ${one.why}`).join('; '),
      remedy:
        'see "leasehold admin installation", then confirm which database is authoritative with "leasehold admin installation adopt" or "fork"',
    }
  const row = await readInstallation(session)
  if (!row || row.place === null) return ok(name, 'the database location has not been recorded yet')
  const verdict = comparePlaces(JSON.parse(row.place) as Place, await readLocation(session))
  if (verdict.kind === 'same')
    return ok(name, `the database location is unchanged (installation ${row.installation_id}, epoch ${row.epoch})`)
  if (verdict.kind === 'elsewhere')
    return {
      name,
      level: 'error',
      message: verdict.why,
      remedy: 'its coordinator will stop all removals within 10 s: see "leasehold admin installation"',
    }
  return {
    name,
    level: 'warning',
    message: `a copy of this database would not be detected: ${verdict.why}`,
    remedy: 'run "grant execute on function pg_control_system(), pg_control_checkpoint() to USER" for the coordinator\'s database user',
  }
}

/**
 * For operators. An operator of one project sees only that project's backends and removals.
 * @param dataFolder checked if given
 * @throws LeaseholdError forbidden
 */
export const runDoctor = async (
  context: EngineContext,
  actor: Actor,
  dataFolder: string | null,
  notificationTroubles?: (actor: Actor) => Promise<NotificationTroubleView[]>,
): Promise<DoctorCheck[]> => {
  requireOperator(actor)
  const { store } = context
  const database = await checkDatabase(store)
  const folder = dataFolder === null ? [] : [await checkFolder(dataFolder)]
  if (!database.answers) return [database.check, ...folder]
  const now = await store.now()
  const { backends, checks } = await store.read(async (session) => {
    const installation = await checkInstallation(session, actor)
    return {
      backends: await listBackends(session, actor.project),
      checks: [
        ...(await failingBackends(session, context, actor.project, now)).map(healthCheck),
        await checkClocks(session, now, context.replicaId),
        ...(await checkReplicas(session, now, actor.project)),
        ...(await checkSweeps(session, context, actor)),
        ...(await checkCircuits(session, actor, now)),
        ...(await checkRemovals(session, actor.project)),
        await checkFindings(session, context, actor.project),
        await checkFreezes(session, actor, installation.level !== 'error'),
        installation,
      ],
    }
  })
  const notifications = ((await notificationTroubles?.(actor)) ?? []).map(notificationCheck)
  return [
    database.check,
    ...folder,
    ...(await checkProviders(context, backends)),
    ...checkDeclared(context, actor),
    ...(actor.project === null ? checkPolicyLabels(context) : []),
    ...(await checkLimits(context, actor)),
    ...checks,
    ...notifications,
  ]
}
