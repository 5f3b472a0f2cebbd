/** Reads a detached command from the files of a box that runs nothing. `scripts.ts` describes those files. */
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Access, LeaseView } from '../../model/wire/index.ts'
import { BoxError } from '../errors.ts'
import { withStoppedFolder } from '../stopped-copy.ts'
import { type Detached, placesOf } from './index.ts'

export type DetachedResult = Omit<Detached, 'hasMore' | 'next' | 'wasReported'>

/** `folder`: as recorded at the command's start. */
export type StoppedResult = DetachedResult & { folder: string }

const readFolder = (folder: string, mayRun: boolean): StoppedResult | null => {
  const has = (name: string): boolean => existsSync(join(folder, name))
  const textOf = (name: string): string => (has(name) ? readFileSync(join(folder, name), 'utf8') : '')
  if (textOf('about') === '') return null
  const [, id, program = '', job] = /^(\w+) (\S+) ?(\S*)\n/.exec(textOf('about')) ?? []
  const [, status, seconds] = /^(\d+) (-?\d+)\n/.exec(textOf('status')) ?? []
  if (id === undefined || (status === undefined && textOf('status') !== ''))
    throw new BoxError('script_failed', 'the record of the detached command is damaged')
  const names = readdirSync(folder).filter((name) => /^out\.\d+$/.test(name))
  const segments = names.toSorted((a, b) => a.localeCompare(b, 'en', { numeric: true }))
  const unfinished = mayRun ? 'running' : 'lost'
  return {
    id,
    program,
    folder: textOf('folder'),
    job: job || undefined,
    state: status === undefined ? unfinished : 'ended',
    isRunning: status === undefined && mayRun,
    wasRestarted: false,
    ended: status === undefined ? null : { exitStatus: Number(status), durationMs: Math.max(0, Number(seconds)) * 1000 },
    output: Buffer.concat(segments.map((name) => readFileSync(join(folder, name)))),
    hasGap: !has('out.0'),
    hasDropped: has('dropped'),
    filesReplaced: has('replaced'),
    isServer: textOf('purpose').startsWith('{"role":"server"'),
  }
}

/** @returns null if the box has no such files. @throws BoxError if it cannot be read */
export const readStoppedDetached = async (lease: LeaseView, access: Access, signal: AbortSignal): Promise<StoppedResult | null> => {
  // An expired box is read like a stopped one, although its guard may not have stopped it yet.
  const mayRun = lease.expired !== undefined && lease.expired.box !== 'stopped'
  const [place = '', , stored] = placesOf({ access, lease })
  const read = (path: string): Promise<StoppedResult | null> =>
    withStoppedFolder({ access, signal }, path, (folder) => readFolder(folder, mayRun))
  return (await read(place)) ?? (stored ? read(stored) : null)
}
