/** Records that a sign keeps a machine, and reminds of a pool's box that a hold has set aside for a day. No removal reports that one. */
import { iso } from '../../lib/iso-time.ts'
import { costText, reminderMs } from '../../model/keeping/report.ts'
import type { Sign } from '../../model/keeping/signs.ts'
import { updateAttempt } from '../../store/attempts.ts'
import type { Tx } from '../../store/store.ts'
import { recordKeptIds } from '../../store/watch.ts'
import { blockedBoxes, readObstaclesOfBoxes } from '../fleet/blocked.ts'
import type { Watched } from '../groups/watched.ts'
import { reportKeptFinding } from '../keeping/findings.ts'
import { instanceTarget } from '../record.ts'

export const recordKept = async (tx: Tx, { attempt, instance, removal }: Watched, signs: readonly Sign[]): Promise<void> => {
  const since = attempt.kept_since ?? tx.now
  await updateAttempt(tx, attempt.id, { kept_since: since })
  await recordKeptIds(tx, attempt, signs)
  const by = signs.find(({ code }) => code === 'blocked')?.detail
  if (by === undefined || removal || instance?.fleet == null || tx.now - since < reminderMs) return
  if (instance.wiping_since === null && (await blockedBoxes(tx, [instance], await readObstaclesOfBoxes(tx, tx.now))).size === 0) return
  await reportKeptFinding(tx, {
    code: 'kept-overdue',
    project: attempt.project,
    scope: attempt.scope,
    target: instanceTarget(instance),
    message: `${instance.id} of fleet ${instance.fleet} has been kept out of its pool since ${iso(since)} (${by}). ${costText(attempt, true)} To return it, lift the hold or freeze.`,
    evidence: { ref: attempt.ref, by },
  })
}
