/** A coordinator deletes a box at its idle timeout, so that is raised while the box has edits of a `--sync-back`. */
import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { messageOf } from '../client/errors.ts'
import { beat } from '../client/heartbeat.ts'
import { hasEnded } from '../client/leases.ts'
import { defaultIdleSeconds } from '../model/lease/clocks.ts'
import { idleSecondsForEdits } from '../model/repo/unsaved.ts'
import type { LeaseView } from '../model/wire/index.ts'
import type { BoxContext } from './context.ts'
import { getLease } from './lease/get.ts'
import { withLock } from './tree/record.ts'

const deadlineMs = 20_000

/** Has the raised value, so that a later command can restore the default unless someone has chosen another value since. */
const noteOf = ({ claims }: BoxContext, { id }: LeaseView): string => join(claims.privateFiles(id).folder, 'raised-idle')

/** Only warns if it fails. @param change gets the current lease */
const changeIdle = async (
  context: BoxContext,
  lease: LeaseView,
  verb: 'raise' | 'restore',
  change: (latest: LeaseView, signal: AbortSignal) => Promise<LeaseView>,
): Promise<LeaseView> => {
  const signal = AbortSignal.timeout(deadlineMs)
  const work = async (): Promise<LeaseView> => {
    const latest = await getLease(context.client, lease.id, undefined, signal)
    return hasEnded(latest) ? lease : change(latest, signal)
  }
  try {
    return await withLock(noteOf(context, lease), signal, () => {}, work)
  } catch (error) {
    context.reporter.warn(`could not ${verb} the idle timeout of ${lease.id} for --sync-back: ${messageOf(error)}`)
    return lease
  }
}

/** Call it once the edits are in the record of unsaved results. */
export const raiseIdleTimeout = (context: BoxContext, lease: LeaseView): Promise<LeaseView> =>
  changeIdle(context, lease, 'raise', async (latest, signal) => {
    const idleTimeoutSeconds = idleSecondsForEdits(latest)
    if (idleTimeoutSeconds === null) return latest
    writeFileSync(noteOf(context, lease), String(idleTimeoutSeconds))
    return beat(context.client, lease.id, { idleTimeoutSeconds }, { signal })
  })

/** A record that cannot be read may have some. */
const mayHaveEdits = ({ claims }: BoxContext, { id }: LeaseView): boolean => {
  try {
    return claims.unsavedResults(id).some(({ kind }) => kind === 'edits')
  } catch {
    return true
  }
}

/** Does nothing while the box has unsaved edits. */
export const restoreIdleTimeout = async (context: BoxContext, lease: LeaseView): Promise<LeaseView> => {
  const note = noteOf(context, lease)
  const isDue = (): boolean => existsSync(note) && !mayHaveEdits(context, lease)
  if (!isDue()) return lease
  return changeIdle(context, lease, 'restore', async (latest, signal) => {
    if (!isDue()) return latest
    const isAsRaised = latest.idleTimeoutSeconds === Number(readFileSync(note, 'utf8'))
    const restored = isAsRaised ? await beat(context.client, lease.id, { idleTimeoutSeconds: defaultIdleSeconds }, { signal }) : latest
    rmSync(note)
    return restored
  })
}
