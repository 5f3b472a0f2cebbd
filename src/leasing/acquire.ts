/** Creates a lease, at a coordinator or in direct mode. */
import { setTimeout as sleep } from 'node:timers/promises'
import { invalidInput } from '../box/errors.ts'
import type { LeaseRequest } from '../client/create.ts'
import { messageOf } from '../client/errors.ts'
import { leasePath } from '../client/leases.ts'
import { hex } from '../lib/ids.ts'
import { cappedFields } from '../model/lease/clocks.ts'
import { slugify } from '../model/lease/slug.ts'
import type { BackendView, LeaseAnswer, LeaseView } from '../model/wire/index.ts'
import { providerNames } from '../providers/registry.ts'
import { createClaimedLease, type Created } from './create.ts'
import type { Direct } from './direct/types.ts'
import type { Holder } from './holder.ts'
import { autoCleanupOf } from './session.ts'
import { type Ending, endingText } from '../model/direct/watcher.ts'
import { noteProvider } from './used-boxes.ts'

export interface AcquireOptions {
  /** A lease id chosen by the caller, which makes the create idempotent. */
  fixedID?: string | null
  /** For a reused lease that another repository has claimed. */
  intent?: 'use' | 'reclaim'
  /** The caller is about to run a command, and marks the box as idle afterwards. */
  isForCommand?: boolean
  /** The caller will install dependencies. */
  installs?: boolean
  /** The request's image, if the user named it and not a repository's file. */
  usersImage?: string | undefined
  /** Validates input that must not cost a box. Direct mode skips it if the reuse name has a running box. */
  beforeCreate?: (() => Promise<void>) | undefined
  /** Cancels the create, which then throws the signal's reason. */
  signal: AbortSignal
  /** Called in direct mode with the lease that has lost the reuse name. */
  onReplaced?: (leaseID: string) => void
  /** Called about once a second with the provider's current step. */
  onProgress?: ((progress: string | undefined) => void) | undefined
}

const progressMs = 1000
/** The provider's reason for a slow service reads like a failure, so it is shown only after so many polls. */
const patientPolls = 45

/** A box that exists, but is not ready, waits for its services. */
const awaitedServices = ({ state, cloudID, services }: LeaseView): string[] | undefined =>
  state === 'provisioning' && cloudID !== null ? services : undefined

const followProgress = async ({ client, direct }: Holder, id: string, { signal, onProgress }: AcquireOptions): Promise<void> => {
  if (!onProgress) return
  let servicePolls = 0
  for (;;) {
    await sleep(progressMs, undefined, { signal })
    const answer = await client.get<LeaseAnswer>(leasePath(id), { signal }).catch(() => null)
    // A direct create reports its failure only after the rollback, which can take minutes.
    const failure = direct ? answer?.lease.failureError : null
    const services = answer && awaitedServices(answer.lease)
    if (services) servicePolls += 1
    const progress = services && servicePolls <= patientPolls ? `waiting for ${services.join(' and ')}` : answer?.lease.progress
    onProgress(failure ? `rolling back, because ${failure.replaceAll(': ', ' - ')}` : progress)
  }
}

const reportChanges = ({ notify }: Holder, request: LeaseRequest, answer: LeaseAnswer): void => {
  // Direct mode sends only the warnings.
  const { lease, warnings = [], capped = cappedFields(request), started } = answer
  for (const text of warnings) {
    const cap = capped.find(({ warning }) => warning === text)
    if (started?.warning === text) notify({ code: 'box_restarted', lease, start: started })
    else notify(cap ? { code: 'capped', ...cap } : { code: 'create_warning', text })
  }
  const [wanted, given] = [request.slug, lease.slug]
  if (wanted === undefined || wanted === given || answer.reused) return
  const plain = slugify(wanted) ?? wanted
  notify(plain === given ? { code: 'slug_changed', wanted, given } : { code: 'slug_taken', wanted: plain, given })
}

/** Process boxes, the default, need Linux. */
const requireRemoteDefault = async ({ client }: Holder): Promise<void> => {
  const { backends } = await client.get<{ backends: BackendView[] }>('/v1/backends')
  if (backends.some(({ isDefault, provider }) => isDefault && provider !== 'process')) return
  const others = providerNames.filter((name) => name !== 'process' && name !== 'simulated').join(', ')
  throw invalidInput(
    `the default provider, process, needs Linux, and this platform is ${process.platform}. Pass --provider with one of ${others}; ` +
      'or make Docker the default with "leasehold backend add docker --provider docker --default"; or use a coordinator with --url',
  )
}

const reportEnding = ({ reporter }: Holder, lease: LeaseView, { guard, isWatched }: Ending, why: string | null): void => {
  const whyUnwatched = isWatched ? null : (why ?? 'it could not be started')
  reporter.info(endingText({ leaseID: lease.id, expiresAt: lease.expiresAt, guard, whyUnwatched }))
}

/** No answer can be lost here, and direct mode writes the claim itself. */
const createDirectly = async (
  holder: Holder,
  direct: Direct,
  request: LeaseRequest,
  options: AcquireOptions & { id: string },
): Promise<Created> => {
  const { fixedID, signal, id, intent, isForCommand, onReplaced } = options
  if (process.platform !== 'linux' && !request.provider && !request.backend) await requireRemoteDefault(holder)
  if (options.usersImage) direct.usersImages.add(options.usersImage)
  const input = { ...request, intent, isForCommand, onReplaced, autoCleanup: autoCleanupOf(holder), ...(fixedID && { leaseID: fixedID }) }
  const answer = await direct.create(input, signal, id).catch((error: unknown) => {
    if (!signal.aborted) throw error
    holder.reporter.notice(messageOf(error))
    throw signal.reason
  })
  reportChanges(holder, request, answer)
  if (answer.ending) reportEnding(holder, answer.lease, answer.ending, direct.whyUnwatched())
  return { lease: answer.lease, leaseToken: null, reused: answer.reused }
}

/** @returns an active lease. @throws an error that says what is left, or the reason of `signal` */
export const createLease = async (holder: Holder, request: LeaseRequest, options: AcquireOptions): Promise<Created> => {
  const { fixedID = null, signal } = options
  const id = fixedID ?? `lh_${hex(6)}`
  const done = new AbortController()
  const following = followProgress(holder, id, { ...options, signal: done.signal }).catch(() => {})
  try {
    const onAccepted = (answer: LeaseAnswer): void => reportChanges(holder, request, answer)
    const created = await (holder.direct
      ? createDirectly(holder, holder.direct, request, { ...options, id })
      : createClaimedLease({ ...holder, intent: options.intent, request, id, isFixedID: fixedID !== null, signal, onAccepted }))
    noteProvider(holder, created.lease.provider)
    return created
  } finally {
    done.abort()
    await following
  }
}
