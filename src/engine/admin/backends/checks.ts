/** Runs the read-only parts of crash recovery and of a sweep on one leased box, and reads its timer. */
import { errorText, redact } from '../../../lib/redact.ts'
import { asEnded, judgeLookUp, judgeVerdicts } from '../../../model/backend-test/checks.ts'
import { reportedTimer } from '../../../model/backend-test/timer.ts'
import { LeaseholdError } from '../../../model/errors.ts'
import { eachGroup } from '../../../model/sweep/group.ts'
import { sealInventory } from '../../../model/sweep/inventory.ts'
import { classifyGroup } from '../../../model/sweep/verdict.ts'
import type { BackendCheck, BackendChecks, BackendTimer } from '../../../model/wire/index.ts'
import type { Config, Provider, ResourceIdentity } from '../../../providers/contract.ts'
import { identityOf } from '../../../store/attempts.ts'
import { findBackend, type BackendRow } from '../../../store/backends.ts'
import { evidenceOf } from '../../../store/evidence.ts'
import { leaseById } from '../../../store/leases.ts'
import { projectFor, requireAdmin, type Actor } from '../../actor.ts'
import { listAll } from '../../backends/list-all.ts'
import { providerOf, type EngineContext } from '../../context.ts'
import { findAttempt } from '../../provision/find.ts'
import { loadProvision } from '../../provision/load.ts'
import { policyOf, unenrolledWork } from '../../sweep/load.ts'
import { withTiming } from '../../backends/timing.ts'
import { callProvider, unknownOutcome } from '../../backends/call.ts'

const listingMs = 50_000
/** The inventory sanity check concerns a whole account, and no verdict depends on it. */
const expectation = { expected: 0, seen: 0, explained: 0, hadTags: 0, unreadable: 0, overriddenBy: null }

const checkSweep = async (context: EngineContext, backend: BackendRow, ref: string, box: ResourceIdentity): Promise<BackendCheck> => {
  if (context.direct) return { result: 'skipped', detail: 'direct mode has no sweeps, so what a crash leaves stays until a cleanup' }
  const work = await unenrolledWork(context, backend)
  if (!work) return { result: 'skipped', detail: 'the provider cannot list its resources, so no sweep finds an orphan' }
  const { provider, config } = work
  const { seen, coverage, incomplete, failure } = await listAll(
    { backend: backend.name, provider, config },
    listingMs,
    ({ tags }) => tags.ref === ref,
  )
  const now = await context.store.now()
  const policy = await policyOf(context, work, box.scope, now)
  const evidence = (await context.store.read((session) => evidenceOf(session, [ref], now))).get(ref)
  // The margin counts twice, because the provider's clock may be ahead by that much.
  const later = now + 2 * work.marginMs + 1
  const clock = { listingStartedAt: later, now: later }
  const cells = { locations: [box.location], kinds: provider.kinds, coverage, resources: new Map<string, number>() }
  const inventory = sealInventory({ startedAt: later, endedAt: later, ...cells, expectation })
  const groups = [...eachGroup(seen, provider.ownerKind)].filter((group) => group !== null)
  return judgeVerdicts({
    verdicts: groups.map((group) => classifyGroup(group, evidence ? asEnded(evidence) : null, inventory, clock, policy)),
    isListed: groups.some(({ owner }) => owner?.resource.immutableId === box.immutableId),
    incomplete,
    failure,
    mode: work.settings.mode,
  })
}

const readTimer = async (provider: Provider, config: Config, box: ResourceIdentity, signal: AbortSignal): Promise<BackendTimer> => {
  const read = await callProvider(provider, 'reading the box', { signal, ifThrottled: 'fail', failed: unknownOutcome }, (call) =>
    provider.read(box, config, { ...call, skipsDependents: true }),
  )
  if (read.kind === 'present') return reportedTimer(provider, read.found)
  return { state: 'unreadable', detail: read.kind === 'unknown' ? read.error : `the provider reports the box as ${read.kind}` }
}

const redacted = <T extends { detail: string }>(value: T): T => ({ ...value, detail: redact(value.detail) })

/** @throws LeaseholdError forbidden, not_found, lease_not_ready */
export const checkBackendBox = async (
  context: EngineContext,
  actor: Actor,
  input: { backend: string; lease: string; project?: string },
  signal: AbortSignal,
): Promise<BackendChecks> => {
  requireAdmin(actor)
  const project = projectFor(actor, input.project)
  const { store } = context
  const lease = await store.read((session) => leaseById(session, input.lease))
  const backend = await store.read((session) => findBackend(session, project, input.backend))
  if (!backend || lease?.project !== project || lease.backend !== backend.name)
    throw new LeaseholdError('not_found', `project "${project}" has no lease "${input.lease}" on a backend "${input.backend}"`)
  const now = await store.now()
  const work = await store.read((session) => loadProvision(session, lease.instance_id, now))
  const box = work?.attempt && identityOf(work.attempt)
  if (lease.state !== 'active' || !work?.attempt || !box)
    throw new LeaseholdError('lease_not_ready', `lease ${lease.id} is ${lease.state}; only an active lease's box can be checked`)
  const provider = withTiming(providerOf(context, backend.provider), work.config)
  const finding = findAttempt(context, provider, { ...work, attempt: work.attempt }, signal)
  const [found, sweep, timer] = await Promise.all([
    finding.catch((error: unknown) => ({ kind: 'unclear', why: errorText(error) }) as const),
    checkSweep(context, backend, work.instance.ref, box),
    readTimer(provider, work.config, box, signal),
  ])
  return {
    lookup: redacted(judgeLookUp(found, box)),
    sweep: redacted(sweep),
    timer: redacted(timer),
    isMovable: context.direct === true || provider.rearm !== undefined,
    mayLag: now < work.instance.changed_at + provider.visibilitySeconds * 1000,
  }
}
