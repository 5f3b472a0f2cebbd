/** `leasehold warmup`: create without run. */
import type { Command } from 'commander'
import type { Cli } from './support/cli.ts'
import { defineCreate } from './leasing/lease-actions.ts'
import { applyRepoFile, withRepoOptions } from './repo/defaults.ts'
import { examples } from './support/options.ts'

export const define = (command: Command, cli: Cli): void => {
  defineCreate(command, cli, async (given) => {
    // Here `id` names a new lease.
    const { id, ...rest } = given
    const { flags, approve } = await applyRepoFile(cli, 'warmup', id === undefined ? rest : { reuse: false, ...rest })
    return { flags: { ...flags, id }, approve }
  })
  withRepoOptions(command)
  examples(command, 'warmup --slug nightly --ttl 4h', 'run --id nightly -- make test', 'warmup --fleet ci --json')
}
