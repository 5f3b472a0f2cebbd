/** Performs a label step. */
import { named } from '../../model/removal/identity.ts'
import { pollDelayMs } from '../../model/removal/retry.ts'
import { fail, type LabelStep, type Step } from '../../model/removal/steps.ts'
import { recordMembers } from '../../store/attempts.ts'
import { isLockValid } from '../pipeline/index.ts'
import { callLabelSaved } from './calls.ts'
import type { Pass } from './pass.ts'

/** The record comes first: it protects the member even if the label cannot be written and the backstop ends the machine. */
export const labelMember = async (pass: Pass, { member }: LabelStep): Promise<Step | null> => {
  await pass.context.store.write((tx) => recordMembers(tx, pass.attempt.id, [member], { cascade: true, isSaved: true }))
  if (!isLockValid(pass.lock)) return null
  const error = await callLabelSaved(pass, member)
  if (error !== null) return fail(pass.facts, `could not label the saved ${named(member)}: ${error}`)
  const { polls } = pass.removal
  return { kind: 'wait', reason: 'verifying', afterMs: polls === 0 ? 0 : pollDelayMs(polls) }
}
