import { readSettings } from '../cloud/settings.ts'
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
  const read = readSettings('process', config)
  const defaults = readSettings('process', { mode: environment['LEASEHOLD_PROCESS_MODE'] })
  const mode = read.word('mode', modes) ?? defaults.word('mode', modes) ?? 'auto'
  const graceSeconds = read.number('graceSeconds', 0, maximumGraceSeconds) ?? 5
  read.done()
  return { mode, graceSeconds }
}
