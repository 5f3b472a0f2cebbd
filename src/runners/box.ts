/** The runner's program in a box: installing it, starting it and reading how it ended. */
import { stripVTControlCharacters } from 'node:util'
import { runCommand } from '../box/command.ts'
import type { Connection } from '../box/connection.ts'
import { outputStart, readDetached, startDetached } from '../box/detached/index.ts'
import { runScript as runInBox } from '../box/script.ts'
import { isProcessBox } from '../box/transport.ts'
import { errorText } from '../lib/redact.ts'
import { condense } from '../model/runners/output.ts'
import type { RunnerSet } from '../model/settings/runners.ts'
import type { Download } from './github/index.ts'
import { deprecatedStatus, diagnosticsScript, findScript, imageFolders, installScript, runScript, surveyScript } from './scripts.ts'

export interface Installed {
  folder: string
  version: string
  /** Set if the image's runner is outdated: what was done about it. */
  outdated?: string
}

/** What a box lacks for ordinary workflows. */
export interface Survey {
  missing: string[]
  /** `prepare` is unset, and allowed in this box. */
  mayPrepare: boolean
  /** Why the box cannot reach GitHub. */
  unreachable: string | null
}

const summary = (text: string): string => condense(stripVTControlCharacters(text))
const shellWords = (script: string, ...words: string[]): string[] => ['/bin/sh', '-c', script, 'leasehold', ...words]

/** The box's own folder comes first. Process boxes share the host's folders, and two runners cannot share one. */
const foldersOf = ({ access }: Connection): string[] =>
  isProcessBox(access) ? [`${access.folder}/home/actions-runner`] : ['actions-runner', ...imageFolders]

/** Runs with the login profile and the set's variables, as the runner will. @returns the lines of its stdout */
const runLikeRunner = async (
  connection: Connection,
  { env }: RunnerSet,
  command: { what: string; words: string[]; input?: string; signal: AbortSignal },
): Promise<string[]> => {
  const { what, ...options } = command
  const { status, stdout, stderr, problem } = await runCommand(connection, { ...options, variables: env })
  command.signal.throwIfAborted()
  if (status !== 0) throw new Error(`failed to ${what}: ${summary(`${stderr}\n${problem ?? ''}`) || `exit status ${status}`}`)
  return stdout.trim().split('\n')
}

const sourceOf = (download: Download | undefined, os: string, architecture: string): { checksum: string; curlConfig: string } => {
  if (!download?.sha256_checksum)
    throw new Error(`GitHub lists no runner with a checksum for ${os} ${architecture}. Use an image that has the runner`)
  const token = download.temp_download_token
  const header = token ? `header = ${JSON.stringify(`Authorization: Bearer ${token}`)}\n` : ''
  return { checksum: download.sha256_checksum.toLowerCase(), curlConfig: `url = ${JSON.stringify(download.download_url)}\n${header}` }
}

/**
 * Installs whatever the box lacks of the runner and its libraries, and proves that the runner starts. GitHub does not say when it will
 * refuse a version, so any runner that is older than its download is replaced. If that fails, the older one may still work.
 */
export const installRunner = async (
  connection: Connection,
  set: RunnerSet,
  downloads: () => Promise<Download[]>,
  signal: AbortSignal,
): Promise<Installed> => {
  const [platform = '', found] = (await runInBox(connection.shell(signal), findScript, foldersOf(connection))).trim().split('\n')
  const [, os = '', architecture = '', own = ''] = /^(\S+) (\S+) (.*)/.exec(platform) ?? []
  const findDownload = async (): Promise<Download | undefined> =>
    (await downloads()).find((one) => one.os === os && one.architecture === architecture)
  const mayInstall = isProcessBox(connection.access) ? 'nothing' : set.prepare ? 'tools' : 'needs'
  const install = async (folder: string, source = { checksum: '', curlConfig: '' }): Promise<Installed> => {
    const words = shellWords(installScript, folder, source.checksum, mayInstall, found ?? '')
    const lines = await runLikeRunner(connection, set, { what: 'install the runner', words, input: source.curlConfig, signal })
    return { folder, version: lines.at(-1) ?? '' }
  }
  if (found === undefined) return install(own, sourceOf(await findDownload(), os, architecture))

  const existing = await install(found)
  const download = await findDownload().catch(() => undefined)
  const current = /\d+\.\d+\.\d+/.exec(download?.filename ?? '')?.[0]
  if (current === undefined || existing.version.localeCompare(current, 'en', { numeric: true }) >= 0) return existing
  const problem = `the image has runner ${existing.version}, which GitHub refuses from 30 days after the next release`
  try {
    return { ...(await install(own, sourceOf(download, os, architecture))), outdated: `${problem}, so each box downloads ${current}` }
  } catch (error) {
    signal.throwIfAborted()
    return { ...existing, outdated: `${problem}, and ${current} could not replace it, so jobs may wait forever (${errorText(error)})` }
  }
}

export const surveyBox = async (connection: Connection, set: RunnerSet, signal: AbortSignal): Promise<Survey> => {
  const lines = await runLikeRunner(connection, set, { what: 'inspect the box', words: shellWords(surveyScript, set.github.url), signal })
  const after = (word: string): string[] => lines.filter((line) => line.startsWith(word)).map((line) => line.slice(word.length))
  const mayPrepare = !set.prepare && !isProcessBox(connection.access)
  return { missing: after('missing '), mayPrepare, unreachable: after('unreachable ')[0] ?? null }
}

/** @param start `stopAt`: when the box stops the job, in ms */
export const startRunner = (
  connection: Connection,
  { env }: RunnerSet,
  start: { folder: string; secret: string; stopAt: number; signal: AbortSignal },
): Promise<void> => {
  const words = shellWords(runScript, start.folder, String(Math.ceil((start.stopAt - Date.now()) / 1000)))
  return startDetached(connection, { words, variables: env, input: `${start.secret}\n`, signal: start.signal })
}

/** @returns how the runner ended; null while it runs. @throws if the box cannot be read */
export const runnerEnd = async (connection: Connection, signal: AbortSignal): Promise<string | null> => {
  const detached = await readDetached(connection, { signal })
  if (detached?.state === 'running') return null
  if (!detached?.ended) return 'the runner is not running in its box'
  const { exitStatus } = detached.ended
  if (exitStatus === deprecatedStatus) return 'GitHub no longer accepts this version of the runner. Update the image'
  return `the runner exited with status ${exitStatus}`
}

/** The runner's output and the errors in its `_diag` folder. It exits with 0 after most errors, so only these give the cause. */
export const runnerReport = async (connection: Connection, signal: AbortSignal): Promise<string> => {
  const detached = await readDetached(connection, { signal, from: outputStart })
  const errors = summary(await runInBox(connection.shell(signal), diagnosticsScript, foldersOf(connection)))
  return `${summary(detached?.output.toString() ?? '') || 'no output'}${errors && `; in _diag: ${errors}`}`
}
