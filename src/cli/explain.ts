/** `leasehold explain ID`: whether something will be deleted, when and why. */
import type { Command } from 'commander'
import { ApiError } from '../client/errors.ts'
import { readExplanation, warnOfSharedHold } from '../leasing/explanation.ts'
import { otherModeText } from '../leasing/mode.ts'
import { reportEarlierEdits } from '../leasing/unreturned.ts'
import { resolveThisTree } from '../leasing/work-tree.ts'
import { holderOf } from './leasing/box-context.ts'
import { showExplained } from './swarm/explain.ts'
import { act, type Cli } from './support/cli.ts'
import { explanationText } from './output/explain-text.ts'
import { CliError, exitCodes, usageError } from './support/errors.ts'
import { examples, withConnection, withJson } from './support/options.ts'

export const define = (command: Command, cli: Cli): void => {
  command
    .argument(
      '<id>',
      'any ID, slug, reuse name, ref, provider/location/native-id, name or ID that Docker or the cloud shows, project/backend, project or scope',
    )
    .option('--after-lift <hold>', 'answer as if this hold had just been lifted; changes nothing')
    .option('--after-stop', 'answer as if this lease had just been stopped; changes nothing')
    .option('-v, --verbose', 'also show every next step, and the evidence')
  withJson(withConnection(command))
  examples(
    command,
    'explain brave-otter',
    'explain brave-otter --after-stop',
    'explain simulated/sim-a/i-3f9c2a51 --verbose',
    'explain fd_0190f3c2a1b47d4c8e5f60718293a4b5 -o json',
  )
  act(command, async (flags, name = '') => {
    const session = await cli.session(flags, 'at-end')
    const action = { afterLift: flags['afterLift'] as string | undefined, afterStop: flags['afterStop'] ? 'delete' : undefined }
    const isPreview = (action.afterLift ?? action.afterStop) !== undefined
    if (session.direct && isPreview)
      throw usageError('--after-lift and --after-stop need a coordinator. In direct mode, omit them to see what blocks the deletion now')
    const holder = holderOf(cli, session, flags)
    // Only this machine knows of unreturned edits, and the answer may suggest deleting their box.
    await reportEarlierEdits(holder)
    const key = await resolveThisTree(holder, name, { orDeleted: true })
    const explanation = await cli
      .waiting(flags, 'Collecting evidence', readExplanation(session, key, action))
      .catch(async (error: unknown) => {
        if (error instanceof ApiError && error.code === 'not_found' && !session.direct) {
          // A coordinator without applications, or a token that may not read them, keeps the first answer.
          const isShown = await showExplained(cli, session.client, flags, key).then(
            () => true,
            () => false,
          )
          if (isShown) return null
        }
        const elsewhere =
          error instanceof ApiError && ['not_found', 'backend_unavailable'].includes(error.code) && otherModeText(holder, key)
        throw elsewhere ? new CliError(elsewhere, exitCodes.notFound) : error
      })
    if (explanation === null) return
    const elsewhere = explanation.verdict === 'foreign' && otherModeText(holder, explanation.subject)
    if (elsewhere && !key.includes('/')) throw new CliError(elsewhere, exitCodes.notFound)
    if (elsewhere) cli.warn(elsewhere)
    const subject = isPreview ? `${explanation.subject}, as it would be afterwards (nothing was changed)` : explanation.subject
    cli.show(flags, explanation, () => explanationText(cli, { ...explanation, subject }, flags['verbose'] === true))
    const holdIds = action.afterLift ? [action.afterLift] : explanation.heldBack.flatMap(({ holdID }) => holdID ?? [])
    for (const id of new Set(holdIds)) await warnOfSharedHold(session, id, cli.warn)
  })
}
