/** Validates an apply before it starts: the names, the records and the plan. */
import { networksToCreate } from '../model/diff/plan.ts'
import { controllerOf, parseStamp } from '../../model/swarm/owner.ts'
import { refusalsOf } from '../model/refusals.ts'
import { addressRefusals, apiRefusals } from '../model/objects/api-version.ts'
import { servicesToWrite } from '../model/objects/published-ports.ts'
import { subnetRefusals } from '../model/objects/subnets.ts'
import { nameProblems } from '../model/twins.ts'
import { noHead } from '../records/deploy.ts'
import type { ReleaseRecords } from '../records/read.ts'
import { plannedNames } from './claims.ts'
import { presentIn } from './observe.ts'
import { groupOf, type PlanInput, type Situation } from './situation.ts'

/** One sentence for each reason to refuse the apply. */
export const whyRefused = ({ plan, records, observed, objects, swarm, apiVersion }: Situation, input: PlanInput): string[] => {
  const { release } = input.objects
  if (input.records === null) return ['the records on the Swarm could not be read']
  const names = nameProblems({
    release,
    planned: plannedNames(objects),
    releases: input.records.releases.map((one) => one.release),
    present: presentIn(observed),
  })
  const group = groupOf(input.records, release, input)
  const several =
    group.length > 1 ? [`conflicting records ${group.map((one) => one.uid).join(' and ')} exist for ${release} and need manual review`] : []
  const networks = networksToCreate(objects, plan)
  return [
    ...names,
    ...several,
    ...(records === null ? [] : whyOfRecords(records, input.controllerId)),
    ...refusalsOf(plan, group.length > 0),
    ...subnetRefusals(networks, swarm.networks.ok ? swarm.networks.list : []),
    ...addressRefusals(networks, servicesToWrite(objects, plan), apiVersion),
    ...apiRefusals(objects.services, apiVersion),
  ]
}

const whyOfRecords = (records: ReleaseRecords, controllerId: string): string[] => {
  const controller = controllerOf(parseStamp(records.stamp ?? records.head?.state.stamp)?.owner ?? '')
  if (controller !== controllerId)
    return [`release ${records.release} belongs to controller ${controller ?? '(unknown)'}: run "leasehold swarm adopt" first`]
  return records.head === null ? [noHead(records)] : []
}
