/** `leasehold status [ID]`: one lease, or the coordinator itself. */
import { setTimeout as sleep } from 'node:timers/promises'
import type { Command } from 'commander'
import { awaitServicesOf } from '../box/services.ts'
import { counted } from '../lib/counted.ts'
import { briefDuration } from '../lib/duration.ts'
import { attachLease } from '../leasing/handle.ts'
import { isEndless, type Overview, overviewOf } from '../leasing/mode.ts'
import { circuitText } from '../model/sweep/index.ts'
import type { BudgetView, LeaseView, ReplicaView, StatusView, SweepModeView, TroubleView } from '../model/wire/index.ts'
import { holderOf } from './leasing/box-context.ts'
import { keepClaims, settleAll } from './leasing/claim-keeper.ts'
import { act, type Cli, type Flags } from './support/cli.ts'
import { CliError, exitCodes, usageError } from './support/errors.ts'
import { expiredLeases } from './leasing/expired.ts'
import { identifierOf, showLease } from './leasing/lease-actions.ts'
import { cannotBeEntered, describeLease, hasEnded } from './output/lease-text.ts'
import { checkAccess, pollLease, removalIsFinal } from '../box/lease/get.ts'
import { examples, positiveDuration, withConnection, withJson } from './support/options.ts'
import { capText, runningFields } from './output/cost-text.ts'
import { reviewList, reviewSummary } from './output/review-text.ts'
import { findCoordinator, type Session } from '../leasing/session.ts'
import { withDirectItems, type DirectMachineView } from '../model/direct/machines.ts'
import { rehearsalChecks } from './backend-test/rehearsal/unfinished.ts'
import { directMachinesTable } from './output/direct-machines-text.ts'
import { printable, relative } from './output/text.ts'

const defaultWaitMs = 300_000

export const define = (command: Command, cli: Cli): void => {
  command
    .argument('[id|slug]')
    .option('--id <id|slug>', 'the lease (alternative to the argument)')
    .option('--wait', 'wait until the lease is ready or, if it has ended, until its box is deleted')
    .option('--wait-timeout <duration>', 'how long to wait before exiting with 5 (default 5m)', positiveDuration)
  withJson(withConnection(command))
  examples(command, 'status', 'status brave-otter', 'status brave-otter --wait --wait-timeout 2m --json')
  act(command, async (flags, argument) => {
    if (argument !== undefined || flags['id'] !== undefined) return await ofLease(cli, flags, identifierOf(argument, flags['id']))
    if (flags['wait'] || flags['waitTimeout'] !== undefined) throw usageError('--wait requires a lease ID or slug')
    await ofInstallation(cli, flags)
  })
}

const withExpired = (status: StatusView, count: number): StatusView => {
  if (count === 0) return status
  const { active = 0, expired = 0, ...others } = status.counts.leases
  const leases = { ...(active > count && { active: active - count }), expired: expired + count, ...others }
  return { ...status, counts: { ...status.counts, leases } }
}

/** In direct mode, the answer also has the local records' cloud machines, and its review queue includes them. */
const ofInstallation = async (cli: Cli, flags: Flags): Promise<void> => {
  const session = await cli.session(flags)
  const machines = (await session.direct?.machines()) ?? []
  const { status } = await session.client.get<{ status: StatusView }>('/v1/status')
  const overview = overviewOf(session, status)
  const unfinished = rehearsalChecks(session.settings).map(({ message, remedy }) => `${message}; ${remedy}`)
  if (session.direct) {
    const directFlag = findCoordinator(session.settings) === null ? '' : ' --direct'
    status.review = withDirectItems(status.review, machines, { now: Date.parse(status.now), directFlag })
  }
  const direct = session.direct && { direct: { machines, notCounted: [...overview.notCounted, ...unfinished] } }
  const shown = withExpired(status, flags.json ? 0 : (await expiredLeases(session)).length)
  cli.show(flags, { ...status, ...direct }, () => describeCoordinator(cli, shown, overview, machines))
  for (const text of unfinished) cli.warn(text)
}

const ofLease = async (cli: Cli, flags: Flags, identifier: string): Promise<void> => {
  if (!flags['wait']) {
    if (flags['waitTimeout'] !== undefined) throw usageError('--wait-timeout requires --wait')
    return await showLease(cli, flags, identifier)
  }
  const session = await cli.session(flags)
  const keeper = keepClaims(cli, session)
  const { lease: first, holder } = await attachLease(holderOf(cli, session, flags), identifier)
  const limitMs = (flags['waitTimeout'] as number | undefined) ?? defaultWaitMs
  const deadline = performance.now() + limitMs
  const { lease: waited, settled } = await cli.waiting(flags, `Waiting for ${first.id}`, waitUntilSettled(session, first, limitMs))
  const lease = settled && waited.state === 'active' ? await checkAccess(session.client, waited) : waited
  cli.show(flags, lease, () => describeLease(cli, lease, { isEndless: isEndless(session, lease) }))
  await settleAll(keeper, [lease])
  if (!settled)
    throw new CliError(
      `lease ${lease.id} is still ${hasEnded(lease) ? 'being deleted' : lease.state} after ${limitMs / 1000} s`,
      exitCodes.waitTimeout,
    )
  if (cannotBeEntered(lease)) throw new CliError(`lease ${lease.id} is active, but not ready: ${lease.accessWarning}`)
  if (lease.state === 'failed')
    throw new CliError(`lease ${lease.id} failed: ${lease.failureError ?? lease.failureCode ?? 'no reason given'}`)
  if (lease.state !== 'active') return
  const services = await holder.reporter.during('services', awaitServicesOf(holder, lease, deadline - performance.now()))
  if (services === null || services.kind === 'ready') return
  if (services.kind === 'unknown') throw new CliError(`lease ${lease.id} is active, but ${services.why}`)
  const problem = `lease ${lease.id} is active, but not ready: ${services.why}`
  if (services.kind === 'starting') throw new CliError(problem, exitCodes.waitTimeout)
  throw new CliError(`${problem}. "leasehold run --id ${lease.id} -- true" starts its services again`)
}

/** Ready; or ended with nothing left, or with a box that is left on purpose. */
const isSettled = async ({ client }: Session, lease: LeaseView): Promise<boolean> => {
  if (lease.state === 'active') return lease.cleanup.state === 'none'
  return (lease.retainedAt !== null && lease.cleanup.state === 'none') || (await removalIsFinal(client, lease))
}

const waitUntilSettled = async (session: Session, first: LeaseView, limitMs: number): Promise<{ lease: LeaseView; settled: boolean }> => {
  const deadline = performance.now() + limitMs
  let lease = first
  for (let pauseMs = 100; ; pauseMs = Math.min(pauseMs * 1.5, 2000)) {
    if (await isSettled(session, lease)) return { lease, settled: true }
    const left = deadline - performance.now()
    if (left <= 0) return { lease, settled: false }
    await sleep(Math.min(pauseMs, left))
    lease = await pollLease(session.client, lease)
  }
}

const counts = (numbers: Record<string, number>): string =>
  Object.entries(numbers)
    .map(([state, count]) => `${count} ${state}`)
    .join(', ') || 'none'

const troubleText = (one: TroubleView, nowMs: number): string =>
  `${one.removalID} of ${one.name}${one.leaseID === null ? '' : ` (${one.leaseID})`}: ${one.error ?? 'no reason recorded'}${
    one.state === 'gave-up'
      ? '; retries exhausted'
      : `; failed ${counted(one.failures, 'time')} in a row${one.retryAt === null ? '' : `, next retry ${relative(one.retryAt, nowMs)}`}`
  }`

const operationNames = { all: 'all calls', create: 'creates', read: 'reads and listings', delete: 'deletions' } as const

const budgetText = (one: BudgetView, nowMs: number): string => {
  const rate = one.callsPerSecond === null ? null : `${Number(one.callsPerSecond.toPrecision(2))} per second`
  const blocked = one.blockedUntil === null ? null : `paused until ${one.blockedUntil}`
  const throttled = one.throttledAt === null ? null : `throttled ${relative(one.throttledAt, nowMs)}`
  return `${one.scope}, ${operationNames[one.operation]}: ${[rate, blocked, throttled].filter((part) => part !== null).join(', ')}`
}

const waitingText = ({ creates, removals, sweeps }: StatusView['waiting']): string | null =>
  [
    creates > 0 ? counted(creates, 'create') : null,
    removals > 0 ? counted(removals, 'removal') : null,
    sweeps > 0 ? counted(sweeps, 'sweep') : null,
  ]
    .filter((part) => part !== null)
    .join(', ') || null

/** Describes a replica's clock skew. It is only displayed: no decision uses that clock. */
const clockText = (skewMs: number): string =>
  Math.abs(skewMs) < 1000 ? 'in sync' : `${skewMs > 0 ? '+' : '-'}${briefDuration(Math.abs(skewMs))}`

const locksText = ({ locksOf }: ReplicaView, nowMs: number): string =>
  locksOf.map(({ pipeline, count, oldestRenewedAt }) => `${count} ${pipeline} (${relative(oldestRenewedAt, nowMs)})`).join(', ') || 'none'

const sweepsText = ({ canList, mode, origin, intervalSeconds, lastSweepAt }: SweepModeView, nowMs: number): string => {
  if (!canList) return 'none (the provider cannot list resources)'
  if (mode === 'off') return `off (${origin}), so orphans are not found or counted`
  return `${mode} (${origin}), every ${briefDuration(intervalSeconds * 1000)}${lastSweepAt ? `, last ${relative(lastSweepAt, nowMs)}` : ''}`
}

const describeCoordinator = (cli: Cli, status: StatusView, overview: Overview, machines: readonly DirectMachineView[]): string => {
  const { running } = overview
  const now = Date.parse(status.now)
  const { review, caps, notificationTroubles, applicationTroubles, failingBackends } = status
  const failures = failingBackends.length + applicationTroubles.length + status.troubles.length
  const fields = cli.fields([
    ...failingBackends.map(({ project, backend, work, since, error }): [string, string] => [
      'failing',
      printable(`${work} of backend ${project}/${backend}, first failure ${relative(since, now)}: ${error}; see "leasehold doctor"`),
    ]),
    ['coordinator', `${overview.coordinator}, version ${status.version}, installation ${status.installation}`],
    ['database', status.database],
    [
      'clock',
      `${status.now}${Math.abs(status.clockSkewMs) >= 1000 ? `, wall clock ${status.clockSkewMs > 0 ? 'ahead' : 'behind'} by ${Math.abs(status.clockSkewMs)} ms` : ''}`,
    ],
    ['expiry', status.expiryPaused === null ? null : `paused: ${status.expiryPaused}`],
    ...(running ? runningFields(running) : []),
    ['machines', running?.count ? 'list them with "leasehold machines"' : null],
    ...caps.map((one): [string, string] => ['monthly cap', capText(one)]),
    ['leases', counts(status.counts.leases)],
    ['box records', counts(status.counts.instances)],
    ['removals', counts(status.counts.removals)],
    ['next', overview.next],
    ['open findings', status.counts.findings],
    ['needs review', reviewSummary(review, failures)],
    ...notificationTroubles.map((one): [string, string] => ['notifications', printable(`${one.target}: ${one.message}`)]),
    ...applicationTroubles.map(({ application, message }): [string, string] => [
      'failing',
      printable(`application ${application}: ${message}; see "leasehold swarm status ${application}"`),
    ]),
    ...status.troubles.map((one): [string, string] => [
      one.state === 'gave-up' ? 'retries exhausted' : 'failing',
      printable(troubleText(one, now)),
    ]),
    ...overview.sweeps
      .filter((one) => one.backends > 0)
      .map((one): [string, string] => ['sweeps', printable(`${one.provider}: ${sweepsText(one, now)}`)]),
    ['frozen', status.freezes.map(({ scope, reason }) => `${scope === '*' ? 'all scopes' : scope} (${reason})`).join(', ')],
    ...status.stops.map((one): [string, string] => [
      'stopped',
      `removals in ${one.scope === '*' ? 'all scopes' : printable(one.scope)}: ${printable(one.why)}; see "leasehold admin installation"`,
    ]),
    ...overview.notCounted.map((text): [string, string] => ['not counted', text]),
    ...status.budgets.map((one): [string, string] => ['rate', printable(budgetText(one, now))]),
    ['rate-limited', waitingText(status.waiting)],
    ...status.circuits.map((one): [string, string] => ['circuit', printable(`${one.scope}: ${circuitText(one)}`)]),
  ])
  const table = machines.length === 0 ? '' : `\n${directMachinesTable(cli, machines, now)}`
  const head = fields + table + reviewList(review)
  if (overview.replicas.length === 0) return head
  const replicas = cli.table(
    [
      { title: 'REPLICA', cell: (one) => `${one.id}${one.self ? ' *' : ''}` },
      { title: 'HOST', cell: (one) => one.host },
      { title: 'PID', cell: (one) => one.pid, align: 'right' },
      { title: 'VERSION', cell: (one) => one.version },
      { title: 'STARTED', cell: (one) => relative(one.startedAt, now) },
      { title: 'ALIVE', cell: (one) => relative(one.aliveAt, now) },
      { title: 'CLOCK', cell: (one) => clockText(one.clockSkewMs) },
      { title: 'LOCKS', cell: (one) => locksText(one, now) },
    ],
    overview.replicas,
  )
  return `${head}\n${replicas}`
}
