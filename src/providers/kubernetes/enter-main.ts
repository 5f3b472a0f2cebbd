/** The door program of a pod; see `enter.ts`. */
import { runExecDoor } from '../cloud/exec.ts'
import { connectToPod } from './connect.ts'

await runExecDoor(connectToPod)
