/** `leasehold discard ID`: deletes a box, disk or address although a label or flag at the provider keeps it, or it has lost a tag. */
import type { Command } from 'commander'
import { type Collector, collectorOf } from '../leasing/mode.ts'
import { discardRefusal } from '../model/keeping/discard-refusal.ts'
import type { KeepingView } from '../model/wire/keeping.ts'
import { printable } from './output/text.ts'
import { act, type Cli } from './support/cli.ts'
import { confirm } from './support/confirm.ts'
import { usageError } from './support/errors.ts'
import { segment } from './support/http.ts'
import { examples, withConnection, withJson } from './support/options.ts'

interface Answer {
  keeping: KeepingView
}

const question = ({ members, deletes = members, signs }: KeepingView): string =>
  printable(`this deletes ${deletes.join(', ')} and overrides the reason to keep it (${signs.map(({ text }) => text).join('; ')})`)

const outcome = ({ name, isOrphan }: KeepingView, collector: Collector): string =>
  isOrphan
    ? `Approved the deletion of ${printable(name)} for a day. Sweeps in delete mode will delete it after a quarantine.\n`
    : `Approved the deletion of ${printable(name)}. ${collector === 'cleanup' ? `Run "leasehold stop ${printable(name)}" to delete it` : `Follow it with "leasehold explain ${printable(name)}"`}.\n`

export const define = (command: Command, cli: Cli): void => {
  command
    .argument('<id>', "a lease, slug, box record, removal or finding; a resource's id overrides only that resource's signs")
    .option('--reason <text>', 'reason for the audit log (required)')
    .option('--yes', 'skip the confirmation')
  withJson(withConnection(command))
  examples(command, 'discard brave-otter --reason "the data was copied"', 'discard lh_0a1b2c3d4e5f --reason "no longer needed" --yes')
  act(command, async (flags, key = '') => {
    const { reason } = flags
    if (typeof reason !== 'string') throw usageError('--reason TEXT is required')
    const session = await cli.session(flags)
    const { client } = session
    const path = `/v1/keeping/${segment(key)}`
    const { keeping } = await cli.waiting(flags, 'Reading the resources', client.get<Answer>(path))
    const refusal = discardRefusal(keeping)
    if (refusal !== null) throw usageError(refusal)
    for (const { text } of keeping.remaining ?? []) cli.warn(printable(`this sign stays in force: ${text}`))
    await confirm(cli, flags, question(keeping), 'deleted')
    const { body } = await client.call<Answer>('POST', `${path}/discard`, { body: { fingerprint: keeping.fingerprint, reason } })
    cli.show(flags, body.keeping, (one) => outcome(one, collectorOf(session)))
  })
}
