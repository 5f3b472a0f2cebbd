/** A new box is ready once its services are. */
import type { CallContext, FoundResource } from '../../contract.ts'
import type { Api } from '../api.ts'
import { type Box, labelsIn, serviceIds } from '../look.ts'
import { isUnstarted } from '../words.ts'
import { planIn } from './plan.ts'
import { checkServices } from './state.ts'

type Readiness = Pick<FoundResource, 'readiness' | 'readinessReason' | 'readinessCode' | 'readinessRetry'>

/** Only the reads that wait for the box check its services. Any other leaves that open. */
export const readinessOf = async (api: Api, box: Box, { bootAgeMs, signal }: CallContext): Promise<Readiness> => {
  if (planIn(labelsIn(box)).length === 0 || box.container?.State !== 'running') return {}
  if (bootAgeMs === undefined) return { readiness: 'starting' }
  const services = serviceIds(box)
  if (services === null || box.services.some(({ State }) => isUnstarted(State)))
    return { readiness: 'failed', readinessReason: 'the creation of its services was interrupted' }
  const state = await checkServices(api, { container: box.container.Id, services }, bootAgeMs, signal)
  if (state.kind === 'ready') return {}
  return { readiness: state.kind, readinessReason: state.why, readinessCode: 'service_failed', readinessRetry: 'never' }
}
