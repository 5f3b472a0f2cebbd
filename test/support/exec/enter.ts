import { execDoor } from '../../../src/providers/cloud/exec.ts'

export const { spawnInBox, signalInBox } = execDoor(import.meta.url)
