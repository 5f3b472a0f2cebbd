/** The coordinator and credential that `leasehold login` stored. */
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { parseMapping } from '../../lib/mapping.ts'
import { ClientError, messageOf } from '../../client/errors.ts'

export interface Login {
  url: string
  token: string
}

export const loginFile = (data: string): string => join(data, 'login.json')

/** @throws ClientError if the file is unreadable or damaged, so that a command does not fall back to this machine unnoticed */
export const readLogin = (data: string): Login | null => {
  let text = ''
  try {
    text = readFileSync(loginFile(data), 'utf8')
  } catch (error) {
    // A data folder that cannot be entered is reported by whatever needs it next.
    if (!existsSync(loginFile(data))) return null
    throw new ClientError(`cannot read ${loginFile(data)}: ${messageOf(error)}`, null, false)
  }
  const { url, token } = parseMapping(text) ?? {}
  if (typeof url === 'string' && URL.canParse(url) && typeof token === 'string') return { url, token }
  throw new ClientError(`${loginFile(data)} is damaged`, 'Delete it, and run "leasehold login URL"', false)
}
