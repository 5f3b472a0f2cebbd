import { join, resolve } from 'node:path'
import { ConfigError } from '../contract.ts'
import { anyText, type Format, readSettings } from '../cloud/settings.ts'
import { defaultLocations } from './words.ts'

export interface SimulatedConfig {
  /** The account's file, absolute. */
  path: string
  locations: string[]
  /** What a create makes: a machine alone, or with a disk, a nic and an address. */
  group: 'machine' | 'full'
  /**
   * What becomes of disk, nic and address at the machine's end. `auto-delete` deletes them because the create asks for it, as on EC2.
   * `delete` deletes them by an option that Leasehold did not ask for, which makes the group report-only.
   */
  cascade: 'keep' | 'delete' | 'auto-delete'
  /** Resources in a page of a listing. */
  pageSize: number
  /** Until a listing shows a new resource. */
  visibilitySeconds: number
  createDeadlineSeconds: number
  /** Until a new machine runs. */
  startSeconds: number
  /** From an accepted deletion to its end; 0: at once. */
  deleteSeconds: number
  /** How long what has ended is still listed. */
  terminatedSeconds: number
  /** What a machine does at its deadline. */
  atDeadline: 'terminate' | 'stop'
}

const longestSeconds = 86_400

const locationFormat: Format = [/^[a-z0-9][a-z0-9-]{0,39}$/, 'a name of at most 40 lower-case letters, digits and -']

/** The account's file where a backend names none. */
export const defaultPath = (dataFolder: string): string => resolve(join(dataFolder, 'simulated.db'))

/** The stored form. A file in the data folder gets a relative path, so it follows a moved or copied folder. @throws ConfigError */
export const storedSimulatedConfig = (config: unknown, dataFolder: string): SimulatedConfig => {
  const parsed = parseSimulatedConfig(config, dataFolder)
  const { path } = (config ?? {}) as { path?: string | null }
  return { ...parsed, path: path ?? 'simulated.db' }
}

/** Throws `ConfigError`, naming the key. Missing and null give the default; a relative path is one in the data folder. */
export const parseSimulatedConfig = (config: unknown, dataFolder: string): SimulatedConfig => {
  const read = readSettings('simulated', config)
  const parsed: SimulatedConfig = {
    path: resolve(dataFolder, read.text('path', anyText) ?? defaultPath(dataFolder)),
    locations: read.list('locations', locationFormat) ?? [...defaultLocations],
    group: read.word('group', ['full', 'machine']) ?? 'full',
    cascade: read.word('cascade', ['keep', 'delete', 'auto-delete']) ?? 'keep',
    pageSize: read.integer('pageSize', 1, 10_000) ?? 100,
    visibilitySeconds: read.number('visibilitySeconds', 0, longestSeconds) ?? 0,
    createDeadlineSeconds: read.number('createDeadlineSeconds', 1, longestSeconds) ?? 60,
    startSeconds: read.number('startSeconds', 0, longestSeconds) ?? 0,
    deleteSeconds: read.number('deleteSeconds', 0, longestSeconds) ?? 0,
    terminatedSeconds: read.number('terminatedSeconds', 0, longestSeconds) ?? 0,
    atDeadline: read.word('atDeadline', ['terminate', 'stop']) ?? 'terminate',
  }
  read.done()
  if (parsed.locations.length === 0) throw new ConfigError('locations must not be empty')
  return parsed
}
