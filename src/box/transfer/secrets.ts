/** Keeps a secret that someone forgot to ignore from being synced to another computer. */
import { readFileSync } from 'node:fs'
import { join, posix } from 'node:path'
import { someOf } from '../../lib/counted.ts'
import { invalidSync } from '../errors.ts'
import type { LocalFile } from './local-file.ts'

const secretName = /^(\.env|\.envrc|\.env\..+\.local|id_(rsa|ecdsa|ed25519))$/
/** With one of these parts, a name like `.env.*` is that of a template or of source code. */
const harmlessParts = new Set(['example', 'sample', 'template', 'dist', 'ts'])

const hasSecretName = (name: string): boolean =>
  secretName.test(name) || (name.startsWith('.env.') && !name.split(/[._-]/).some((part) => harmlessParts.has(part)))

/** A value that starts with `$` names a variable. */
const npmToken = /(?<![a-z])_(authToken|auth|password)["']?[ \t]*=[ \t]*["']?[^\s"'$]/i
const privateKey = /-----BEGIN [A-Z\d ]*PRIVATE KEY/

/** What makes a file of this name a secret. No file of another name is opened. */
const secretContentOf = (name: string): RegExp | undefined => {
  if (name === '.npmrc') return npmToken
  return /\.(pem|key)$/.test(name) ? privateKey : undefined
}

export const mayBeSecret = (path: string): boolean =>
  hasSecretName(posix.basename(path)) || secretContentOf(posix.basename(path)) !== undefined

/** A larger file is no key, but perhaps a presentation. */
const mostSecretBytes = 10e6

/** An unreadable file counts as a match. Without its NULs, UTF-16 reads like ASCII. */
const contains = (file: string, pattern: RegExp): boolean => {
  try {
    return pattern.test(readFileSync(file, 'latin1').replaceAll('\0', ''))
  } catch {
    return true
  }
}

export interface SecretSuspects {
  root: string
  files: ReadonlyMap<string, LocalFile>
  /** Those of the files that are untracked, and may be secrets by their name. */
  suspects: string[]
}

/** It opens files, so call it only for a box on another computer. */
export const findSecrets = ({ root, files, suspects }: SecretSuspects): string[] =>
  suspects.filter((path) => {
    const name = posix.basename(path)
    const pattern = secretContentOf(name)
    if (hasSecretName(name) || pattern === undefined) return true
    return (files.get(path)?.size ?? 0) <= mostSecretBytes && contains(join(root, path), pattern)
  })

/** The box of any other provider is never on this computer. A Docker box is if its Engine is on a Unix socket. */
export const mayBeLocal = (provider: string): boolean => provider === 'process' || provider === 'docker'

const adviceFor = (paths: readonly string[], transfer: string): string => {
  const [them, files] = paths.length === 1 ? ['it', 'the file has'] : ['them', 'the files have']
  return `Add ${them} to .gitignore, and ${transfer}. Only if ${files} no secrets, "git add" ${them}`
}

const withFlags = 'pass variables with --env-from, or a file with "leasehold cp"'

/** @throws BoxError invalid_input if the tree has an untracked secret */
export const refuseSecrets = (tree: SecretSuspects): void => {
  const paths = findSecrets(tree)
  if (paths.length === 0) return
  throw invalidSync(`would send the untracked ${someOf(paths)}, which may contain secrets, to another computer. `, {
    flags: adviceFor(paths, withFlags),
    options: adviceFor(paths, 'pass variables with env, or a file with upload()'),
  })
}

export const skippedSecretsText = (paths: readonly string[]): string =>
  `--watch skipped the untracked ${someOf(paths)}, which may contain secrets. ${adviceFor(paths, withFlags)}`
