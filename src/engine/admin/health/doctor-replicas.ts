/** Whether the running replicas have the same settings, and can serve the same backends. */
import { disagreements, leftToOthers, servedBy } from '../../../model/settings/replica.ts'
import type { DoctorCheck } from '../../../model/wire/index.ts'
import { liveSettings } from '../../../store/replicas.ts'
import type { Session } from '../../../store/store.ts'
import { lockMs } from '../../pipeline/index.ts'

/** None for a single replica. One that has been silent for longer than its locks last is not counted. */
export const checkReplicas = async (session: Session, now: number, project: string | null): Promise<DoctorCheck[]> => {
  const replicas = await liveSettings(session, now - lockMs)
  if (replicas.length < 2) return []
  const served = replicas.map(({ settings }) => servedBy(settings).filter((id) => project === null || id.startsWith(`${project}/`)))
  const gaps = replicas.flatMap(({ name, settings }): DoctorCheck[] => {
    const skipped = leftToOthers(servedBy(settings), served)
    const message = `${name} leaves backend ${skipped.join(', ')} to other replicas, because it lacks the provider or cannot reach the account`
    const remedy = "give that replica the backend's provider and credentials, unless this is intended"
    return skipped.length === 0 ? [] : [{ name: 'replica backends', level: 'warning', message, remedy }]
  })
  const name = 'replicas'
  const different = disagreements(replicas)
  if (different.length === 0)
    return [{ name, level: 'ok', message: `${replicas.length} replicas have the same settings`, remedy: null }, ...gaps]
  const remedy =
    'give all replicas the same settings and restart them: each replica applies its own settings to the requests and sweeps it handles'
  return [{ name, level: 'warning', message: different.join('; '), remedy }, ...gaps]
}
