/** In a box that all branches share: the branch that started the detached command, until its end has been read. */
import { existsSync, readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { isSharedByBranches } from '../../model/lease/tree-name.ts'
import type { LeaseView } from '../../model/wire/index.ts'
import { replaceFile } from '../../store/replace-file.ts'
import type { BoxContext } from '../context.ts'
import { currentBranch } from '../transfer/git.ts'

const noteOf = ({ claims }: BoxContext, { id }: LeaseView): string => join(claims.privateFiles(id).folder, 'detached-branch')

/** Outside a checkout the branch is unknown, which counts as another one. */
export const noteDetachedBranch = async (context: BoxContext, lease: LeaseView): Promise<void> => {
  if (isSharedByBranches(lease.reuse ?? '')) replaceFile(noteOf(context, lease), await currentBranch(context).catch(() => ''))
}

export const forgetDetachedBranch = (context: BoxContext, lease: LeaseView): void => {
  if (isSharedByBranches(lease.reuse ?? '')) rmSync(noteOf(context, lease), { force: true })
}

export const isDetachedOnOtherBranch = async (context: BoxContext, lease: LeaseView): Promise<boolean> => {
  const note = noteOf(context, lease)
  return existsSync(note) && readFileSync(note, 'utf8') !== (await currentBranch(context))
}
