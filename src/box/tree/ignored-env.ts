/** Finds the `.env` files that a framework would load, but that no sync sends. */
import { existsSync, statSync } from 'node:fs'
import { join, posix } from 'node:path'
import type { Environment } from '../context.ts'
import { gitIn } from '../transfer/git.ts'

/** In the order in which frameworks load them. */
const names = ['.env', '.env.local']

/** Reads none of them. The result is only a hint, so it is empty if git fails. @param subfolder searched besides the root */
export const findIgnoredEnvFiles = async (root: string, environment: Environment, subfolder = ''): Promise<string[]> => {
  const paths = [...new Set(['', subfolder])]
    .flatMap((folder) => names.map((name) => posix.join(folder, name)))
    .filter((path) => existsSync(join(root, path)) && statSync(join(root, path)).isFile())
  if (paths.length === 0) return []
  const git = gitIn(root, environment, 'zero-or-one')
  const ignored = await git(['check-ignore', '-z', '--stdin'], paths.join('\0')).catch(() => '')
  return ignored.split('\0').filter(Boolean)
}

export const envFromLine = (paths: readonly string[]): string => `envFrom: ${paths.length === 1 ? paths[0] : `[${paths.join(', ')}]`}`

export const ignoredEnvText = (paths: readonly string[]): string =>
  `a sync does not send the ignored ${paths.join(' and ')}. To pass those variables, set "${envFromLine(paths)}" in a job, or use --env-from`
