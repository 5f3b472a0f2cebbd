/** Remembers the repositories that have used a real box, so that their commands do not fall back to this computer. */
import { existsSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { messageOf } from '../client/errors.ts'
import { commonGitFolder, repositoryRoot } from '../lib/git-root.ts'
import { makeFolder } from '../lib/make-folder.ts'
import { sha256 } from '../lib/sha256.ts'
import { openClaims } from '../store/claims.ts'
import type { Holder } from './holder.ts'

const isRealBox = (provider: string): boolean => !['', 'process', 'simulated'].includes(provider)

const markerOf = (data: string, gitFolder: string): string => join(data, 'repositories', sha256(gitFolder).slice(0, 16))

/** Never throws, because the lease exists. */
export const noteProvider = ({ settings, folder, reporter }: Holder, provider: string): void => {
  try {
    const gitFolder = isRealBox(provider) ? commonGitFolder(repositoryRoot(folder)) : null
    const marker = gitFolder === null ? null : markerOf(settings.data.value, gitFolder)
    if (marker === null || existsSync(marker)) return
    makeFolder(dirname(marker), 0o700)
    writeFileSync(marker, '')
  } catch (error) {
    reporter.warn(`could not record that this repository uses ${provider}: ${messageOf(error)}`)
  }
}

/** Whether any work tree of the folder's repository has had such a box. Those of version 0.9 have only their claims. */
export const hasUsedRealBox = (data: string, folder: string): boolean => {
  const gitFolder = commonGitFolder(repositoryRoot(folder))
  if (gitFolder === null) return false
  if (existsSync(markerOf(data, gitFolder))) return true
  const { claims } = openClaims(data).list()
  return claims.some(({ provider, repoRoot }) => isRealBox(provider) && commonGitFolder(repoRoot) === gitFolder)
}

const choiceOf = (data: string): string => join(data, 'direct', 'default-chosen')

/** The backend `local` starts as the default, so its record cannot show that the user has chosen it. */
export const noteDefaultChosen = (data: string): void => writeFileSync(choiceOf(data), '')

export const isDefaultChosen = (data: string): boolean => existsSync(choiceOf(data))
