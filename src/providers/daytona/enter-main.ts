/** The door program of a sandbox; see `enter.ts`. */
import { runExecDoor } from '../cloud/exec.ts'
import { connectToSandbox } from './exec.ts'

await runExecDoor(connectToSandbox)
