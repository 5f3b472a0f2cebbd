/** The coordinator and credential that `leasehold login` stored. */
import { mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { parseMapping } from '../../lib/mapping.ts'
import { CliError, exitCodes } from './errors.ts'

export interface Login {
  url: string
  token: string
}

export const loginFile = (data: string): string => join(data, 'login.json')

/** @throws CliError if the file is damaged, so that a command does not fall back to this machine unnoticed */
export const readLogin = (data: string): Login | null => {
  let text = ''
  try {
    text = readFileSync(loginFile(data), 'utf8')
  } catch (error) {
    if (['ENOENT', 'ENOTDIR'].includes((error as NodeJS.ErrnoException).code ?? '')) return null
    // A data folder that cannot be entered is reported by whatever needs it next.
    if ((error as NodeJS.ErrnoException).code === 'EACCES') return null
  }
  const { url, token } = parseMapping(text) ?? {}
  if (typeof url === 'string' && URL.canParse(url) && typeof token === 'string') return { url, token }
  throw new CliError(`${loginFile(data)} is damaged`, exitCodes.failure, 'Delete it, and run "leasehold login URL"')
}

export const writeLogin = (data: string, login: Login): void => {
  const fresh = `${loginFile(data)}.${process.pid}`
  mkdirSync(data, { recursive: true, mode: 0o700 })
  rmSync(fresh, { force: true })
  writeFileSync(fresh, `${JSON.stringify(login)}\n`, { mode: 0o600, flag: 'wx' })
  renameSync(fresh, loginFile(data))
}
