/** Records the edits of a command that has no sync of its own, such as the library's `exec`. */
import type { Shell } from '../script.ts'
import { findProduced } from './producers.ts'
import { listChanged, recordRunEdits } from './run-edits.ts'
import { inTurn, type Pairing } from './turn.ts'

/**
 * Call it before the command. It notes the files that a sync would leave now, which stay the job's.
 * @returns the function that records the command's edits; null unless a job of this checkout is running
 */
export const watchEdits = async (shell: Shell, pairing: Pairing): Promise<(() => Promise<void>) | null> => {
  const left = await inTurn(shell, pairing, undefined, async (session, record) => {
    const turn = { shell, session, record, pairing }
    const { detached, job } = await session.facts
    const produced = detached && job?.purpose?.role === 'job' ? await findProduced(turn, await listChanged(turn)) : null
    await session.endTurn('end')
    return produced && [...produced.keys()]
  })
  if (left === null) return null
  return () =>
    inTurn(shell, pairing, undefined, async (session, record) => {
      await recordRunEdits(pairing, { session, record }, left)
      await session.endTurn('end')
    })
}
