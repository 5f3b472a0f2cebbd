/** Whether the replicas that run decide by the same settings. */
import { disagreements, type ReplicaSettings } from '../../model/settings/replica.ts'
import type { DoctorCheck } from '../../model/wire/index.ts'
import { runningReplicas } from '../../store/replicas.ts'
import type { Session } from '../../store/store.ts'
import { lockMs } from '../pipeline.ts'

/** None for a replica that is alone. One that is silent for longer than its locks stand decides nothing any more. */
export const checkReplicas = async (session: Session, now: number): Promise<DoctorCheck[]> => {
  const replicas = (await runningReplicas(session)).flatMap(({ host, pid, alive_at: aliveAt, settings }) =>
    settings === null || aliveAt < now - lockMs
      ? []
      : [{ name: `${host} (pid ${pid})`, settings: JSON.parse(settings) as ReplicaSettings }],
  )
  if (replicas.length < 2) return []
  const name = 'replicas'
  const different = disagreements(replicas)
  if (different.length === 0) return [{ name, level: 'ok', message: `${replicas.length} replicas have the same settings`, remedy: null }]
  const remedy =
    'give all replicas the same settings and restart them: each replica applies its own settings to the requests and sweeps it handles'
  return [{ name, level: 'warning', message: different.join('; '), remedy }]
}
