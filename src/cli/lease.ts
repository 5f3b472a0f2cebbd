/** `leasehold lease create|list|get|heartbeat|release`: the API's own lease operations, one for one. */
import type { Command } from 'commander'
import type { LeaseView } from '../model/wire/index.ts'
import { keepClaims } from './leasing/claim-keeper.ts'
import { act, type Cli } from './support/cli.ts'
import { patiently } from './support/http.ts'
import { defineCreate, defineHeartbeat, defineList, showLease } from './leasing/lease-actions.ts'
import { describeLease } from './output/lease-text.ts'
import { leasePath, getLeaseToStop } from '../box/lease/get.ts'
import { examples, withConnection, withDelete, withJson } from './support/options.ts'

export const define = (command: Command, cli: Cli): void => {
  const create = command.command('create').summary('Create a lease').description('Create a lease and wait until its box is ready.')
  defineCreate(create, cli)
  examples(create, 'lease create --slug nightly --ttl 4h', 'lease create --json | jq -r .leaseToken')

  const list = command.command('list').summary('List leases').description('List the leases that this token can read, newest first.')
  defineList(list, cli)
  examples(list, 'lease list', 'lease list --state active --json')

  const get = command.command('get').summary('Show a lease').description('Show a lease without renewing it.').argument('<id|slug>')
  withJson(withConnection(get))
  examples(get, 'lease get brave-otter', 'lease get lh_0123456789ab --json')
  act(get, (flags, identifier = '') => showLease(cli, flags, identifier))

  const heartbeat = command
    .command('heartbeat')
    .alias('touch')
    .summary('Renew a lease')
    .description('Renew a lease by resetting its idle timeout.')
  defineHeartbeat(heartbeat, cli)
  examples(heartbeat, 'lease heartbeat brave-otter')

  defineRelease(command.command('release'), cli)
}

const defineRelease = (command: Command, cli: Cli): void => {
  command
    .summary('Release a lease')
    .description(
      'Release a lease without waiting. Its box is deleted unless the lease was created with --keep. "leasehold stop" also deletes a kept box, and waits.',
    )
    .argument('<id|slug>')
  withJson(withConnection(withDelete(command)))
  examples(command, 'lease release brave-otter', 'lease release brave-otter --no-delete')
  act(command, async (flags, identifier = '') => {
    const session = await cli.session(flags)
    const keeper = keepClaims(cli, session)
    const id = identifier.startsWith('lh_') ? identifier : (await getLeaseToStop(session.client, identifier, keeper.store, cli.warn)).id
    const body = typeof flags['delete'] === 'boolean' ? { delete: flags['delete'] } : {}
    const { lease } = (await session.client.call<{ lease: LeaseView }>('POST', `${leasePath(id)}/release`, { ...patiently, body })).body
    cli.show(flags, lease, () => describeLease(cli, lease))
    await keeper.settle(lease)
  })
}
