/** Runs a command in a sandbox. The CLI connects to Daytona's gateway itself, so no byte of a command passes through the coordinator. */
import { execDoor, type ExecAccess, type ExecDoor } from '../cloud/exec.ts'
import { connectToSandbox } from './exec.ts'
import { loginToGateway } from './gateway.ts'

export const door: ExecDoor = {
  ...execDoor(import.meta.url, connectToSandbox),
  login: (access, options, signal) => loginToGateway(access as ExecAccess, options, signal),
}
