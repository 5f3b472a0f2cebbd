/** The failures in the backends' health records. */
import { iso } from '../../../lib/iso-time.ts'
import { failuresOf, parseHealth } from '../../../model/health.ts'
import type { FailingBackendView } from '../../../model/wire/index.ts'
import { listBackends } from '../../../store/backends.ts'
import { hasLeasedMachine } from '../../../store/lease-checks.ts'
import type { Session } from '../../../store/store.ts'
import type { EngineContext } from '../../context.ts'

export const failingBackends = async (
  session: Session,
  context: EngineContext,
  project: string | null,
  now: number,
): Promise<FailingBackendView[]> => {
  const failing: FailingBackendView[] = []
  for (const backend of await listBackends(session, project)) {
    if (backend.health === null || backend.deleted_at !== null) continue
    const isSwept = context.sweepSettings(backend.provider).mode.value !== 'off'
    const running = { hasLeases: await hasLeasedMachine(session, backend), isSwept, now }
    for (const { work, since, error } of failuresOf(parseHealth(backend.health), running))
      failing.push({ project: backend.project, backend: backend.name, scope: backend.scope, work, error, since: iso(since) })
  }
  return failing
}
