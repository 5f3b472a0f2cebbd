/** The results of a cloud's `doctor`. */
import { errorText } from '../../lib/redact.ts'
import type { DoctorCheck } from '../../model/wire/index.ts'
import { isFailure } from './errors.ts'

export interface Checks {
  ok: (name: string, message: string) => DoctorCheck
  problem: (level: 'warning' | 'error', name: string, message: string, remedy: string) => DoctorCheck
  /** The last sentence of the error's message becomes the remedy. */
  failed: (name: string, error: unknown) => DoctorCheck
  /** @param obstacles for each placement, why a machine cannot be created there, or null. An error only if no placement is left. */
  quota: (obstacles: readonly (string | null)[], remedy: string) => DoctorCheck
  /** For a check that needs a right which leases do not need. A denial is no problem; any other failure is a warning. */
  unchecked: (name: string, error: unknown) => DoctorCheck
  /** A warning if the backend's own rule lets everyone in. */
  openSsh: (sshCidrs: readonly string[]) => DoctorCheck[]
}

export const checksOf = (provider: string): Checks => {
  const problem: Checks['problem'] = (level, name, message, remedy) => ({ name: `${provider}: ${name}`, level, message, remedy })
  const ok: Checks['ok'] = (name, message) => ({ name: `${provider}: ${name}`, level: 'ok', message, remedy: null })
  return {
    problem,
    ok,
    quota(obstacles, remedy) {
      const found = [...new Set(obstacles.filter((one) => one !== null))].join('; ')
      if (found === '') return ok('quota', "the quotas allow a machine of each of the backend's types")
      const [level, which] = obstacles.includes(null) ? (['warning', 'some'] as const) : (['error', 'all'] as const)
      return problem(level, 'quota', `${which} of the backend's types and regions would be refused: ${found}`, remedy)
    },
    unchecked(name, error) {
      if (isFailure(error, 'denied')) return ok(name, `not checked, because the credentials lack the optional permission ${error.action}`)
      return problem('warning', name, `not checked: ${errorText(error)}`, 'run doctor again')
    },
    failed(name, error) {
      const text = errorText(error)
      const [, message = text, remedy = 'check the network and the settings of the backend'] = /^(.*)\. ([A-Z].*)$/s.exec(text) ?? []
      return problem('error', name, message, remedy)
    },
    openSsh: (sshCidrs) =>
      sshCidrs.includes('0.0.0.0/0')
        ? [problem('warning', 'ssh', 'port 22 is open to all addresses (0.0.0.0/0)', "set the backend's sshCidrs to your own networks")]
        : [],
  }
}
