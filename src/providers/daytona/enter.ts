import { execDoor, type ExecDoor } from '../cloud/exec.ts'

export const door: ExecDoor = execDoor(import.meta.url)
