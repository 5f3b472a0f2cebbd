/** Records what an install has changed, so that later syncs leave it and `--sync-back` does not take it for an edit. */
import { isSameFile } from '../../model/repo/compare.ts'
import { boxTimeMs, type Period } from '../../model/repo/job-files.ts'
import type { Sent, Signature } from '../../model/repo/sync.ts'
import { runScript, type Shell } from '../script.ts'
import { isInGitFolder } from '../transfer/confine.ts'
import type { WorkTree } from '../transfer/work-tree.ts'
import { addInstall } from './baseline.ts'
import { listTree, readChangeTimes, readFiles } from './read-box.ts'
import { type SyncRecord, writeRecord } from './record.ts'
import type { BoxFacts, SyncSession } from './session.ts'
import type { Synced } from './sync.ts'
import { inTurn, type Pairing } from './turn.ts'
import { readList, recordChanges } from './update.ts'

/** `install.sh` writes it just before the command. */
const startMarker = '.leasehold-install/.gitignore'

/** The unsent, unignored files that are as this install or an earlier one left them. */
const findInstalledFiles = async (session: SyncSession, tree: WorkTree, record: SyncRecord): Promise<[string, Signature][]> => {
  const { files } = await listTree(session, tree, record.sent)
  const unsent = [...files].filter(([path]) => !record.sent.has(path))
  if (unsent.length === 0) return []
  const times = await readChangeTimes(session, [startMarker, ...unsent.map(([path]) => path)])
  const startedAt = times.get(startMarker)
  const earlier = new Map(record.installedFiles)
  const isNew = (path: string): boolean => startedAt !== undefined && (times.get(path) ?? '') >= startedAt
  return unsent.filter(([path, signature]) => isNew(path) || earlier.get(path) === signature)
}

/** `install.sh` writes it after the command has succeeded. */
const endMarker = '.leasehold-install/pending'

/** When the install ran, so that `stop .` does not take its ignored files for a job's. Empty if a job may have written files meanwhile. */
const readPeriod = async (session: SyncSession, { job: before }: BoxFacts): Promise<Period[]> => {
  const { job: after } = await session.facts
  const wasJobRunning = before?.state === 'running' && before.purpose?.role !== 'server'
  if (before === undefined || wasJobRunning || after?.id !== before.id) return []
  const times = await readChangeTimes(session, [startMarker, endMarker])
  const fromMs = boxTimeMs(times.get(startMarker))
  const toMs = boxTimeMs(times.get(endMarker))
  return fromMs <= toMs ? [[fromMs, toMs]] : []
}

/** Advances the record and the baseline of the sync before the install. */
export const recordInstall = async (shell: Shell, pairing: Pairing, synced: Synced): Promise<void> => {
  const { tree, record: base, returning } = synced
  await inTurn(shell, pairing, undefined, async (session, record) => {
    const listed = await readList(session, record)
    const onBox = new Map<string, Signature | null>()
    await session.list([], listed ?? record.sent, onBox)
    // Files that another sync has replaced meanwhile are left out.
    const isAsSent = (path: string): boolean =>
      [listed ?? record.sent, record.sent].every((sent) => sent.get(path)?.hash === base.sent.get(path)?.hash)
    const spared = new Set(base.spared)
    const changed = [...onBox].filter(([path]) => !isInGitFolder(path) && !spared.has(path) && isAsSent(path))
    const { hashes, problem } = await readFiles(
      session,
      changed.filter((entry): entry is [string, Signature] => entry[1] !== null),
    )
    // Such a file still counts as the install's while it keeps its signature, and is archived before a sync replaces it.
    if (problem !== null) pairing.info(`could not read all files that the install changed: ${problem}`)
    const rows = new Map<string, Sent>()
    for (const [path, signature] of changed) {
      const sent = base.sent.get(path) as Sent
      const hash = hashes.get(path) ?? ''
      rows.set(path, { ...sent, signature, installed: isSameFile(hash, sent.hash) ? undefined : hash })
    }
    if (returning) await addInstall(session, tree, returning.baseline)
    record.installedFiles = await findInstalledFiles(session, tree, record)
    record.installs = [...(record.installs ?? []), ...(await readPeriod(session, await synced.session.facts))]
    await recordChanges(session, record, listed, rows)
    rows.forEach((row, path) => base.sent.set(path, row))
    writeRecord(pairing.record, record)
  })
  await runScript(shell, '[ ! -s .leasehold-install/pending ] || mv -f .leasehold-install/pending .leasehold-install/done')
}
