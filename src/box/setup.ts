/** Waits for the result of a box's setup script. */
import type { ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { stripVTControlCharacters } from 'node:util'
import { awaitSetup } from '../model/setup.ts'
import { CliError, exitCodes } from '../cli/support/errors.ts'

export interface SetupWait {
  /** In the box. */
  folder: string
  /** The lease's private folder on this machine. A success is noted there, so that later commands need not ask the box. */
  notes: string
  spawn: (words: string[]) => ChildProcess
  signal: AbortSignal
  say: (text: string) => void
  /** Receives each of the last lines of a failed script's log. */
  showLog: (line: string) => void
}

const problems: Record<string, string> = { killed: 'was killed, or the box was restarted', unstarted: 'did not start within 10 minutes' }

/** @returns whether the script was still running. @throws CliError unless it has succeeded */
export const waitForSetup = async ({ folder, notes, spawn, signal, say, showLog }: SetupWait): Promise<boolean> => {
  const note = join(notes, 'setup-succeeded')
  if (existsSync(note)) return false
  const child = spawn(['/bin/sh', '-c', awaitSetup, 'leasehold', folder])
  let [output, errors, waited] = ['', '', false]
  child.stdin?.on('error', () => {}).end()
  child.stderr?.setEncoding('utf8').on('data', (text: string) => (errors += text))
  child.stdout?.setEncoding('utf8').on('data', (text: string) => {
    output += text
    if (waited || !/^waiting$/m.test(output)) return
    waited = true
    say(`waiting for the setup script; its log is ${folder}/log in the box`)
  })
  await once(child, 'close', { signal }).catch((error: unknown) => {
    child.kill()
    throw signal.aborted ? signal.reason : error
  })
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
  if (lines !== '') for (const line of lines.split('\n')) showLog(line.replaceAll('\t', '  '))
  throw new CliError(
    `the setup script ${what}. Its log is ${folder}/log in the box; "leasehold ssh" enters a box that was leased with "run --keep" or "warmup"`,
    exitCodes.runFailed,
  )
}
