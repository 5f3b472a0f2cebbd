/** Keeps a secret that someone forgot to ignore from being synced to another computer. Only a file's name is checked. */
import { someOf } from '../../lib/counted.ts'
import { invalidSync } from '../errors.ts'

const secretName = /(^|\/)(\.env(\.local|\.[^/]+\.local|\.production)?|id_(rsa|ecdsa|ed25519))$/

export const hasSecretName = (path: string): boolean => secretName.test(path)

/** The box of any other provider is never on this computer. A Docker box is if its Engine is on a Unix socket. */
export const mayBeLocal = (provider: string): boolean => provider === 'process' || provider === 'docker'

const adviceFor = (paths: readonly string[], transfer: string): string => {
  const [them, files] = paths.length === 1 ? ['it', 'the file has'] : ['them', 'the files have']
  return `Add ${them} to .gitignore, and ${transfer}. Only if ${files} no secrets, "git add" ${them}`
}

const withFlags = 'pass variables with --env-from, or a file with "leasehold cp"'

/** @param paths the untracked, unignored files that have a secret's name. @throws BoxError invalid_input unless there are none */
export const refuseSecrets = (paths: readonly string[]): void => {
  if (paths.length === 0) return
  throw invalidSync(`would send the untracked ${someOf(paths)}, which may contain secrets, to another computer. `, {
    flags: adviceFor(paths, withFlags),
    options: adviceFor(paths, 'pass variables with env, or a file with upload()'),
  })
}

export const skippedSecretsText = (paths: readonly string[]): string =>
  `--watch skipped the untracked ${someOf(paths)}, which may contain secrets. ${adviceFor(paths, withFlags)}`
