/** Asks before `.leasehold.yml` gets variables, spends money or runs code on this machine. Approvals are stored outside the repository. */
import { namesPlace, type RepoOptions } from '../../model/repo/defaults.ts'
import {
  type Applied,
  type CodeKey,
  type Request,
  type RunsIn,
  secretsToApprove,
  spendingToApprove,
  toApprove,
  type TypedSecrets,
} from '../../model/repo/trust.ts'
import type { LeaseView } from '../../model/wire/index.ts'
import { askApproval, installApproval, isApproved, recordApproval } from '../../leasing/settings/approvals.ts'
import { isCi } from '../../leasing/settings/load.ts'
import { readFallback } from '../leasing/fallback.ts'
import type { Cli, Flags } from '../support/cli.ts'
import type { Session } from '../../leasing/session.ts'
import { cloudChoiceOf, expectedProvider } from './place.ts'

/**
 * Call it before a lease is created, and again with the lease before a command runs, because the first call only predicts its provider.
 * @throws a usage error without approval
 */
export type Approve = (session: Session, lease?: LeaseView) => Promise<void>

export interface FileUse {
  file: string
  /** The file's entries for this command, before any flag overrides them. */
  wanted: RepoOptions
  applied: Applied
  secrets: TypedSecrets
}

/** A box that `--id` names may have been made from the file earlier. */
const suppliedCode = ({ wanted, applied }: FileUse, named: LeaseView | undefined): CodeKey[] => {
  const isSupplied: Record<CodeKey, unknown> = {
    image: applied.image ?? (wanted.image !== undefined && named?.machine?.image === wanted.image),
    install: applied.install,
    services: applied.services ?? (wanted.services && named?.services),
  }
  return (Object.keys(isSupplied) as CodeKey[]).filter((key) => isSupplied[key])
}

export const approverOf = (cli: Cli, flags: Flags, use: FileUse): Approve => {
  const { file, wanted, applied, secrets } = use
  const merged = { ...applied, ...flags }
  // The create reports a failure better.
  const predict = (session: Session, by: Flags): Promise<string | undefined> => expectedProvider(session, by).catch(() => undefined)
  const runsIn = async (session: Session, provider: string | undefined): Promise<RunsIn> => {
    if (provider !== 'process') return 'box'
    if (!namesPlace(applied)) return 'local'
    return (await predict(session, {})) !== 'process' || (await readFallback(cli, session)) === 'barred' ? 'moved-here' : 'local'
  }
  const spending = async (session: Session): Promise<Request[]> => {
    if ((applied.provider ?? applied.type ?? applied.disk) === undefined) return []
    const choice = await cloudChoiceOf(session, merged, applied)
    return choice ? [spendingToApprove(applied, choice)] : []
  }
  return async (session, lease) => {
    if (flags['trust']) return
    const isAttended = !isCi(cli.io.environment)
    const supplied = suppliedCode(use, flags['id'] === undefined ? undefined : lease)
    const receiving = isAttended && flags['job'] === undefined ? [secretsToApprove(wanted, supplied, secrets)] : []
    const spends = isAttended && lease === undefined ? await spending(session) : []
    const possible = [toApprove(applied, 'local'), ...receiving, ...spends]
    if (!namesPlace(applied) && possible.every(({ actions }) => actions.length === 0)) return

    const provider = lease?.provider ?? (await predict(session, merged))
    const place = await runsIn(session, provider)
    // An install that may run on this machine can read every secret anyway.
    const requests = [toApprove(applied, place, provider), ...(place === 'box' ? receiving : []), ...spends]
    const [first, ...others] = requests.filter(({ actions, entries }) => actions.length > 0 && !isApproved(cli.io, { file, entries }))
    if (!first) return
    const request = `${file} ${[first, ...others].flatMap(({ actions }) => actions).join(', and ')}`
    const ignoreFlag = flags['job'] === undefined ? '--no-defaults' : 'a command with --no-defaults instead of --job'
    await askApproval(cli, { file, entries: first.entries }, { request, trustFlag: '--trust', ignoreFlag })
    for (const { entries } of others) recordApproval(cli.io, { file, entries })
    if (applied.install && place !== 'box') recordApproval(cli.io, installApproval(file, applied.install))
  }
}
