/**
 * Making what was reserved. Owner, ledger row and attempt are committed before this pipeline sees them (I1); it calls the provider, records what it
 * learned, and after a crash looks the attempt up by its ref before it does anything else (orphans R7, leases R8).
 */
import { withDeadline } from '../../lib/deadline.ts'
import { errorText } from '../../lib/redact.ts'
import { brokeredLabels, fleetLabels } from '../../model/labels.ts'
import { judgeLookUp, nextStep } from '../../model/provision.ts'
import type { CreateOutcome, CreateRequest, FindOutcome, Provider } from '../../providers/contract.ts'
import type { AttemptRow } from '../../store/attempts.ts'
import { isKnownDead } from '../../store/replicas.ts'
import type { OperationClass } from '../../model/budget.ts'
import { passWaits, WaitsForBudget } from '../budget/waits.ts'
import { leaseToken } from '../leases/token.ts'
import { providerOf, type EngineContext } from '../context.ts'
import { attemptFacts } from '../facts.ts'
import { isFleetUpkeep, tendFleetBox } from '../fleet/upkeep.ts'
import { wakeFleet } from '../fleet/wake.ts'
import { stillStands, type Held, type PipelineSpec } from '../pipeline.ts'
import { backstopSeconds } from '../rearm.ts'
import { createReach, type Reach, type Unreached } from '../reach.ts'
import { applyOutOfReach, closeUnmade, giveUp, openNextAttempt } from './end.ts'
import { applyCreated, applyRejected, applyThrottled, applyUncertain, beginCall } from './call.ts'
import { applyContradiction, applyFound, applyNotFound, applyUnclear, closesAttempt, putOff, type Asked } from './lookup.ts'
import { lifetimeMs, loadProvision, type ProvisionWork } from './load.ts'
import { remainsOf } from './remains.ts'
import { pollReadiness, takeBackBound } from './bound.ts'

const requestOf = (context: EngineContext, work: ProvisionWork, attempt: AttemptRow, mac: string | null, now: number): CreateRequest => {
  const { instance, lease, fleet } = work
  return {
    ref: instance.ref,
    installation: context.installation.installation_id,
    attemptNumber: attempt.number,
    attemptToken: attempt.token,
    mac,
    // A fleet's box has one holder after another, so nothing of one is written on it.
    leaseId: fleet ? null : (lease?.id ?? null),
    name: instance.name,
    project: instance.project,
    location: attempt.location,
    machine: {},
    choice: {},
    labels: fleet
      ? fleetLabels(
          { fleet: fleet.name, provider: instance.provider, createdAtMs: instance.created_at },
          JSON.parse(fleet.labels) as Record<string, string>,
        )
      : lease
        ? brokeredLabels(
            {
              leaseId: lease.id,
              slug: lease.slug,
              owner: lease.owner,
              provider: lease.provider,
              keep: lease.keep === 1,
              createdAtMs: lease.created_at,
              expiresAtMs: lease.expires_at,
              ttlSeconds: lease.ttl_seconds,
              idleSeconds: lease.idle_seconds,
            },
            JSON.parse(lease.labels) as Record<string, string>,
          )
        : {},
    secretEnvironment: lease && !fleet ? { LEASEHOLD_LEASE_TOKEN: leaseToken(context.installation.secret, lease.id) } : {},
    maximumLifetimeSeconds: Math.max(1, Math.ceil(lifetimeMs(lease, now) / 1000)) + backstopSeconds(providerOf(context, instance.provider)),
    config: work.config,
  }
}

const callCreate = async (
  context: EngineContext,
  provider: Provider,
  work: ProvisionWork,
  request: CreateRequest,
  deadlineMs: number,
  held: Held,
): Promise<CreateOutcome | { kind: 'not-called' }> => {
  const { instance } = work
  let creating: Promise<CreateOutcome> | undefined
  try {
    return await withDeadline(
      `creating ${instance.name}`,
      deadlineMs,
      held.signal,
      (signal) => (creating = provider.create(request, { signal })),
    )
  } catch (error) {
    // Another create was refused for its rate since this one was let in.
    if (error instanceof WaitsForBudget) return { kind: 'not-called' }
    // We go on without the answer, but should it still come, what it says is kept: it wins over whatever was concluded meanwhile.
    creating
      ?.then(
        async (late) => {
          if (late.kind === 'created') await context.store.write((tx) => applyCreated(tx, held, work, late.resource, late.ready))
        },
        () => {},
      )
      .catch((failure: unknown) =>
        context.log.error({ instance: instance.id, error: errorText(failure) }, 'could not record a late create response'),
      )
    return { kind: 'uncertain', message: errorText(error), resource: null }
  }
}

const lookUp = async (provider: Provider, work: ProvisionWork, held: Held): Promise<FindOutcome> => {
  try {
    return await withDeadline('looking up the create attempt', provider.callDeadlineSeconds * 1000, held.signal, (signal) =>
      provider.find(work.instance.ref, work.config, { signal }),
    )
  } catch (error) {
    passWaits(error)
    return { kind: 'incomplete', why: errorText(error) }
  }
}

/** What a step asks of the provider, where it asks anything. */
const callOf: Partial<Record<ReturnType<typeof nextStep>['kind'], OperationClass>> = { call: 'create', 'look-up': 'read', poll: 'read' }

/** Changes what is asked of the provider: a direct box gets other labels and a guard. */
export type Furnish = (request: CreateRequest, work: ProvisionWork, now: number) => CreateRequest

export const provisionPipeline = (context: EngineContext, furnish: Furnish = (request) => request): PipelineSpec => {
  const { store, signals } = context
  const reach = createReach(context)

  const reached = async (held: Held, work: ProvisionWork, provider: Provider, as?: Parameters<Reach>[3]): Promise<Unreached | null> => {
    const { instance, attempt, config } = work
    if (!attempt) return null
    return reach({ project: instance.project, backend: instance.backend, provider, config }, attempt.scope, held.signal, as)
  }

  const create = async (held: Held, work: ProvisionWork, provider: Provider): Promise<void> => {
    const deadlineMs = provider.createDeadlineSeconds * 1000
    const caller = {
      replicaId: context.replicaId,
      installation: context.installation.installation_id,
      deadlineMs,
      writesMac: provider.writesMac === true,
    }
    const begun = await store.write((tx) => beginCall(tx, held, work, caller))
    const now = await store.now()
    // Not ours any more, or no longer wanted: the provider is not called. Nothing is waited for between this and the call: whoever stood still there would call for an
    // attempt that somebody else has closed meanwhile.
    if (begun === null || !work.attempt || !stillStands(held)) return
    const request = furnish(requestOf(context, work, work.attempt, begun.mac, now), work, now)
    const outcome = await callCreate(context, provider, work, request, deadlineMs, held)
    switch (outcome.kind) {
      case 'created':
        return store.write((tx) => applyCreated(tx, held, work, outcome.resource, outcome.ready))
      case 'not-called':
        return store.write((tx) => applyThrottled(tx, held, work))
      case 'rejected':
        if (outcome.rate?.throttled === true) return store.write((tx) => applyThrottled(tx, held, work))
        return store.write((tx) => applyRejected(tx, held, work, outcome))
      case 'uncertain':
        return store.write((tx) => applyUncertain(tx, held, work, provider, outcome))
    }
  }

  /** A not-found counts only in the attempt's own account. */
  const notFound = async (held: Held, work: ProvisionWork, provider: Provider, asked: Asked): Promise<void> => {
    const remains = work.attempt && closesAttempt(work.attempt, provider, asked) ? await remainsOf(provider, work, held.signal) : []
    if ('unknown' in remains) return store.write((tx) => applyUnclear(tx, held, work, remains.unknown))
    const unreached = await reached(held, work, provider, 'now')
    await store.write((tx) =>
      unreached === null ? applyNotFound(tx, held, work, provider, asked, remains) : applyOutOfReach(tx, held, work, unreached.why),
    )
    if (remains.length > 0) signals.wake('remove')
  }

  const find = async (held: Held, work: ProvisionWork, provider: Provider): Promise<void> => {
    if (!work.attempt) return
    const caller = provider.createEndsWithCaller ? work.attempt.called_by : null
    const asked = { callEnded: caller !== null && (await store.read((session) => isKnownDead(session, caller))), at: await store.now() }
    const found = await lookUp(provider, work, held)
    const unclear = found.kind === 'incomplete' ? found : null
    const verdict = judgeLookUp(found.found ?? [], work.attempt.token, work.instance.ref, context.installation.installation_id)
    // What is found by ref and token is what it is, whatever else can't be read; where nothing is, nobody knows (I5).
    if (unclear !== null && verdict.kind !== 'one')
      return store.write((tx) => applyUnclear(tx, held, work, unclear.why, unclear.unreadable ?? []))
    switch (verdict.kind) {
      case 'none':
        // Something carries the ref and is not what an attempt made, or can't be told: that is no absence, and nothing is made a second time (leases R9).
        if (found.kind === 'complete' && found.contradictions.length > 0)
          return store.write((tx) =>
            applyContradiction(tx, held, work, found.contradictions.map((one) => `${one.nativeId}: ${one.why}`).join('; ')),
          )
        return notFound(held, work, provider, asked)
      case 'contradiction':
        return store.write((tx) => applyContradiction(tx, held, work, verdict.why))
      case 'one': {
        const why = await context.keyring.whyNotOurs(verdict.candidate, work.attempt.mac_key)
        if (why !== null) return store.write((tx) => applyContradiction(tx, held, work, why))
        return store.write((tx) => applyFound(tx, held, work, verdict.candidate, verdict.adoptable))
      }
    }
  }

  const process = async (held: Held): Promise<void> => {
    const now = await store.now()
    const work = await store.read((session) => loadProvision(session, held.id, now))
    if (!work) return
    // Nothing that has ended is made again, whatever made it due (I9).
    if (work.instance.state === 'terminated') return store.write((tx) => putOff(tx, held, work, null))
    const provider = providerOf(context, work.instance.provider)
    const upkeep = isFleetUpkeep(work.instance)
    const step = nextStep(work.attempt && attemptFacts(work.attempt), work.wanted)
    const operation = callOf[step.kind]
    // What asks the provider nothing waits for no account: it ends in time wherever that is.
    // What is about to be made is made in its own account or not at all.
    const as = operation === 'create' ? 'now' : 'remembered'
    const unreached = upkeep || operation !== undefined ? await reached(held, work, provider, as) : null
    if (unreached !== null) {
      context.log.debug({ instance: work.instance.id, why: unreached.why }, 'the account of an instance is unreachable')
      await store.write((tx) => applyOutOfReach(tx, held, work, unreached.why))
      if (work.lease) signals.changed(work.lease.id)
      return
    }
    if (upkeep) return tendFleetBox(context, held, work, provider)
    if (operation !== undefined && work.attempt)
      await context.budgets.admit({ provider: provider.name, scope: work.attempt.scope }, operation)
    switch (step.kind) {
      case 'call':
        await create(held, work, provider)
        break
      case 'look-up':
        await find(held, work, provider)
        break
      case 'poll':
        await pollReadiness(context, held, work, provider)
        break
      case 'take-back':
        await store.write((tx) => takeBackBound(tx, held, work))
        break
      case 'close-unmade':
        await store.write((tx) => closeUnmade(tx, held, work))
        break
      case 'next-attempt':
        await store.write((tx) => openNextAttempt(tx, held, work))
        break
      case 'give-up':
        await store.write((tx) => giveUp(tx, held, work, 'create_interrupted', 'the create was interrupted, and no resource was created'))
        break
      default:
        step satisfies never
    }
    if (work.lease) signals.changed(work.lease.id)
    if (work.instance.fleet !== null) await wakeFleet(context, work.instance.project, work.instance.fleet)
    signals.wake('remove')
    signals.wake('provision')
  }

  return { name: 'provision', table: 'instances', capacity: 256, process }
}
