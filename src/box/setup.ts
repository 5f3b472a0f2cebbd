/** Waits for the result of a box's setup script. */
import { existsSync, mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { stripVTControlCharacters } from 'node:util'
import { messageOf } from '../client/errors.ts'
import { collect } from '../lib/remote/marks.ts'
import type { Open } from '../lib/remote/transport.ts'
import { awaitSetup } from '../model/provision/setup.ts'
import type { Reporter } from './context.ts'
import { BoxError } from './errors.ts'

export interface SetupWait {
  /** In the box. */
  folder: string
  /** Is created first, so that it belongs to the user even if the script writes there. */
  workFolder?: string | null
  /** The lease's private folder on this machine. A success is noted there, so that later commands need not ask the box. */
  notes: string
  open: Open
  signal: AbortSignal
  reporter: Pick<Reporter, 'info' | 'notice'>
}

const problems: Record<string, string> = { killed: 'was killed, or the box was restarted', unstarted: 'did not start within 10 minutes' }

/** @returns whether the script was still running. @throws BoxError setup_failed unless it has succeeded */
export const waitForSetup = async ({ folder, workFolder, notes, open, signal, reporter }: SetupWait): Promise<boolean> => {
  const note = join(notes, 'setup-succeeded')
  if (existsSync(note)) return false
  let [seen, waited] = ['', false]
  const watch = async (): Promise<{ output: string; errors: string }> => {
    const channel = await open(['/bin/sh', '-c', `[ -z "$2" ] || mkdir -p -- "$2"\n${awaitSetup}`, 'leasehold', folder, workFolder ?? ''])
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
    mkdirSync(notes, { recursive: true, mode: 0o700 })
    writeFileSync(note, '')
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
