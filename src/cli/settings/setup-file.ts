/** The flag `--setup-file` of backends and fleets. */
import { readFileSync } from 'node:fs'
import { resolve } from 'node:path'
import type { Command } from 'commander'
import type { Cli, Flags } from '../support/cli.ts'
import { messageOf, usageError } from '../support/errors.ts'

export const withSetupFile = (command: Command): Command =>
  command.option('--setup-file <file>', 'script that each box runs at boot. Other users can read it, so put no secret in it')

export const readSetupFile = async (flags: Flags, { io }: Cli): Promise<{ setup?: string }> => {
  const file = flags['setupFile'] as string | undefined
  if (file === undefined) return {}
  if (Object.hasOwn(flags['set'] ?? {}, 'setup')) throw usageError('--setup-file and --set setup set the same value: use only one')
  const { decodeText } = await import('../../lib/decode-text.ts')
  try {
    return { setup: decodeText(readFileSync(resolve(io.folder, file))) }
  } catch (error) {
    throw usageError(`cannot read --setup-file: ${messageOf(error)}`)
  }
}
