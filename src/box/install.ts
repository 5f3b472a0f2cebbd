/** Installs a repository's dependencies after a sync, unless the box already has them. */
import { posix } from 'node:path'
import { join } from 'node:path'
import { Writable, Readable } from 'node:stream'
import { stripVTControlCharacters } from 'node:util'
import { repositoryRoot } from '../lib/git-root.ts'
import { sha256 } from '../lib/sha256.ts'
import { shellScript } from '../lib/shell-script.ts'
import type { Install } from '../model/repo/defaults.ts'
import { startCommand } from './command.ts'
import type { Connection } from './connection.ts'
import type { BoxContext } from './context.ts'
import { BoxError } from './errors.ts'
import { keepTail } from './tail.ts'
import { isProcessBox } from './transport.ts'
import { turnFunctions } from './turns.ts'

/** In the working folder, so that whatever wipes the dependencies there also wipes the record. */
const recordFolder = '.leasehold-install'
const mostOutputBytes = 16_000

const installScript = `${turnFunctions}\n${shellScript('./install.sh', import.meta.url)}`

const waitingStatus = 75

const lastLine = (output: string): string =>
  stripVTControlCharacters(output)
    .split(/[\r\n]/)
    .findLast((line) => line.trim() !== '')
    ?.trim() ?? ''

interface InstallOptions {
  variables: Record<string, string>
  signal: AbortSignal
  /** What to do if the install is due. Default: `run`. */
  ifDue?: 'run' | 'sync-first'
  onStart?: () => void
  /** Called after the command has run, also if it failed. */
  onRun?: () => Promise<void>
}

/**
 * Runs at the repository's root. Parallel callers wait for one install.
 * @throws BoxError install_failed with the end of the output, a command's failure, or the reason of `signal`
 */
export const installIfChanged = async (
  { folder, reporter }: BoxContext,
  connection: Connection,
  { run, files }: Install,
  { variables, signal, ifDue = 'run', onStart, onRun }: InstallOptions,
): Promise<'installed' | 'sync-first'> => {
  const { access } = connection
  const command = Array.isArray(run) ? run : ['sh', '-ec', run]
  const name = JSON.stringify(Array.isArray(run) ? run.join(' ') : run)
  const record = isProcessBox(access) ? join(access.folder, 'home', recordFolder) : recordFolder
  const output = keepTail(mostOutputBytes)
  let hasStarted = false
  const stdout = new Writable({
    write(chunk: Buffer, _encoding, done) {
      hasStarted = true
      if (chunk.includes('\n')) {
        reporter.info(`installing dependencies with ${name}`)
        onStart?.()
      }
      done()
    },
  })
  const { result } = startCommand(connection, {
    words: ['/bin/sh', '-c', installScript, 'install', record, sha256(JSON.stringify(command)), String(ifDue !== 'run'), ...command],
    variables,
    subfolder: isProcessBox(access) ? repositoryRoot(folder) : '',
    stdio: { stdin: Readable.from([Buffer.from(files.join('\n'))]), stdout, stderr: output.stream },
    signal,
  })
  connection.prepareCommand()
  const { status, problem, failure } = await reporter.during('install', result, () => lastLine(output.text()))
  if (failure?.code !== 'kill_failed') signal.throwIfAborted()
  if (failure) throw new BoxError(failure.code, `the result of the install ${name} is unknown: ${problem}`)
  if (status === waitingStatus && !hasStarted) return 'sync-first'
  // The install's own failure is the more useful error.
  if (hasStarted) await (status === 0 ? onRun?.() : onRun?.().catch(() => {}))
  if (status === 0) return 'installed'
  const outcome = hasStarted ? `failed with status ${status}` : 'was not started'
  const why = `the install ${name} ${outcome}${problem === null ? '' : ` (${problem})`}`
  const text = stripVTControlCharacters(output.text()).trimEnd()
  throw new BoxError('install_failed', text === '' ? why : `${why}:\n${output.isCut() ? '...' : ''}${text}`, { why, status })
}

/** @param files the paths and patterns of `install.files` */
export const matchesInstallFiles = (files: readonly string[], path: string): boolean =>
  files.map((file) => posix.normalize(file)).some((pattern) => path === pattern || posix.matchesGlob(path, pattern))
