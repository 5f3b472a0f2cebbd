import { readAs } from '../../model/settings/shapes.ts'
import { ConfigError, engineConfigKeys } from '../contract.ts'
import type { BoxMode } from './words.ts'

export interface ProcessConfig {
  /** `auto`: namespaces where they can be made, else sessions. `namespace` refuses instead of falling back. */
  mode: 'auto' | BoxMode
  /** The time between TERM and KILL in a removal. */
  graceSeconds: number
}

const modes: readonly ProcessConfig['mode'][] = ['auto', 'namespace', 'session']
/** Two thirds of the deadline of a call. */
const maximumGraceSeconds = 20

/** Throws `ConfigError`, naming the key. Missing and null give the default. */
export const parseProcessConfig = (config: unknown, environment = process.env): ProcessConfig => {
  if (config !== undefined && config !== null && (typeof config !== 'object' || Array.isArray(config))) {
    throw new ConfigError('the configuration of a process backend must be a mapping')
  }
  const { mode: givenMode, graceSeconds: givenGrace, ...unknown } = (config ?? {}) as Record<string, unknown>
  const surplus = Object.keys(unknown).find((key) => !engineConfigKeys.includes(key))
  if (surplus !== undefined)
    throw new ConfigError(`unknown key '${surplus}'; valid keys for a process backend: mode, graceSeconds, ${engineConfigKeys.join(', ')}`)
  const mode = modes.find((known) => known === readAs('word', givenMode ?? environment['LEASEHOLD_PROCESS_MODE'] ?? 'auto'))
  if (mode === undefined) throw new ConfigError(`mode must be one of ${modes.join(', ')}`)
  const graceSeconds = readAs('number', givenGrace ?? 5)
  if (typeof graceSeconds !== 'number' || !(graceSeconds >= 0 && graceSeconds <= maximumGraceSeconds)) {
    throw new ConfigError(`graceSeconds must be a number from 0 to ${maximumGraceSeconds}`)
  }
  return { mode, graceSeconds }
}
