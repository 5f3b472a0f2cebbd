/** The removal pipeline. It performs the steps that `nextStep` returns, and decides nothing. */
import { coalesce } from '../../lib/coalesce.ts'
import { isUnderReview, leavesMachine } from '../../model/removal/backstop.ts'
import { nextStep } from '../../model/removal/decide.ts'
import type { Facts, Step } from '../../model/removal/steps.ts'
import { unlockRemoval } from '../../store/removal-writes.ts'
import { watchNow } from '../../store/watch.ts'
import { forRemoval } from '../budget/admit.ts'
import type { EngineContext } from '../context.ts'
import { batch, type PipelineSpec, type RowLock } from '../pipeline/index.ts'
import { createReach } from '../backends/reachability.ts'
import { withTiming } from '../backends/timing.ts'
import { createDeleter } from './delete.ts'
import { writeFinished, type Finished } from './finish.ts'
import { giveUp, writeDropped } from './give-up.ts'
import { labelMember } from './label.ts'
import { factsOf, loadRemovals, settingsOf } from './load.ts'
import { ifLocked, notifyLease, type Pass } from './pass.ts'
import { record } from './progress.ts'
import { performRead } from './reads.ts'
import { writeReview } from './review.ts'
import { wait } from './wait.ts'

const wasLeft = ({ removal, facts }: Pass): boolean => removal.held_by !== null || (removal.error !== null && isUnderReview(facts.removal))

export const removePipeline = (context: EngineContext): PipelineSpec => {
  const { store } = context
  const reach = createReach(context, forRemoval)
  // Many removals share each transaction. While PostgreSQL writes one batch, this process can prepare the next.
  const batching = { largest: batch, concurrent: store.dialect === 'postgresql' ? 2 : 1 }
  const load = coalesce((ids: string[]) => loadRemovals(store, ids), { largest: batch })
  const clock = coalesce(async (callers: null[]) => Array<number>(callers.length).fill(await store.now()), { largest: Infinity })
  const finish = coalesce(async (items: Finished[]) => {
    const report = await store.write((tx) => writeFinished(tx, items))
    report()
    return items.map(() => undefined)
  }, batching)
  const refresh = async ({ facts }: Pass): Promise<Facts> =>
    Object.assign(facts, { now: await clock(null) }, settingsOf(context, facts.removal.provider))
  const deleteMember = createDeleter(store, batching, refresh)

  /** @returns the step that follows in this pass; null once the row is unlocked or its lock is lost */
  const perform = async (pass: Pass, step: Step): Promise<Step | null> => {
    if (step.kind === 'read') {
      Object.assign(pass.facts.reads, await performRead(pass, step))
      return nextStep(await refresh(pass))
    }
    if (step.kind === 'record') return (await record(pass, step)) ? nextStep(pass.facts) : null
    if (step.kind === 'label') return labelMember(pass, step)
    if (step.kind === 'delete') return deleteMember(pass, step)
    if (step.kind === 'wait') await wait(pass, step)
    else if (step.kind === 'review') await store.write((tx) => writeReview(tx, pass, step))
    else if (step.kind === 'drop') await store.write((tx) => writeDropped(tx, pass, step))
    else if (step.kind === 'none') await ifLocked(pass, (tx) => unlockRemoval(tx, pass.lock.id, null))
    else {
      await (step.kind === 'finish' ? finish({ pass, step }) : giveUp(pass, step))
      notifyLease(pass)
    }
    // The backstop's loop takes over when a removal first leaves its machine.
    if (leavesMachine(step) && !wasLeft(pass)) {
      await store.write((tx) => watchNow(tx, [pass.attempt.id]))
      context.signals.wake('backstop')
    }
    return null
  }

  const process = async (lock: RowLock): Promise<void> => {
    const work = await load(lock.id)
    if (!work || !context.providers.get(work.removal.provider)?.isEngine) return runPass(lock, work)
    const turn = await context.engineQueue('remove', work.removal.scope, lock.signal)
    if (turn === null) return
    try {
      await runPass(lock, turn.hasWaited ? await load(lock.id) : work)
    } finally {
      turn.end()
    }
  }

  const runPass = async (lock: RowLock, work: Awaited<ReturnType<typeof load>>): Promise<void> => {
    if (!work) return ifLocked({ context, lock }, (tx) => unlockRemoval(tx, lock.id, null))
    const facts = factsOf(context, work)
    const loaded = context.providers.get(work.removal.provider)
    const provider = loaded && withTiming(loaded, work.backendMissing ? null : work.config)
    const pass: Pass = { ...work, context, reach, lock, facts, provider, isAdmitted: false }
    let step: Step | null = nextStep(facts)
    while (step !== null) step = await perform(pass, step)
  }

  return { name: 'remove', table: 'removals', capacity: 500, process }
}
