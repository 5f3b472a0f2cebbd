import type { DoctorCheck } from '../../model/wire/index.ts'
import type { Cloud } from './cloud.ts'

export const checkCloud = (open: () => Cloud, path: string): DoctorCheck[] => {
  try {
    const cloud = open()
    const faults = cloud.faults()
    const account: DoctorCheck = {
      name: 'simulated: account',
      level: 'ok',
      message: `account ${cloud.account()} in ${path} has ${cloud.all().length} resources`,
      remedy: null,
    }
    if (faults.length === 0) return [account]
    const list = faults.map((fault) => `${fault.operation} ${fault.effect}`).join(', ')
    const remedy = `run "leasehold admin simulate fault clear --path ${path}" to clear the faults`
    return [account, { name: 'simulated: faults', level: 'warning', message: `fault injection is active: ${list}`, remedy }]
  } catch (error) {
    return [
      {
        name: 'simulated: account',
        level: 'error',
        message: `cannot use ${path}: ${error instanceof Error ? error.message : String(error)}`,
        remedy: 'make the file writable by the user that runs Leasehold, or configure another path for the backend',
      },
    ]
  }
}
