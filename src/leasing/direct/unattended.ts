/** How a command starts a cleanup that outlives it. */
import { type ChildProcess, spawn } from 'node:child_process'
import { closeSync, existsSync, openSync, readdirSync } from 'node:fs'
import { delimiter, resolve } from 'node:path'
import { fileURLToPath } from 'node:url'
import { packageFile } from '../../lib/package.ts'
import type { Surroundings } from '../caller.ts'

export interface Launch {
  launcher: string
  /** Those of `cleanup` that select the data folder. */
  words: string[]
  environment: Record<string, string | undefined>
}

const pathVariables = [
  'AWS_CONFIG_FILE',
  'AWS_SHARED_CREDENTIALS_FILE',
  'AZURE_CLIENT_CERTIFICATE_PATH',
  'AZURE_CONFIG_DIR',
  'CLOUDSDK_CONFIG',
  'DOCKER_CONFIG',
  'GOOGLE_APPLICATION_CREDENTIALS',
  'KUBECONFIG',
  'NODE_EXTRA_CA_CERTS',
]

/** The variables that name credential files, made absolute, because an unattended cleanup runs in `/`. */
export const absolutePaths = ({ environment, folder }: Surroundings): Record<string, string> => {
  const variables: Record<string, string> = {}
  for (const name of pathVariables) {
    const paths = environment[name]?.split(delimiter).filter(Boolean) ?? []
    if (paths.length > 0) variables[name] = paths.map((path) => resolve(folder, path)).join(delimiter)
  }
  return variables
}

/** The file that `--config` or LEASEHOLD_CONFIG names. Without one, an unattended cleanup reads the user's own, never a repository's. */
export const namedConfig = ({ environment, folder }: Surroundings, flag: string | undefined): string | undefined => {
  const named = flag ?? environment['LEASEHOLD_CONFIG']
  return named ? resolve(folder, named) : undefined
}

export const launchOf = (io: Surroundings, data: string, configFlag: string | undefined): Launch => ({
  launcher: fileURLToPath(packageFile('bin/leasehold')),
  words: ['cleanup', '--url', 'none', '--data', data],
  environment: {
    // A cloud's SDK reads this process's variables, whatever the caller's are.
    ...Object.fromEntries(Object.entries(process.env).filter(([name]) => !name.startsWith('LEASEHOLD_'))),
    ...io.environment,
    ...absolutePaths(io),
    HOME: io.home,
    LEASEHOLD_CONFIG: namedConfig(io, configFlag),
    LEASEHOLD_NODE: process.execPath,
  },
})

type Stream = number | 'pipe' | 'ignore'

/** Starts a shell that outlives this process. Its further descriptors are /dev/null, so that it keeps no calling script's lock. */
export const startUnattended = (words: string[], env: Launch['environment'], standard: readonly Stream[]): ChildProcess => {
  const nothing = openSync('/dev/null', 'r')
  try {
    // Linux has no such list without /proc.
    const open = new Set(existsSync('/dev/fd') ? readdirSync('/dev/fd').map(Number) : [])
    const stdio = Array.from({ length: Math.max(2, ...open) + 1 }, (_, fd): Stream => standard[fd] ?? (open.has(fd) ? nothing : 'ignore'))
    const child = spawn('/bin/sh', words, { cwd: '/', env, detached: true, stdio })
    child.unref()
    return child
  } finally {
    closeSync(nothing)
  }
}
