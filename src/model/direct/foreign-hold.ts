/** What a direct hold cannot promise for a box that another data folder created. Holds are stored in one data folder only. */
import { adoptAdvice } from './claim.ts'

export type ForeignBox =
  | { kind: 'unclaimed'; leaseID: string; provider: string }
  /** `obeysLabel`: a keep label can be added to it, and its guard, if it has one, obeys that. */
  | { kind: 'adopted'; leaseID: string; hasDeadline: boolean; obeysLabel: boolean }
  | { kind: 'brokered'; name: string }
  | { kind: 'unchecked'; name: string; why: string }

const retainAdvice = (leaseID: string): string => `"leasehold stop ${leaseID} --retain" keeps it from every computer's cleanup`

export const foreignHoldText = (box: ForeignBox): string => {
  switch (box.kind) {
    case 'unclaimed':
      return `lease ${box.leaseID} has no claim in this data folder, so the hold stops neither its guard nor another data folder's cleanup. Add the hold where the lease was created, or ${adoptAdvice(`${box.leaseID} --provider ${box.provider}`)}, and repeat the hold. After the adoption, ${retainAdvice(box.leaseID)}`
    case 'adopted': {
      const risk = box.hasDeadline ? 'heartbeat or "stop" can undo the raised deadline' : '"stop" or cleanup can still delete its box'
      const label = box.obeysLabel ? ', or give the machine the label DoNotDelete=true at the provider, which every computer obeys' : ''
      const retain = box.hasDeadline ? `. Also, ${retainAdvice(box.leaseID)}` : ''
      return `another data folder created lease ${box.leaseID}, and its ${risk}. Add the hold there too${label}${retain}`
    }
    case 'brokered':
      return `${box.name} belongs to a coordinator, which does not see a direct hold. Add the hold there, with --url`
    case 'unchecked':
      return `another data folder may have created ${box.name}, and can then still delete it: ${box.why}. Repeat the hold once that is fixed`
  }
}
