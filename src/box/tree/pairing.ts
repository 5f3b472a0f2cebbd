/** Where this machine keeps what it knows about the tree of a lease's box. */
import { mkdirSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { repositoryRoot } from '../../lib/git-root.ts'
import { hex } from '../../lib/ids.ts'
import { sha256 } from '../../lib/sha256.ts'
import type { LeaseView } from '../../model/wire/index.ts'
import { checkoutsIn, recordIn } from '../../store/run-copies.ts'
import type { Connection } from '../connection.ts'
import type { BoxContext } from '../context.ts'
import { placesOf } from '../detached/index.ts'
import type { Protection } from './protect.ts'
import { readRecord, readRunCopies } from './record.ts'
import type { Pairing } from './sync.ts'

/** A folder of the checkout's own, below the lease's private one. */
export const checkoutFolder = ({ claims }: BoxContext, { id }: Pick<LeaseView, 'id'>, root: string): string =>
  join(checkoutsIn(claims.privateFiles(id).folder), sha256(root).slice(0, 16))

const recordFiles = (context: BoxContext, lease: Pick<LeaseView, 'id'>, root: string): { record: string; earlierRecord: string } => ({
  record: recordIn(checkoutFolder(context, lease, root)),
  earlierRecord: context.claims.privateFiles(lease.id).synced,
})

export const pairingOf = (context: BoxContext, connection: Connection, isUnused = false): Pairing => {
  const { lease } = connection
  return {
    ...recordFiles(context, lease, repositoryRoot(context.folder)),
    places: placesOf(connection),
    slug: lease.slug,
    createdMs: Date.parse(lease.createdAt),
    isUnused,
    info: (text) => context.reporter.info(text),
  }
}

/** Whether a `--sync-back` of the caller's checkout has ended without its edits. */
export const hasAbandonedEdits = async (context: BoxContext, lease: Pick<LeaseView, 'id'>): Promise<boolean> =>
  (await readRunCopies(recordFiles(context, lease, repositoryRoot(context.folder)).record)).ended.length > 0

export const newDownloadFolder = (parent: string, { slug }: LeaseView): string => join(parent, `leasehold-${slug}-${hex(3)}`)

export const protectionOf = (context: BoxContext, lease: LeaseView): Protection => ({
  environment: context.environment,
  backups: join(dirname(context.claims.folder), 'replaced'),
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
