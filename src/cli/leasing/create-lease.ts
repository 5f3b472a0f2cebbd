/** Creates a lease for a command, and shows its progress. */
import { setTimeout as sleep } from 'node:timers/promises'
import { createClaimedLease, type Created } from '../../leasing/create.ts'
import { leasePath } from '../../box/lease/get.ts'
import type { LeaseRequest } from '../../client/create.ts'
import { hex } from '../../lib/ids.ts'
import { cappedFields } from '../../model/lease/clocks.ts'
import { slugify } from '../../model/lease/slug.ts'
import type { Capped, LeaseAnswer } from '../../model/wire/index.ts'
import { printable } from '../output/text.ts'
import type { Cli, Flags } from '../support/cli.ts'
import type { Direct } from '../../leasing/direct/types.ts'
import { messageOf } from '../support/errors.ts'
import type { Client } from '../support/http.ts'
import { reporterOf } from './box-context.ts'
import type { ClaimKeeper } from './claim-keeper.ts'

export interface CreateOptions {
  cli: Cli
  client: Client
  direct?: Direct
  keeper: ClaimKeeper
  request: LeaseRequest
  /** A lease id chosen by the caller, which makes the create idempotent. */
  fixedID: string | null
  /** Ends the create; it is cancelled at the coordinator and `Interrupted` is thrown. */
  signal: AbortSignal
}

const progressMs = 1000

/** Answers an active lease. Throws `Interrupted`, or an error that says what is left and how to look at it. */
export const createLease = async (flags: Flags, options: CreateOptions): Promise<Created> => {
  const { cli, client, direct, fixedID } = options
  const id = fixedID ?? `lh_${hex(6)}`
  const done = new AbortController()
  let progress: string | undefined
  const follow = async (): Promise<void> => {
    for (;;) {
      await sleep(progressMs, undefined, { signal: done.signal })
      const before = progress?.split(': ')[0]
      const answer = await client.get<LeaseAnswer>(leasePath(id), { signal: done.signal }).catch(() => null)
      // A direct create reports its failure only after the rollback, which can take minutes.
      const failure = direct ? answer?.lease.failureError : null
      progress = failure ? `rolling back, because ${failure.replaceAll(': ', ' - ')}` : answer?.lease.progress
      const step = progress?.split(': ')[0]
      if (step !== undefined && step !== before) cli.say(printable(step))
    }
  }
  const following = flags['quiet'] ? null : follow().catch(() => {})
  try {
    const onAccepted = (answer: LeaseAnswer): void => warnOfChanges(options, answer)
    const creating = direct
      ? createDirectly(direct, options, id)
      : createClaimedLease({ ...options, reporter: reporterOf(cli, flags), id, isFixedID: fixedID !== null, onAccepted })
    return await cli.waiting(flags, () => printable(progress ?? 'Creating the box'), creating)
  } finally {
    done.abort()
    await following
  }
}

const warnOfChanges = ({ cli, request }: CreateOptions, answer: LeaseAnswer): void => {
  for (const warning of answer.warnings ?? []) {
    const capped = answer.capped?.find((one) => one.warning === warning)
    cli.warn(capped ? cappedText(capped) : asTyped(warning))
  }
  const rewritten = slugRewritten(request.slug, answer.lease.slug)
  if (rewritten !== null) cli.warn(rewritten)
}

/** No answer can be lost here, and the direct door writes the claim itself. */
const createDirectly = async (direct: Direct, options: CreateOptions, id: string): Promise<Created> => {
  const { cli, request, fixedID, signal } = options
  try {
    const answer = await direct.create({ ...request, ...(fixedID === null ? {} : { leaseID: fixedID }) }, signal, id)
    warnOfChanges(options, { ...answer, capped: cappedFields(request) })
    return { lease: answer.lease, leaseToken: null }
  } catch (error) {
    if (!signal.aborted) throw error
    cli.say(messageOf(error))
    throw signal.reason
  }
}

/** A coordinator counts in seconds under the names of its fields; a command line has options and units. */
const cappedText = ({ field, requestedSeconds, capSeconds }: Omit<Capped, 'warning'>): string => {
  const most = inOneUnit(capSeconds)
  return `--${field === 'ttlSeconds' ? 'ttl' : 'idle'} ${inOneUnit(requestedSeconds)} is above the cap of ${most} and was set to ${most}`
}

/** For a response without `capped`, as from an older coordinator. */
export const asTyped = (warning: string): string => {
  const [, field, asked, cap] = /^(ttlSeconds|idleTimeoutSeconds) (\d+) is above the cap and was set to (\d+)$/.exec(warning) ?? []
  return field === undefined
    ? warning
    : cappedText({ field: field as Capped['field'], requestedSeconds: Number(asked), capSeconds: Number(cap) })
}

/** `30h` rather than `1d 6h`, so compared values have the same unit. */
const inOneUnit = (seconds: number): string => {
  if (seconds % 3600 === 0) return `${seconds / 3600}h`
  return seconds % 60 === 0 ? `${seconds / 60}m` : `${seconds}s`
}

const slugRewritten = (wanted: string | undefined, given: string): string | null => {
  if (wanted === undefined || wanted === given) return null
  const plain = slugify(wanted)
  if (plain === given)
    return `changed the slug ${JSON.stringify(wanted)} to ${JSON.stringify(given)}: slugs contain only lower-case letters, digits and -`
  return `the slug ${JSON.stringify(plain ?? wanted)} is in use; using ${JSON.stringify(given)}`
}
