/** `leasehold discard ID...`: deletes a box, disk or address although a label, flag or doubt keeps it, or it has lost a tag. */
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

const backupDoubt = 'newer-than-backup'

/** Every member of a group has the doubt about a backup, which is said once. */
const question = ({ deletes, signs }: KeepingView): string => {
  const firstDoubt = signs.find(({ code }) => code === backupDoubt)
  const reasons = signs.filter((sign) => sign.code !== backupDoubt || sign === firstDoubt).map(({ text }) => text)
  return printable(`this deletes ${deletes.join(', ')} and overrides the reason to keep it (${reasons.join('; ')})`)
}

const outcome = ({ name, isOrphan, warning }: KeepingView, collector: Collector): string => {
  const approved = `Approved the deletion of ${printable(name)}`
  if (warning !== undefined) return `${approved} for a day, but ${printable(warning)}\n`
  if (isOrphan) return `${approved} for a day. Sweeps will delete it after a quarantine, unless a hold or limit blocks that.\n`
  return `${approved}. ${collector === 'cleanup' ? `Run "leasehold stop ${printable(name)}" to delete it` : `Follow it with "leasehold explain ${printable(name)}"`}.\n`
}

const pathOf = (key: string): string => `/v1/keeping/${segment(key)}`

/** Several ids may name members of one group, so a sign that one leaves in force may be overridden by another. */
const warningsOf = (views: readonly KeepingView[]): string[] => {
  const overridden = new Set(views.flatMap(({ signs }) => signs.map(({ text }) => text)))
  const remaining = views.flatMap((view) => view.remaining).filter(({ text }) => !overridden.has(text))
  const texts = [...remaining.map(({ text }) => `this sign stays in force: ${text}`), ...views.flatMap(({ warning }) => warning ?? [])]
  return [...new Set(texts)].map((text) => printable(text))
}

export const define = (command: Command, cli: Cli): void => {
  command
    .argument('<id...>', "leases, slugs, box records, removals or findings; a resource's id overrides only that resource's signs")
    .option('--reason <text>', 'reason for the audit log (required)')
    .option('--yes', 'skip the confirmation')
  withJson(withConnection(command))
  examples(command, 'discard brave-otter --reason "the data was copied"', 'discard lh_0a1b2c3d4e5f --reason "no longer needed" --yes')
  act(command, async (flags, ...keys) => {
    const { reason } = flags
    if (typeof reason !== 'string') throw usageError('--reason TEXT is required')
    const session = await cli.session(flags)
    const { client } = session
    const shown = new Map<string, KeepingView>()
    for (const key of keys) {
      const { keeping } = await cli.waiting(flags, 'Reading the resources', client.get<Answer>(pathOf(key)))
      const refusal = discardRefusal(keeping)
      if (refusal !== null) throw usageError(keys.length === 1 ? refusal : `nothing was discarded, because of ${key}: ${refusal}`)
      shown.set(key, keeping)
    }
    const views = [...shown.values()]
    for (const warning of warningsOf(views)) cli.warn(warning)
    await confirm(cli, flags, views.map(question).join(', and '), 'deleted')
    const approved: KeepingView[] = []
    for (const [key, { fingerprint }] of shown) {
      const { body } = await client.call<Answer>('POST', `${pathOf(key)}/discard`, { body: { fingerprint, reason } })
      approved.push(body.keeping)
      // Each is reported at once, because a later one may fail.
      if (!flags['json']) cli.show(flags, body.keeping, (one) => outcome(one, collectorOf(session)))
    }
    if (flags['json']) cli.show(flags, keys.length === 1 ? approved[0] : approved, () => '')
  })
}
