/** The results of a cloud's `doctor`. */
import { errorText } from '../../lib/redact.ts'
import type { DoctorCheck } from '../../model/wire/index.ts'

export interface Checks {
  ok: (name: string, message: string) => DoctorCheck
  problem: (level: 'warning' | 'error', name: string, message: string, remedy: string) => DoctorCheck
  /** The last sentence of the error's message becomes the remedy. */
  failed: (name: string, error: unknown) => DoctorCheck
  /** A warning if the backend's own rule lets everyone in. */
  openSsh: (sshCidrs: readonly string[]) => DoctorCheck[]
}

export const checksOf = (provider: string): Checks => {
  const problem: Checks['problem'] = (level, name, message, remedy) => ({ name: `${provider}: ${name}`, level, message, remedy })
  return {
    problem,
    ok: (name, message) => ({ name: `${provider}: ${name}`, level: 'ok', message, remedy: null }),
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
