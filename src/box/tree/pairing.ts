/** Where this machine keeps what it knows about the tree of a lease's box. */
import { existsSync, mkdirSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { repositoryRoot } from '../../lib/git-root.ts'
import { hex } from '../../lib/ids.ts'
import { sha256 } from '../../lib/sha256.ts'
import { isSharedByBranches } from '../../model/lease/tree-name.ts'
import type { UnsavedEdits } from '../../model/repo/unsaved.ts'
import type { LeaseView } from '../../model/wire/index.ts'
import { backupsIn } from '../../store/rescued.ts'
import { isRunLocked } from '../../store/run-locks.ts'
import { checkoutsIn, recordIn, unsavedRecord } from '../../store/unsaved.ts'
import type { Connection } from '../connection.ts'
import type { BoxContext } from '../context.ts'
import { placesOf } from '../detached/index.ts'
import { downloadsOf } from '../detached/record.ts'
import { unsavedOf } from '../unsaved.ts'
import type { Protection } from './protect.ts'
import { readRecord } from './record.ts'
import { commandsIn } from './running.ts'
import type { Pairing } from './turn.ts'
import { abandonedEdits } from './unsaved-edits.ts'

const checkoutName = (root: string): string => sha256(root).slice(0, 16)

/** Identifies the caller's checkout in the record of unsaved results. */
export const callersCheckout = (context: BoxContext): string => checkoutName(repositoryRoot(context.folder))

/** A folder of the checkout's own, below the lease's private one. */
export const checkoutFolder = ({ claims }: BoxContext, { id }: Pick<LeaseView, 'id'>, root: string): string =>
  join(checkoutsIn(claims.privateFiles(id).folder), checkoutName(root))

const recordFiles = (context: BoxContext, lease: Pick<LeaseView, 'id'>, root: string): { record: string; earlierRecord: string } => ({
  record: recordIn(checkoutFolder(context, lease, root)),
  earlierRecord: context.claims.privateFiles(lease.id).synced,
})

/** Whether the caller's checkout has synced to the box. */
export const hasSynced = (context: BoxContext, lease: Pick<LeaseView, 'id'>): boolean =>
  existsSync(recordFiles(context, lease, repositoryRoot(context.folder)).record)

export const pairingOf = (context: BoxContext, connection: Connection, isUnused = false): Pairing => {
  const { lease } = connection
  const root = repositoryRoot(context.folder)
  return {
    ...recordFiles(context, lease, root),
    unsaved: unsavedOf(context, lease),
    checkout: checkoutName(root),
    isClientAlive: (client) => isRunLocked(commandsIn(context, lease.id), lease.id, client),
    downloadsOf: (jobID) => downloadsOf(context, lease, jobID),
    places: placesOf(connection),
    slug: lease.slug,
    createdMs: Date.parse(lease.createdAt),
    isUnused,
    isSharedByBranches: isSharedByBranches(lease.reuse ?? ''),
    keeping: protectionOf(context, lease),
    warn: (text) => context.reporter.warn(text, 'transfer'),
    info: (text) => context.reporter.info(text),
  }
}

/** What the `--sync-back` runs of the caller's checkout have left unsaved. */
export const unreturnedEdits = async (context: BoxContext, lease: Pick<LeaseView, 'id'>): Promise<UnsavedEdits[]> => {
  const unsaved = unsavedRecord(context.claims.privateFiles(lease.id).folder)
  const entries = await abandonedEdits({ unsaved, checkout: callersCheckout(context) })
  return entries.map(({ result }) => result)
}

export const newDownloadFolder = (parent: string, { slug }: LeaseView): string => join(parent, `leasehold-${slug}-${hex(3)}`)

export const protectionOf = (context: BoxContext, lease: LeaseView): Protection => ({
  environment: context.environment,
  backups: backupsIn(dirname(context.claims.folder)),
  newFolder() {
    const folder = newDownloadFolder(context.folder, lease)
    mkdirSync(folder)
    writeFileSync(join(folder, '.gitignore'), '*\n')
    return folder
  },
  sentFrom(root) {
    const { record, earlierRecord } = recordFiles(context, lease, root)
    return readRecord(record, earlierRecord).sent
  },
})
