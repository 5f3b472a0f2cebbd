/** `leasehold explain ID`: whether something will be deleted, when and why. */
import type { Command } from 'commander'
import type { ExplanationView } from '../model/wire/index.ts'
import { act, type Cli } from './support/cli.ts'
import { explanationText } from './output/explain-text.ts'
import { segment } from './support/http.ts'
import { examples, withConnection, withJson } from './support/options.ts'

/** A resource without a record is looked up at its provider, which may take a listing. */
const deadlineMs = 90_000

export const define = (command: Command, cli: Cli): void => {
  command
    .argument('<id>', 'any ID, slug, ref, provider/location/native-id, unique native ID, project/backend, project or scope')
    .option('-v, --verbose', 'also show the evidence')
  withJson(withConnection(command))
  examples(
    command,
    'explain brave-otter',
    'explain simulated/sim-a/i-3f9c2a51 --verbose',
    'explain fd_0190f3c2a1b47d4c8e5f60718293a4b5 -o json',
  )
  act(command, async (flags, key = '') => {
    const { client } = await cli.session(flags)
    const reading = client.get<{ explanation: ExplanationView }>(`/v1/explain/${segment(key)}`, { deadlineMs })
    const { explanation } = await cli.waiting(flags, 'Collecting evidence', reading)
    cli.show(flags, explanation, () => explanationText(cli, explanation, flags['verbose'] === true))
  })
}
