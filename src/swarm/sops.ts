/** Decrypts SOPS files with an age key, by running the `sops` program. Plain text stays in memory. */
import { execFile } from 'node:child_process'
import { sopsFormat, type SopsFormat } from './model/compose/sops.ts'
import { mostFileBytes } from './file-tree.ts'
import { findMapping } from '../lib/yaml/parse.ts'

export type Decrypted = { ok: true; bytes: Uint8Array } | { ok: false; message: string; fix: string }
export type Decrypt = (path: string, text: string) => Promise<Decrypted>

const failure = (message: string, fix: string): Decrypted => ({ ok: false, message, fix })

const ageMetadata = /^(?:age(?:__|$)|mac|lastmodified|version|(?:un)?encrypted_)/

/** Drops all keys but age keys from the metadata. Otherwise a repository could make `sops` contact a key service of its choice. */
const withAgeOnly = (format: SopsFormat, text: string): string | null => {
  if (format === 'dotenv') return text.replaceAll(/^sops_([^=\n]*)=.*\n?/gm, (line, key: string) => (ageMetadata.test(key) ? line : ''))
  const metadata = findMapping(text, 'sops')
  if (metadata === null) return null
  const kept = Object.entries(metadata.value).filter(([key]) => ageMetadata.test(key))
  return `${text.slice(0, metadata.start)}${JSON.stringify(Object.fromEntries(kept))}\n${text.slice(metadata.end)}`
}

/** Goes by exit status: the messages of `sops` can contain a checksum of the plain text. */
const explain = (code: unknown, keyFile: string): Decrypted => {
  if (code === 'ENOENT') return failure('the sops program was not found', 'Install SOPS 3.10 or newer on the controller')
  if (code === 128)
    return failure(`SOPS cannot decrypt it with the age key in ${keyFile}`, 'Add that key as a recipient and run "sops updatekeys"')
  if (code === 24 || code === 25 || code === 51) return failure('its SOPS integrity check failed', 'Edit the file only with "sops edit"')
  return failure(`sops failed with status ${String(code)}`, 'Run "sops decrypt" on the file to see why')
}

export const sopsDecrypter =
  (keyFile: string | undefined, searchPath: string | undefined): Decrypt =>
  async (path, text) => {
    if (keyFile === undefined) return failure('the file is encrypted with SOPS, and no key is configured', 'Set sopsAgeKeyFile')
    const format = sopsFormat(path, text)
    const input = format === 'ini' ? null : withAgeOnly(format, text)
    if (input === null) return failure('this SOPS format is not supported', 'Encrypt it with "--input-type binary --output-type binary"')
    const env = { PATH: searchPath, HOME: '/nonexistent', SOPS_AGE_KEY_FILE: keyFile }
    const options = { env, cwd: '/', encoding: 'buffer', timeout: 30_000, maxBuffer: mostFileBytes } as const
    return await new Promise((resolve) => {
      const child = execFile('sops', ['decrypt', '--input-type', format, '--output-type', format], options, (error, stdout) =>
        resolve(error === null ? { ok: true, bytes: stdout } : explain(error.code ?? error.signal, keyFile)),
      )
      // A program that exits early is reported by the callback.
      child.stdin?.on('error', () => {}).end(input)
    })
  }
