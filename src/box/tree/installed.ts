/** Records what an install has changed, so that later syncs leave it and `--sync-back` does not take it for an edit. */
import { isSameFile } from '../../model/repo/compare.ts'
import type { Sent, Signature } from '../../model/repo/sync.ts'
import { runScript, type Shell } from '../script.ts'
import { isInGitFolder } from '../transfer/confine.ts'
import { addInstall } from './baseline.ts'
import { readFiles } from './read-box.ts'
import { writeRecord } from './record.ts'
import type { Synced } from './sync.ts'
import { inTurn, type Pairing } from './turn.ts'
import { readList, recordChanges } from './update.ts'

/** Advances the record and the baseline of the sync before the install. */
export const recordInstall = async (shell: Shell, pairing: Pairing, { record: base, returning }: Synced): Promise<void> => {
  await inTurn(shell, pairing, undefined, async (session, record) => {
    const listed = await readList(session, record)
    const onBox = new Map<string, Signature | null>()
    await session.list([], listed ?? record.sent, onBox)
    // Files that another sync has replaced meanwhile are left out.
    const isAsSent = (path: string): boolean =>
      [listed ?? record.sent, record.sent].every((sent) => sent.get(path)?.hash === base.sent.get(path)?.hash)
    const changed = [...onBox].filter(([path]) => !isInGitFolder(path) && isAsSent(path))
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
    if (returning) await addInstall(session, returning.tree, returning.baseline)
    await recordChanges(session, record, listed, rows)
    rows.forEach((row, path) => base.sent.set(path, row))
    if (rows.size > 0) writeRecord(pairing.record, record)
  })
  await runScript(shell, '[ ! -s .leasehold-install/pending ] || mv -f .leasehold-install/pending .leasehold-install/done')
}
