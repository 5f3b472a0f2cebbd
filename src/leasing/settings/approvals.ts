/** The user's approvals of files that someone else may have written. */
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { sha256 } from '../../lib/sha256.ts'
import type { Install } from '../../model/repo/defaults.ts'
import { stateFolder } from '../../model/settings/definitions.ts'
import { replaceFile } from '../../store/replace-file.ts'
import { printable } from '../../lib/printable.ts'
import { invalidInput } from '../../box/errors.ts'
import { messageOf } from '../../client/errors.ts'
import type { Surroundings } from '../caller.ts'

export interface Approval {
  file: string
  /** The values that it covers. A change to one needs a new approval. */
  entries: unknown[]
}

/** Never in a configured data folder, which a repository could select or fill. */
const recordOf = (io: Surroundings, { file, entries }: Approval): string =>
  join(stateFolder(io), 'approvals', sha256(JSON.stringify([file, entries])))

export const isApproved = (io: Surroundings, approval: Approval): boolean => existsSync(recordOf(io, approval))

/** @returns why the approval could not be stored, or null */
export const recordApproval = (io: Surroundings, approval: Approval): string | null => {
  try {
    if (!isApproved(io, approval)) replaceFile(recordOf(io, approval), `${approval.file}\n`)
    return null
  } catch (error) {
    return messageOf(error)
  }
}

export interface Prompter {
  io: Surroundings
  warnOnce: (text: string) => void
}

export interface Question {
  /** What the file does, as a sentence about it. */
  request: string
  /** The flag that approves the file for one call, and the one that ignores it. */
  trustFlag: string
  ignoreFlag: string
}

/** A flag in a CI job also trusts every later commit's file. */
export const trustAdvice = (trustFlag: string): string => `pass ${trustFlag} if you trust the file, but never for untrusted pull requests`

/** Returns once the user has approved. @throws a usage error otherwise */
export const askApproval = async (
  { io, warnOnce }: Prompter,
  approval: Approval,
  { request, trustFlag, ignoreFlag }: Question,
): Promise<void> => {
  if (!io.ask)
    throw invalidInput(
      `${request}. That needs approval: run this once in a terminal, or ${trustAdvice(trustFlag)}; ${ignoreFlag} ignores it`,
    )
  const answer = await io.ask(`${printable(request)}.\nAllow that until these entries change? [y/N] `)
  if (!/^y(es)?$/i.test(answer.trim())) throw invalidInput(`not approved, so nothing was run; ${ignoreFlag} ignores the file`)
  const problem = recordApproval(io, approval)
  if (problem !== null) warnOnce(`the approval could not be stored, so it covers only this call: ${problem}`)
}

/** The approval of the install command alone, in a process box. `leasehold/box` cannot ask, so it relies on this one. */
export const installApproval = (file: string, { run }: Install): Approval => ({ file, entries: ['install', run] })
