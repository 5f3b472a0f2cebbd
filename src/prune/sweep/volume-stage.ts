/** The stage of a removal that concerns volumes: after the stack is gone, and before the records go (prune R31, R33). */
import type { StageInput } from '../../model/prune/sweep/removal-stage.ts'
import { claimsOf } from '../records/read.ts'
import type { Work } from './journal.ts'

/** The last moment at which the release's tasks show which nodes have its data. */
export const beforeScaling = (_work: Work): Promise<void> => Promise.resolve()

/** Only where volumes are opted in. No node is asked: each volume stays an open row, and the records stay with it. */
export const volumeStage = ({ records }: Work): Promise<Exclude<StageInput['volumes'], 'not-begun'>> => {
  const open = claimsOf(records).flatMap(({ kind, name }) => (kind === 'volume' ? [{ kind, name, why: 'no node was asked for it' }] : []))
  return Promise.resolve(open.length === 0 ? { complete: true } : { complete: false, open })
}
