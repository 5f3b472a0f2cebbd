/** Runs a command in a pod. The CLI connects to the API server itself, so no byte of a command passes through the coordinator. */
import { execDoor, type ExecAccess, type ExecDoor } from '../cloud/exec.ts'

export const door: ExecDoor = {
  ...execDoor(
    import.meta.url,
    async (access) => (await import('./connect.ts')).connectToPod(access),
    async (exec) => (await import('./probes.ts')).explainKill(exec),
  ),
  login: async (access, options, signal) => (await import('./probes.ts')).logIn(access as ExecAccess, options, signal),
}
