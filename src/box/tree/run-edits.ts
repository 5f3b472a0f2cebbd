/** Records which sent files an attached run has changed beside a detached command, so that a sync does not take them for that command's. */
import { existsSync, readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import type { Signature } from '../../model/repo/sync.ts'
import { replaceFile } from '../../store/replace-file.ts'
import type { SyncRecord } from './record.ts'
import type { Pairing, Turn } from './turn.ts'

/** It applies only while both signatures are current, so a later write or sync of the file ends it. */
type RunEdit = [path: string, sent: Signature | null, inBox: Signature | null]

const fileOf = ({ record }: Pairing): string => join(dirname(record), 'run-edits.json')

/** The sent files that differ in the box. */
export const listChanged = async ({ session, record }: Pick<Turn, 'session' | 'record'>): Promise<Map<string, Signature | null>> => {
  const changed = new Map<string, Signature | null>()
  await session.list([], record.sent, changed)
  return changed
}

/** @returns those of the `changed` paths that are still as an attached run left them. A file that the last sync left stays the job's */
export const readRunEdits = (
  pairing: Pairing,
  { sent, spared }: SyncRecord,
  changed: ReadonlyMap<string, Signature | null>,
): Set<string> => {
  const file = fileOf(pairing)
  const edits = existsSync(file) ? (JSON.parse(readFileSync(file, 'utf8')) as RunEdit[]) : []
  const current = edits.filter(([path, before, inBox]) => sent.get(path)?.signature === before && changed.get(path) === inBox)
  const paths = new Set(current.map(([path]) => path))
  for (const path of spared) paths.delete(path)
  return paths
}

/** Call it after the command, with an open session. @param left the files that were the job's before the command */
export const recordRunEdits = async (pairing: Pairing, turn: Pick<Turn, 'session' | 'record'>, left: readonly string[]): Promise<void> => {
  const { record } = turn
  const changed = await listChanged(turn)
  const ofOtherRuns = readRunEdits(pairing, record, changed)
  for (const path of left) if (!ofOtherRuns.has(path)) changed.delete(path)
  const edits = Array.from(changed, ([path, inBox]): RunEdit => [path, record.sent.get(path)?.signature ?? null, inBox])
  replaceFile(fileOf(pairing), JSON.stringify(edits))
}
