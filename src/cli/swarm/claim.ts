/** `leasehold swarm claim`: assigns a declared release without ownership labels to its application. */
import type { Command } from 'commander'
import { approvalReason } from '../approve.ts'
import { act, type Cli } from '../support/cli.ts'
import { usageError } from '../support/errors.ts'
import { segment } from '../support/http.ts'
import { examples, withConnection, withJson } from '../support/options.ts'
import { printableLines } from './text.ts'

interface Claimed {
  swarm: string
  clusterId: string
  uid: string
  revisions: number[]
}

const hash = '3f9a1c0b7d2284e65a1f3f9a1c0b7d2284e65a1f3f9a1c0b7d2284e65a1f1b2c'

export const defineClaim = (command: Command, cli: Cli): void => {
  command
    .summary('Restore the ownership labels of a declared release')
    .description(
      'Restores ownership labels that were removed from the revision records of a release that the application declares. Applies only to the revisions shown by "swarm status". Their content and the deployed objects are not modified.',
    )
    .argument('<application>')
    .argument('<release>')
    .option('--fingerprint <hash>', 'fingerprint of the revisions, from "swarm status" (required)')
    .option('--reason <text>', 'reason, for the audit log (required)')
  withJson(withConnection(command))
  examples(command, `swarm claim edge web --fingerprint ${hash} --reason "labels were overwritten manually"`)
  act(command, async (flags, application = '', release = '') => {
    if (application === '' || release === '') throw usageError('specify the application and the release: swarm claim APPLICATION RELEASE')
    const fingerprint = flags['fingerprint']
    if (typeof fingerprint !== 'string' || !/^[0-9a-f]{64}$/.test(fingerprint))
      throw usageError('pass --fingerprint HASH with the 64 hex digits from "leasehold swarm status"')
    const reason = approvalReason(flags['reason'])
    const { client } = await cli.session(flags)
    const body = { release, fingerprint, reason }
    const path = `/v1/prune/applications/${segment(application)}/claim`
    const { body: claimed } = await client.call<Claimed>('POST', path, { body, deadlineMs: 90_000 })
    const which = `${claimed.revisions.length === 1 ? 'revision' : 'revisions'} ${claimed.revisions.join(', ')}`
    cli.show(flags, claimed, () => printableLines(`Claimed ${release} for ${application}: restored the ownership labels of ${which}\n`))
  })
}
