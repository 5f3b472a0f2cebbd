/** Asks before `.leasehold.yml` forwards variables or runs code on this machine. Approvals are stored outside the repository. */
import { namesPlace } from '../../model/repo/defaults.ts'
import { type Applied, toApprove, type RunsIn } from '../../model/repo/trust.ts'
import type { FleetView } from '../../model/wire/fleets.ts'
import type { BackendView } from '../../model/wire/index.ts'
import { openClaims } from '../../store/claims.ts'
import { getLease } from '../../box/lease/get.ts'
import { fallbackProvider } from '../../leasing/mode.ts'
import { askApproval, installApproval, isApproved, recordApproval } from '../../leasing/settings/approvals.ts'
import { readFallback } from '../leasing/fallback.ts'
import type { Cli, Flags } from '../support/cli.ts'
import type { Session } from '../../leasing/session.ts'

/**
 * Call it before a lease is created, and again with the lease's provider before a command runs, because the first call only predicts it.
 * @throws a usage error without approval
 */
export type Approve = (session: Session, provider?: string) => Promise<void>

export const expectedProvider = async (session: Session, flags: Flags): Promise<string | undefined> => {
  const { client, settings } = session
  if (typeof flags['id'] === 'string') return (await getLease(client, flags['id'], openClaims(settings.data.value))).provider
  if (typeof flags['provider'] === 'string') return flags['provider']
  const query = { project: settings.project.value }
  const { backends } = await client.get<{ backends: BackendView[] }>('/v1/backends', { query })
  const fleets = flags['fleet'] ? (await client.get<{ fleets: FleetView[] }>('/v1/fleets', { query })).fleets : []
  const name = flags['backend'] ?? fleets.find((one) => one.name === flags['fleet'])?.backend
  const matches = backends.filter((one) => (name === undefined ? one.isDefault : one.name === name))
  const backend = matches.find(({ project }) => project === 'default') ?? matches[0]
  return backend?.provider ?? (name === undefined ? fallbackProvider(session) : undefined)
}

export const approverOf = (cli: Cli, flags: Flags, file: string, applied: Applied): Approve => {
  // The create reports a failure better.
  const predict = (session: Session, by: Flags): Promise<string | void> => expectedProvider(session, by).catch(() => {})
  const runsIn = async (session: Session, provider: string | undefined): Promise<RunsIn> => {
    if (provider !== 'process') return 'box'
    if (!namesPlace(applied)) return 'local'
    return (await predict(session, {})) !== 'process' || (await readFallback(cli, session)) === 'barred' ? 'moved-here' : 'local'
  }
  return async (session, known) => {
    if (flags['trust'] || (!namesPlace(applied) && toApprove(applied, 'local').actions.length === 0)) return
    const provider = known ?? (await predict(session, { ...applied, ...flags })) ?? undefined
    const place = await runsIn(session, provider)
    const { actions, entries } = toApprove(applied, place, provider)
    if (actions.length === 0 || isApproved(cli.io, { file, entries })) return
    const request = `${file} ${actions.join(', and ')}`
    const ignoreFlag = flags['job'] === undefined ? '--no-defaults' : 'a command with --no-defaults instead of --job'
    await askApproval(cli, { file, entries }, { request, trustFlag: '--trust', ignoreFlag })
    if (applied.install && place !== 'box') recordApproval(cli.io, installApproval(file, applied.install))
  }
}
