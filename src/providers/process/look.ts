/** The two reads: everything that carries a ref, and one box by its identity. */
import { lstatSync } from 'node:fs'
import { processStat } from '../../lib/host.ts'
import type { ScopeId } from '../../model/ids.ts'
import type { Contradiction, FindOutcome, ReadOutcome, ResourceIdentity } from '../contract.ts'
import { type Box, listBoxes, readBox } from './folder.ts'
import { parseNativeId, seenFromElsewhere } from './identity.ts'
import { type Inspection, contradictionsOf, foundOf, inspectAll, mistaken } from './inspect.ts'
import { locate } from './locate.ts'
import { errorCode, localLocation } from './words.ts'

interface Look {
  inspections: Inspection[]
  contradictions: Contradiction[]
  incomplete: string | null
}

/** All boxes of a ref, with one pass over `/proc`. `known` replaces the stored box of its name. */
const lookAt = async (dataFolder: string, ref: string, known: Box | null, signal: AbortSignal): Promise<Look> => {
  const boxes: Box[] = known === null ? [] : [known]
  const damaged: Contradiction[] = []
  for (const nativeId of await listBoxes(dataFolder, ref)) {
    if (nativeId === known?.nativeId) continue
    const stored = await readBox(dataFolder, nativeId)
    if (stored.kind === 'box') boxes.push(stored.box)
    if (stored.kind === 'damaged') damaged.push({ nativeId, location: localLocation, why: stored.why })
  }
  const { inspections, table } = await inspectAll(boxes, signal)
  const starting = inspections.find((one) => one.state === 'starting')
  return {
    inspections,
    contradictions: [
      ...damaged,
      ...inspections.filter((one) => one.init === 'foreign').map(mistaken),
      ...contradictionsOf(ref, inspections, table),
    ],
    incomplete:
      table.incomplete ??
      boxes.map(({ record }) => seenFromElsewhere(record)).find((why) => why !== null) ??
      (starting ? `${starting.box.nativeId} is still starting` : null),
  }
}

/** Throws when a folder can't be read, and `signal.reason` when aborted. */
export const findBoxes = async (dataFolder: string, scope: ScopeId, ref: string, signal: AbortSignal): Promise<FindOutcome> => {
  const look = await lookAt(dataFolder, ref, null, signal)
  if (look.incomplete !== null) return { kind: 'incomplete', why: look.incomplete }
  const found = look.inspections.filter((one) => one.init !== 'foreign').map((one) => foundOf(one, scope))
  return { kind: 'complete', found, contradictions: look.contradictions }
}

/** Null if the folder is gone. An unreadable folder does not count as gone (I5). */
const whatStands = (folder: string): string | null => {
  try {
    lstatSync(folder)
    return 'still exists'
  } catch (error) {
    const code = errorCode(error)
    return code === 'ENOENT' || code === 'ENOTDIR' ? null : `cannot be checked (${code}) and may still exist`
  }
}

/**
 * A replica or a restored database may have another data folder than the box's creator. Files outside this data folder are reported, never
 * touched.
 */
const absent = ({ nativeId, facts }: ResourceIdentity, proof: string, contradictions: Contradiction[]): ReadOutcome => {
  const folder = facts['folder']
  const stands = folder === undefined ? null : whatStands(folder)
  if (stands === null) return { kind: 'absent', proof, contradictions }
  const left = `its directory ${folder} ${stands}, outside this coordinator's data directory`
  const why = `${nativeId} has stopped, and ${left}: delete it manually, and use the same data directory for all replicas`
  return {
    kind: 'absent',
    proof: `the box was not found here; ${left}`,
    contradictions: [...contradictions, { nativeId: `folder:${nativeId}`, location: localLocation, why }],
  }
}

/** Throws as `findBoxes`. */
export const readBoxOf = async (
  dataFolder: string,
  scope: ScopeId,
  resource: ResourceIdentity,
  signal: AbortSignal,
): Promise<ReadOutcome> => {
  const located = await locate(dataFolder, { scope }, resource)
  if (located.kind === 'replaced' || located.kind === 'unknown') return located
  const ref = parseNativeId(resource.nativeId)?.ref ?? ''
  const look = await lookAt(dataFolder, ref, located.kind === 'box' ? located.box : null, signal)
  if (look.incomplete !== null) return { kind: 'unknown', error: look.incomplete }
  const { inspections, contradictions } = look
  if (located.kind === 'absent') return absent(resource, located.proof, contradictions)
  const inspection = inspections.find((one) => one.box.nativeId === resource.nativeId)
  if (inspection === undefined) return { kind: 'unknown', error: `${resource.nativeId} was not found` }
  if (inspection.init === 'foreign') return { kind: 'replaced', why: mistaken(inspection).why }
  if (!located.folder && inspection.state !== 'running' && inspection.alive.length === 0) {
    return absent(resource, 'its directory no longer exists, and its only remaining processes are zombies', contradictions)
  }
  const found = foundOf(inspection, scope)
  // Returns the requested identity, because a box whose start was never seen is known by its token.
  return { kind: 'present', found: { ...found, resource: { ...found.resource, immutableId: resource.immutableId } }, contradictions }
}

/** Only the box's folder links an untagged process to it. Once that is deleted, a process that was reported must be read by its pid. */
export const withReported = (read: ReadOutcome, reported: string | undefined): ReadOutcome => {
  if (read.kind !== 'absent' || reported === undefined || !/^pid:\d+$/.test(reported)) return read
  const pid = Number(reported.slice('pid:'.length))
  if (processStat(pid)?.alive !== true) return read
  const stray = { nativeId: reported, location: localLocation, why: `process ${pid} is still running` }
  return { ...read, contradictions: [...read.contradictions, stray] }
}
