/** A box can be deleted at its idle timeout, so that is raised while it has edits of a `--sync-back`, or files that a download has not saved. */
import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { messageOf } from '../client/errors.ts'
import { beat } from '../client/heartbeat.ts'
import { hasEnded } from '../client/leases.ts'
import { defaultIdleSeconds } from '../model/lease/clocks.ts'
import { awaitsFetch, idleSecondsForResults } from '../model/repo/unsaved.ts'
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
    context.reporter.warn(`could not ${verb} the idle timeout of ${lease.id} for its unsaved results: ${messageOf(error)}`)
    return lease
  }
}

/** Call it once the results are in the record of unsaved results. */
export const raiseIdleTimeout = (context: BoxContext, lease: LeaseView): Promise<LeaseView> =>
  changeIdle(context, lease, 'raise', async (latest, signal) => {
    const idleTimeoutSeconds = idleSecondsForResults(latest)
    if (idleTimeoutSeconds === null) return latest
    writeFileSync(noteOf(context, lease), String(idleTimeoutSeconds))
    return beat(context.client, lease.id, { idleTimeoutSeconds }, { signal })
  })

/** A record that cannot be read may have some. */
const mayHaveResults = ({ claims }: BoxContext, { id }: LeaseView): boolean => {
  try {
    return claims.unsavedResults(id).some((result) => awaitsFetch(result, { isCi: false }))
  } catch {
    return true
  }
}

/** Does nothing while the box has results to fetch. */
export const restoreIdleTimeout = async (context: BoxContext, lease: LeaseView): Promise<LeaseView> => {
  const note = noteOf(context, lease)
  const isDue = (): boolean => existsSync(note) && !mayHaveResults(context, lease)
  if (!isDue()) return lease
  return changeIdle(context, lease, 'restore', async (latest, signal) => {
    if (!isDue()) return latest
    const isAsRaised = latest.idleTimeoutSeconds === Number(readFileSync(note, 'utf8'))
    const restored = isAsRaised ? await beat(context.client, lease.id, { idleTimeoutSeconds: defaultIdleSeconds }, { signal }) : latest
    rmSync(note)
    return restored
  })
}
