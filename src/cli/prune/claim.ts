/** `leasehold prune claim`: a person's word that a declared release without a stamp is its application's. */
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
    .summary('claim a declared release that lost its stamp')
    .description(
      'Gives the revisions of a release their stamps back, of exactly what "prune status" shows: the application declares it, and other hands took the stamp off its records. Neither its content nor an object is touched.',
    )
    .argument('<application>')
    .argument('<release>')
    .option('--fingerprint <hash>', 'of what is claimed, as "prune status" shows it (needed)')
    .option('--reason <text>', 'why (needed); kept in the audit')
  withJson(withConnection(command))
  examples(command, `prune claim edge web --fingerprint ${hash} --reason "the labels were written over by hand"`)
  act(command, async (flags, application = '', release = '') => {
    if (application === '' || release === '') throw usageError('say which release of which application: prune claim APPLICATION RELEASE')
    const fingerprint = flags['fingerprint']
    if (typeof fingerprint !== 'string' || !/^[0-9a-f]{64}$/.test(fingerprint))
      throw usageError('say what is claimed: --fingerprint HASH, the 64 hex digits that "leasehold prune status" shows')
    const reason = approvalReason(flags['reason'])
    const { client } = await cli.session(flags)
    const body = { release, fingerprint, reason }
    const path = `/v1/prune/applications/${segment(application)}/claim`
    const { body: claimed } = await client.call<Claimed>('POST', path, { body, deadlineMs: 90_000 })
    const which = `${claimed.revisions.length === 1 ? 'revision' : 'revisions'} ${claimed.revisions.join(', ')}`
    cli.show(flags, claimed, () => printableLines(`${release} is ${application}'s again: ${which} stamped\n`))
  })
}
