/** The revisions of an application's releases, from the records on its Swarm. */
import { currentOf } from '../model/history.ts'
import { applicationOf } from '../../model/swarm/owner.ts'
import type { SwarmRecords } from '../records/read.ts'
import type { HistoryView, RevisionView } from './service.ts'

/** All revisions, each with its owner, of every release for which the application ever wrote one. */
export const historyOf = (records: SwarmRecords, controllerId: string, application: string): HistoryView => {
  const own = records.releases.filter((one) => one.revisions.some(({ body }) => applicationOf(body.owner, controllerId) === application))
  const revisions = own.flatMap((one) => {
    const current = currentOf(one.revisions)
    return one.revisions.toReversed().map(({ number, state, body }): RevisionView => ({
      release: one.release,
      uid: one.uid,
      number,
      state,
      current: current?.number === number,
      owner: body.owner,
      createdAt: body.createdAt,
      commit: body.commit ?? null,
    }))
  })
  return { application, clusterId: records.clusterId, revisions, doubts: own.flatMap((one) => one.doubts.map(({ why }) => why)) }
}
