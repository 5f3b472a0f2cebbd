/** Applications for people. */
import { counted } from '../../lib/counted.ts'
import { formatDuration } from '../../lib/duration.ts'
import { faultLine, type Fault } from '../../lib/yaml/fault.ts'
import { volumeWait } from '../../swarm/model/sweep/ordering.ts'
import { rolloutFailure } from '../../swarm/model/rollout/failure.ts'
import { namespaceLabel } from '../../swarm/model/objects/stamp.ts'
import type { ApplicationView, AppSetView, LeftoversView, PruneStatusView, SwarmView } from '../../swarm/wire.ts'
import type { Cli } from '../support/cli.ts'
import type { Column } from '../output/table.ts'
import { printable, relative, type Style } from '../output/text.ts'
import { pruneSweepText } from './sweep-text.ts'

/** Escapes each line separately, because the lines contain untrusted text. */
export const printableLines = (text: string): string => text.split('\n').map(printable).join('\n')

export const faultsText = (faults: readonly Fault[]): string => faults.map((one) => `  ${printable(faultLine(one))}\n`).join('')

export const swarmText = (name: string): string => (name === '' ? '(default)' : name)

const axisStyle = (value: string): Style | null => {
  if (['synced', 'healthy', 'none', 'worked'].includes(value)) return 'green'
  return ['degraded', 'missing', 'detected', 'failed'].includes(value) ? 'red' : 'yellow'
}

const degradedReasons = (one: ApplicationView): string[] =>
  one.releases.flatMap((each) => (each.health === 'degraded' && each.healthReason) || [])

/** Names the degraded releases that a worse overall health, such as `missing`, would hide. */
const healthText = ({ health, releases }: ApplicationView): string => {
  const degraded = releases.filter((one) => one.health === 'degraded').map((one) => one.release)
  return health === 'degraded' || degraded.length === 0 ? health : `${health} (${degraded.join(', ')} degraded)`
}

/** An adoption and an empty start need an approval by hash, which only the plan gives. Automated sync asks for nothing else. */
const waitingText = ({ name, releases, policy }: ApplicationView): string => {
  const adopts = releases.some(({ actions }) => actions['adopt'] !== undefined)
  if (!adopts && !policy.automated) return `waiting for "leasehold swarm apply ${name}"`
  return `waiting for approval of ${adopts ? 'an adoption' : 'an empty start'}: run the command that "leasehold swarm plan ${name}" prints`
}

/** The most important note on an application. Warnings come last. */
const firstWord = (one: ApplicationView): string | null => {
  if (one.error !== null) return one.failures > 1 ? `${one.error} (${one.failures} times)` : one.error
  if (one.state !== 'active') return one.state
  if (one.request !== null) return `sync requested by ${one.request.by}`
  if (one.waitsForPerson) return waitingText(one)
  const notes = one.releases.flatMap((release) => release.notes.map(({ code, text }) => ({ code, text: `${release.release}: ${text}` })))
  const note = degradedReasons(one)[0] ?? notes.find(({ code }) => code !== 'warning')?.text
  if (note !== undefined) return note
  if (one.rollout.state === 'failed') return one.rollout.why
  const [dropped] = one.releases.flatMap((release) => release.orphaned)
  if (dropped !== undefined) return `${dropped.kind} ${dropped.name} is no longer declared: "leasehold swarm explain ${dropped.name}"`
  return one.drift === 'detected' ? `drift detected: "leasehold swarm plan ${one.name}"` : (notes[0]?.text ?? null)
}

export const applicationColumns = (nowMs: number): Column<ApplicationView>[] => [
  { title: 'NAME', cell: (one) => one.name },
  { title: 'SWARM', cell: (one) => one.swarm },
  { title: 'SYNC', cell: (one) => one.sync, style: (one) => axisStyle(one.sync) },
  { title: 'HEALTH', cell: healthText, style: (one) => axisStyle(one.health) },
  { title: 'DRIFT', cell: (one) => one.drift, style: (one) => axisStyle(one.drift) },
  { title: 'RELEASES', cell: (one) => one.releases.length, align: 'right' },
  { title: 'COMMIT', cell: (one) => one.commit?.slice(0, 12) },
  { title: 'PLANNED', cell: (one) => relative(one.plannedAt, nowMs) },
  { title: 'ROLLOUT', cell: (one) => one.rollout.state, style: (one) => axisStyle(one.rollout.state) },
  { title: 'NOTE', cell: firstWord },
]

const appSetText = (one: AppSetView, nowMs: number): string => {
  const at = one.commit === null ? '' : ` at ${one.commit.slice(0, 12)}`
  const state =
    one.loadedAt === null
      ? 'not loaded yet, so the applications are unknown'
      : `${counted(one.applications, 'application')}, loaded ${relative(one.loadedAt, nowMs)}${one.stale ? '; the current version failed to load' : ''}`
  return `${one.source}${at}: ${state}`
}

const mayWrite = ({ error, standing }: SwarmView): string => {
  if (error !== null) return `unknown: ${error}`
  if (standing === null) return 'not checked yet'
  return standing.mode === 'act' ? 'yes' : `no: ${standing.why}`
}

/** The same controller id without this installation's records belongs to another installation. */
const whoseText = (controller: string | null, own: string): string => {
  if (controller === null) return 'an unknown owner'
  return controller === own ? `another installation with the controller id ${own}` : `controller ${controller}`
}

/** Why a release is unclaimed, and the command that resolves it. */
const unclaimedText = (
  { release, application, controller, unstamped, fingerprint }: LeftoversView['unclaimed'][number],
  own: string,
): string =>
  fingerprint === null
    ? `it belongs to ${whoseText(controller, own)} and is never claimed automatically`
    : `ownership labels are missing from ${unstamped.length === 1 ? 'revision' : 'revisions'} ${unstamped.join(', ')}; restore them with "leasehold swarm claim ${application} ${release} --fingerprint ${fingerprint} --reason TEXT"`

const leftLines = (one: LeftoversView, own: string): string[] => {
  const where = `${one.swarm === '' ? '' : `${one.swarm} `}${one.clusterId}`
  return [
    ...(one.unknown === null ? [] : [`unknown: ${one.unknown}`]),
    ...one.left.map(({ release, application, reason }) => `${release} of ${application}: ${reason}`),
    ...one.unclaimed.map((each) => `${each.release}, which ${each.application} declares: ${unclaimedText(each, own)}`),
    ...one.unmanaged.map(({ release, controller }) =>
      controller === null
        ? `${release}: objects labelled ${namespaceLabel}=${release} have no known owner, so prune keeps them`
        : `${release}: owned by ${whoseText(controller, own)}`,
    ),
    ...one.poison.map(({ why }) => why),
  ].map((line) => `  ${where}: ${line}\n`)
}

/** Everything that differs from its declaration or is unknown. */
export const notWell = (status: PruneStatusView): string[] => [
  ...(status.appSet.loadedAt === null ? ['the app set has not loaded yet'] : []),
  ...(status.appSet.faults.length === 0 ? [] : ['the app set failed to load']),
  ...(status.appSet.empty ? ['the app set is empty'] : []),
  ...(status.holder === null ? ['no controller is active'] : []),
  ...status.swarms.flatMap((one) => {
    // Standing by for another process of the same installation is not a problem.
    const well = one.error === null && (one.standing?.mode === 'act' || one.standing?.code === 'standing-by')
    return well
      ? []
      : [`Swarm ${swarmText(one.name)}: ${one.error ?? (one.standing?.mode === 'report' ? one.standing.why : 'not checked yet')}`]
  }),
  ...status.sweeps.flatMap(({ plan }) => (plan === null ? [] : [`a prune plan needs approval: ${plan.why}`])),
  ...status.sweeps.flatMap(({ items }) =>
    items.filter((one) => one.stage === 'residual').map((one) => `${one.release} is only partly pruned: ${one.why}`),
  ),
  ...status.applications.flatMap((one) => {
    const axes = [one.sync === 'synced', one.health === 'healthy', one.drift === 'none']
    const degraded = degradedReasons(one)
    const reasons = [one.error, ...(degraded.length > 0 ? degraded : [rolloutFailure(one)])].filter((why) => why !== null).join('; ')
    return axes.every(Boolean) && reasons === ''
      ? []
      : [`${one.name} is ${one.sync}, ${one.health}, drift ${one.drift}${reasons && `: ${reasons}`}`]
  }),
]

/** The table has room for one note per application, which must not hide a risk to data. */
const volumeWarningsText = ({ applications }: PruneStatusView): string => {
  const lines = applications.flatMap(({ name, releases }) => {
    const warnings = releases.flatMap((one) => one.notes).filter(({ topic }) => topic === 'volume')
    return warnings.map(({ text }) => `  ${printable(`${name}: ${text}`)}\n`)
  })
  return lines.length === 0 ? '' : `\nVolume warnings:\n${lines.join('')}`
}

export const describeStatus = (cli: Cli, status: PruneStatusView): string => {
  const now = cli.io.now()
  const head = cli.fields([
    ['controller', status.controllerId],
    [
      'active',
      status.holder === null ? 'none active; start one with "leasehold serve" or "leasehold swarm controller"' : `process ${status.holder}`,
    ],
    ['app set', appSetText(status.appSet, now)],
    ['updated', relative(status.updatedAt, now)],
  ])
  const faults = faultsText(status.appSet.faults)
  const empty = status.appSet.empty ? 'The app set is empty. Its former applications are not pruned without approval.\n' : ''
  const applications = status.applications.length === 0 ? '' : `\n${cli.table(applicationColumns(now), status.applications)}`
  const swarms = cli.table(
    [
      { title: 'SWARM', cell: (one) => swarmText(one.name) },
      { title: 'CLUSTER', cell: (one) => one.clusterId },
      { title: 'NODES', cell: (one) => one.nodes, align: 'right' },
      { title: 'MAY WRITE', cell: mayWrite },
    ],
    status.swarms,
  )
  const left = status.leftovers
    .flatMap((one) => leftLines(one, status.controllerId))
    .map(printableLines)
    .join('')
  const holds = status.pruneHeldBy.map(
    ({ application, clusterId, why }) => `  ${printable(application)}${clusterId === null ? '' : ` on ${printable(clusterId)}`}: ${why}\n`,
  )
  const sweeps = status.sweeps.map((one) => `\n${pruneSweepText(one, now)}`).join('')
  const held = holds.length === 0 ? '' : `Prune is blocked by:\n${holds.join('')}`
  return `${head}${faults}${empty}${applications}${volumeWarningsText(status)}${status.swarms.length === 0 ? '' : `\n${swarms}`}${left === '' ? '' : `\nNot accounted for by the app set:\n${left}`}${held}${sweeps}`
}

export const describeApplication = (cli: Cli, one: ApplicationView): string => {
  const now = cli.io.now()
  const { source, policy, request, ended } = one
  const { chart } = source
  const asked = (by: string, at: string, approve: string | null): string =>
    `by ${by} ${relative(at, now)}${approve === null ? '' : `, for plan ${approve.slice(0, 12)}`}`
  const head = cli.fields([
    ['name', one.name],
    ['state', one.state],
    ['sync', one.waitsForPerson ? `${one.sync}; ${waitingText(one)}` : one.sync],
    ['health', healthText(one)],
    ['drift', one.drift],
    ['rollout', [one.rollout.state, one.rollout.why].filter(Boolean).join(': ') || null],
    ['volume prune', policy.pruneVolumes && !policy.disposable ? volumeWait(one.name, one.rollout.services) : null],
    ['swarm', `${swarmText(one.swarm)}${one.clusterId === null ? '' : ` (${one.clusterId})`}`],
    [
      'source',
      `${source.repoURL} ${source.revision} ${chart === undefined ? source.releaseFile : `chart ${chart.path ?? `${chart.ref} ${chart.version}`}`}`,
    ],
    ['commit', one.commit],
    ['policy', `${policy.automated ? 'automatic' : 'manual'}, checked every ${formatDuration(policy.intervalSeconds * 1000)}`],
    ['planned', one.plannedAt === null ? 'never' : relative(one.plannedAt, now)],
    ['synced', one.syncedAt === null ? 'never' : relative(one.syncedAt, now)],
    ['next', one.dueAt === null ? null : relative(one.dueAt, now)],
    ['plan', one.planHash],
    ['requested', request === null ? null : asked(request.by, request.at, request.approve)],
    ['last request', ended === null ? null : `${asked(ended.by, ended.at, ended.approve)}: ${ended.outcome}: ${ended.text}`],
    ['error', one.error],
    ['failures', one.failures === 0 ? null : String(one.failures)],
  ])
  const faults = faultsText(one.faults)
  const releases = cli.table(
    [
      { title: 'RELEASE', cell: (each) => each.release },
      { title: 'WAVE', cell: (each) => each.wave, align: 'right' },
      { title: 'REVISION', cell: (each) => each.revision, align: 'right' },
      { title: 'SYNC', cell: (each) => each.sync, style: (each) => axisStyle(each.sync) },
      { title: 'HEALTH', cell: (each) => each.health, style: (each) => axisStyle(each.health) },
      { title: 'DRIFT', cell: (each) => each.drift, style: (each) => axisStyle(each.drift) },
      {
        title: 'OBJECTS',
        cell: (each) =>
          Object.entries(each.actions)
            .map(([action, count]) => `${count} ${action}`)
            .join(', '),
      },
    ],
    one.releases,
  )
  const notes = one.releases
    .flatMap((each) => [
      ...(each.healthReason ? [`${each.release}: ${each.health}: ${each.healthReason}`] : []),
      ...each.notes.map(({ code, text }) => `${each.release}: ${code === 'doubt' ? 'warning' : code}: ${text}`),
      ...each.orphaned.map(
        ({ kind, name }) => `${each.release}: ${kind} ${name} is no longer declared; see "leasehold swarm explain ${name}"`,
      ),
    ])
    .map((line) => `  ${printable(line)}\n`)
    .join('')
  return `${head}${faults}${one.releases.length === 0 ? '' : `\n${releases}`}${notes}`
}
