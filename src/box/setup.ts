/** Waits for the result of a box's setup script. */
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { stripVTControlCharacters } from 'node:util'
import { messageOf } from '../client/errors.ts'
import { makeFolder } from '../lib/make-folder.ts'
import { collect } from '../lib/remote/marks.ts'
import type { Open } from '../lib/remote/transport.ts'
import { awaitSetup } from '../model/provision/setup.ts'
import type { Access } from '../model/wire/index.ts'
import type { Reporter } from './context.ts'
import { BoxError } from './errors.ts'

export interface SetupWait {
  /** In the box. */
  folder: string
  /** Is created first, so that it belongs to the user even if the script writes there. */
  workFolder?: string | null
  /** The lease's private folder on this machine. A success is noted there, so that later commands need not ask the box. */
  notes: string
  /** When a container started. A new or restarted one may run the script again, so a success counts only for one start. */
  startedAt?: string
  open: Open
  signal: AbortSignal
  reporter: Pick<Reporter, 'info' | 'notice'>
}

/** Empty for other kinds of box. If the time cannot be read, the result matches no note, so the box itself is asked. */
export const containerStartOf = async (access: Access, signal: AbortSignal): Promise<string> => {
  if (access.kind !== 'docker') return ''
  const { startTimeOf } = await import('../providers/docker/enter.ts')
  return (await startTimeOf(access, signal).catch(() => null)) ?? `unknown at ${Date.now()}`
}

const problems: Record<string, string> = { killed: 'was killed, or the box was restarted', unstarted: 'did not start within 10 minutes' }

/** Nothing repeats the script in a container that was restarted by hand, so its earlier success stands. */
const unlessNotRepeated = `[ -d "$1" ] || sleep 1
[ -d "$1" ] || { echo 'ended 0'; exit 0; }
`

/** @returns whether the script was still running. @throws BoxError setup_failed unless it has succeeded */
export const waitForSetup = async (wait: SetupWait): Promise<boolean> => {
  const { folder, workFolder, notes, startedAt = '', open, signal, reporter } = wait
  const note = join(notes, 'setup-succeeded')
  const succeededAt = existsSync(note) ? readFileSync(note, 'utf8') : null
  if (succeededAt === startedAt) return false
  const script = succeededAt === null ? awaitSetup : unlessNotRepeated + awaitSetup
  let [seen, waited] = ['', false]
  const watch = async (): Promise<{ output: string; errors: string }> => {
    const channel = await open(['/bin/sh', '-c', `[ -z "$2" ] || mkdir -p -- "$2"\n${script}`, 'leasehold', folder, workFolder ?? ''])
    const collecting = collect(channel, '', signal)
    channel.stdout.on('data', (text: string) => {
      seen += text
      if (waited || !/^waiting$/m.test(seen)) return
      waited = true
      reporter.info(`waiting for the setup script; its log is ${folder}/log in the box`)
    })
    return collecting
  }
  const { output, errors } = await watch().catch((error: unknown) => ({ output: '', errors: messageOf(error) }))
  signal.throwIfAborted()
  const [, result, log = ''] = /^ended (\w+)\n(.*)/ms.exec(output) ?? []
  if (result === '0') {
    makeFolder(notes, 0o700)
    writeFileSync(note, startedAt)
    return waited
  }
  const unknown = `could not be checked (${errors.trim() || 'the connection was lost'})`
  const what = result === undefined ? unknown : (problems[result] ?? `exited with status ${result}`)
  const lines = stripVTControlCharacters(log)
    .replaceAll(/[^\P{C}\n\t]/gu, '')
    .trimEnd()
    .slice(-4000)
  if (lines !== '') for (const line of lines.split('\n')) reporter.notice(`setup: ${line.replaceAll('\t', '  ')}`)
  throw new BoxError(
    'setup_failed',
    `the setup script ${what}. Its log is ${folder}/log in the box; "leasehold ssh" enters a box that was leased with "run --keep" or "warmup"`,
  )
}
