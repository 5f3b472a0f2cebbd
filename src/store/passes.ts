/** The record of the last unattended cleanup. A shell writes it too, so its time is the file's, and its last line is the error, if any. */
import { existsSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import type { Pass } from '../model/direct/watcher.ts'

export const timerFolder = (data: string): string => join(data, 'timer')

export const timerPassFile = (data: string): string => join(data, 'direct', 'last-pass')

/** Null if none has run. */
export const readPass = (file: string): Pass | null => {
  const stat = statSync(file, { throwIfNoEntry: false })
  if (stat === undefined) return null
  const error = readFileSync(file, 'utf8')
    .trim()
    .split('\n')
    .at(-1)
    ?.replace(/^leasehold: /, '')
  return { at: Math.floor(stat.mtimeMs), error: error || null }
}

export const recordPass = (file: string, error: string | null): void => {
  if (existsSync(dirname(file))) writeFileSync(file, error?.replaceAll('\n', ' ') ?? '')
}
