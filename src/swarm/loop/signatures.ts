/** Keeps one finding for each record on a Swarm that does not verify: unsigned, altered, copied or malformed. */
import { event, reportFinding, resolveAbout } from '../../engine/record.ts'
import { swarmScope } from '../../model/swarm/unit.ts'
import { appendEvents } from '../../store/events.ts'
import type { Session } from '../../store/store.ts'
import type { SwarmRecords } from '../records/read.ts'
import type { LoopContext } from './context.ts'
import type { Leader } from './leader.ts'

const reported = async (session: Session, clusterId: string): Promise<string[]> => {
  const query = session.db.selectFrom('findings').select('target_id').where('state', '=', 'open').where('code', '=', 'bad-signature')
  return (await query.where('scope', '=', swarmScope(clusterId) as never).execute()).map((row) => row.target_id)
}

/** @param records from a complete listing, so a record that is not among them is gone */
export const reportSignatures = async ({ store }: LoopContext, leader: Leader, { clusterId, poison }: SwarmRecords): Promise<void> => {
  // A newer version of Leasehold may share the Swarm.
  const bad = poison.filter(({ code }) => code !== 'unknown-version')
  const before = await store.read((session) => reported(session, clusterId))
  if (bad.length === 0 && before.length === 0) return
  await leader.write(async (tx) => {
    for (const { code, id, name, uid, why } of bad) {
      const target = { type: 'record', id, name }
      if (!before.includes(id))
        await appendEvents(tx, [event(tx, 'applications.bad-signature', { swarm: clusterId, why }, { project: null, targets: [target] })])
      const message = `${why}; its release is not pruned. Inspect it with "docker config inspect ${id}". Restore it if it was altered, or remove it if Leasehold did not write it`
      const evidence = { clusterId, reason: code, uid }
      await reportFinding(tx, { code: 'bad-signature', project: null, scope: swarmScope(clusterId), target, message, evidence })
    }
    const gone = before.filter((id) => !bad.some((one) => one.id === id))
    await resolveAbout(tx, 'record', gone, 'bad-signature')
  })
}
