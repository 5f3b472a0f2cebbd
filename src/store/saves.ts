/** The record of what downloads and copies have saved from a box that has had a job: a file for each, among the lease's private files. */
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { hex } from '../lib/ids.ts'
import type { Save } from '../model/repo/job-files.ts'
import { replaceFile } from './replace-file.ts'

const savesIn = (leaseFolder: string): string => join(leaseFolder, 'saves')

/** The lease's folder is deleted with its box, and must not come back. */
export const addSave = (leaseFolder: string, save: Save): void => {
  if (existsSync(leaseFolder)) replaceFile(join(savesIn(leaseFolder), `${hex(8)}.json`), JSON.stringify(save))
}

/** Without the copies that have expired. */
export const readSaves = (leaseFolder: string): Save[] => {
  const folder = savesIn(leaseFolder)
  const names = existsSync(folder) ? readdirSync(folder).filter((name) => name.endsWith('.json')) : []
  const saves = names.map((name) => JSON.parse(readFileSync(join(folder, name), 'utf8')) as Save)
  return saves.filter((save) => save.folder === undefined || existsSync(save.folder))
}
