/** `leasehold orphans`, a hidden alias: `findings`, limited to the codes that sweeps report. */
import type { Command } from 'commander'
import type { FindingCode } from '../model/codes.ts'
import { defineFindings } from './findings.ts'
import type { Cli } from './support/cli.ts'

const codes: readonly FindingCode[] = [
  'orphan',
  'contradiction',
  'protected',
  'left-behind',
  'missing',
  'not-seen',
  'malformed-ref',
  'stuck',
  'scope-stranded',
  'denied-kind',
  'counts-implausible',
  'plan-waiting',
]

export const define = (command: Command, cli: Cli): void => defineFindings(command.option('--all', 'include resolved findings'), cli, codes)
