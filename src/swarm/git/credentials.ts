/**
 * The credentials file. A line is `https://user:password@host/path`, percent-encoded as in git's `store` helper, or `ssh://user@host/path KEY_FILE`.
 * It applies to the repositories below that host and path.
 */
import { asSshUrl } from '../model/source.ts'
import type { GitCredential, HttpsCredential } from './run.ts'

export interface CredentialLine {
  origin: string
  path: string
  credential: GitCredential
}

export type CredentialsResult = { ok: true; lines: CredentialLine[] } | { ok: false; line: number; message: string }

const decoded = (url: URL): HttpsCredential | null => {
  try {
    return { username: decodeURIComponent(url.username), password: decodeURIComponent(url.password) }
  } catch {
    return null
  }
}

const placeOf = (url: URL): Pick<CredentialLine, 'origin' | 'path'> => ({
  origin: url.protocol === 'ssh:' ? `ssh://${url.username}@${url.hostname.toLowerCase()}:${url.port || 22}` : url.origin,
  path: url.pathname.replace(/\/$/, ''),
})

/** Errors never repeat the content of a line. */
export const parseCredentials = (text: string): CredentialsResult => {
  const lines: CredentialLine[] = []
  for (const [index, raw] of text.split(/\r?\n/).entries()) {
    const line = raw.trim()
    if (line === '' || line.startsWith('#')) continue
    if (line.startsWith('ssh://')) {
      const [, remote = '', keyFile = ''] = /^(ssh:\/\/[\w.-]+@\S+)\s+(\/.+)$/.exec(line) ?? []
      if (!URL.canParse(remote))
        return { ok: false, line: index + 1, message: 'expected ssh://user@host, optionally with a path, then the absolute path of a key' }
      lines.push({ ...placeOf(new URL(remote)), credential: { keyFile } })
      continue
    }
    const url = URL.canParse(line) ? new URL(line) : null
    if (url?.protocol !== 'https:' || url.password === '') {
      return { ok: false, line: index + 1, message: 'expected https://user:password@host, optionally with a path' }
    }
    const credential = decoded(url)
    if (credential === null) return { ok: false, line: index + 1, message: 'invalid percent-encoding: write "%" as "%25"' }
    if (/[\r\n\0]/.test(credential.username + credential.password))
      return { ok: false, line: index + 1, message: 'the credential contains a line break' }
    lines.push({ ...placeOf(url), credential })
  }
  return { ok: true, lines }
}

/** Returns the matching credential with the longest path, if any. */
export const credentialFor = (repoURL: string, lines: readonly CredentialLine[]): GitCredential | null => {
  const url = asSshUrl(repoURL) ?? repoURL
  if (!URL.canParse(url)) return null
  const { origin, path: pathname } = placeOf(new URL(url))
  const fits = lines.filter(
    (one) => one.origin === origin && (one.path === '' || pathname === one.path || pathname.startsWith(`${one.path}/`)),
  )
  return fits.toSorted((a, b) => b.path.length - a.path.length)[0]?.credential ?? null
}
