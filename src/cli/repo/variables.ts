/** The variables that `.leasehold.yml` gives a command. */
import { existsSync, realpathSync, statSync } from 'node:fs'
import { join, relative } from 'node:path'
import { isInGitFolder } from '../../box/transfer/confine.ts'
import { relativePath } from '../../box/transfer/paths.ts'
import { variablesOf } from '../../leasing/repo/keys.ts'
import type { RepoOptions } from '../../model/repo/defaults.ts'
import type { EnvFile } from '../../model/repo/trust.ts'
import type { Cli } from '../support/cli.ts'
import { usageError } from '../support/errors.ts'
import { readEnvFile } from '../transfer/env-file.ts'

const checkEnvFile = (root: string, path: string): void => {
  const target = realpathSync.native(join(root, path))
  const inside = relative(realpathSync.native(root), target)
  if (!statSync(target).isFile()) throw usageError(`envFrom ${path} is not a regular file. Name a file of NAME=VALUE lines`)
  if (relativePath(inside) === null || isInGitFolder(inside))
    throw usageError(
      `envFrom ${path} leads outside the work tree, to ${target}. Replace it with a copy, or remove the key and pass --env-from`,
    )
}

/** Reads the files of a job's `envFrom`. @returns their entries as for `--env`, and for the approval only their names */
export const readJobEnvFiles = async (
  cli: Cli,
  root: string,
  { envFrom = [] }: RepoOptions,
): Promise<{ entries: string[]; files: EnvFile[] }> => {
  const found: { path: string; entries: string[] }[] = []
  for (const path of envFrom) {
    if (!existsSync(join(root, path))) {
      cli.warn(`envFrom ${path} was not found in ${root}, so the job runs without its variables. Create the file, or copy it there`)
      continue
    }
    checkEnvFile(root, path)
    found.push({ path, entries: await readEnvFile(path, root, cli.warn, 'envFrom') })
  }
  return {
    entries: found.flatMap(({ entries }) => entries),
    files: found.map(({ path, entries }) => ({ path, names: Object.keys(variablesOf(entries)).toSorted() })),
  }
}

/** Compose would fill in these references. A bare `$` counts only in `NAME: $NAME`, because it may be part of a password. */
export const warnOfReferences = (cli: Cli, file: string, { env = {} }: RepoOptions): void => {
  for (const [name, value] of Object.entries(env))
    if (value === `$${name}` || /\$\{[A-Za-z_][^}]*\}/.test(value ?? ''))
      cli.warn(`${file} sets ${name} to literal text, because env expands no variables. To forward your own ${name}, leave out its value`)
}
