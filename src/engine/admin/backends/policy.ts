import { LeaseholdError } from '../../../model/errors.ts'
import type { AccessPolicy, Config } from '../../../providers/contract.ts'
import { listBackends } from '../../../store/backends.ts'
import { projectFor, requireOperator, type Actor } from '../../actor.ts'
import type { EngineContext } from '../../context.ts'
import { refuseBackend, requireKnown } from '../../reports/validate-filters.ts'
import { providerNamed } from './backends.ts'

/** The permissions that a backend needs in its cloud. @throws LeaseholdError forbidden, bad_request */
export const backendPolicies = async (context: EngineContext, actor: Actor, name: string, named?: string): Promise<AccessPolicy[]> => {
  requireOperator(actor)
  const project = projectFor(actor, named)
  const all = await context.store.read(async (session) => {
    await requireKnown(context, session, actor, { project })
    return listBackends(session, project)
  })
  const backend = all.find((row) => row.name === name) ?? refuseBackend(project, name, all)
  const policies = providerNamed(context, backend.provider).policy?.(JSON.parse(backend.config) as Config)
  if (!policies) throw new LeaseholdError('bad_request', `backend "${name}" uses provider ${backend.provider}, which has no access policy`)
  return policies
}
