/** `leasehold notify list|test`. */
import type { Command } from 'commander'
import { counted } from '../lib/counted.ts'
import type { NotificationTargetView, NotificationTestView } from '../model/wire/index.ts'
import { act, type Cli } from './support/cli.ts'
import { exitCodes } from './support/errors.ts'
import { examples, withConnection, withJson } from './support/options.ts'
import type { Column } from './output/table.ts'
import { relative } from './output/text.ts'

const target: Column<NotificationTestView>[] = [
  { title: 'NAME', cell: (one) => one.name },
  { title: 'TYPE', cell: (one) => one.type },
]
const none = 'no targets; add them to "notifications" in the leasehold.yml of the coordinator'

const stateOf = ({ error, retryAt, deliveredAt, setAside }: NotificationTargetView, now: number): string => {
  if (error !== null) return `retry ${relative(retryAt, now)}: ${error}`
  if (setAside) return `${counted(setAside.count, 'event')} set aside, last ${relative(setAside.at, now)}: ${setAside.error}`
  return deliveredAt === null ? 'no event to send yet' : 'ok'
}

export const define = (command: Command, cli: Cli): void => {
  const list = command.command('list').summary('List targets').description('List the notification targets and their delivery state.')
  examples(withJson(withConnection(list)), 'notify list')
  act(list, async (flags) => {
    const { targets } = await (await cli.session(flags)).client.get<{ targets: NotificationTargetView[] }>('/v1/notifications')
    const now = cli.io.now()
    const state: Column<NotificationTargetView>[] = [
      { title: 'LAST SENT', cell: (one) => relative(one.deliveredAt, now) },
      { title: 'STATE', cell: (one) => stateOf(one, now) },
    ]
    cli.list(flags, targets, [...target, ...state], none)
  })

  const test = command
    .command('test')
    .summary('Send a test notification')
    .description('Make the coordinator send a test notification to one target, or to all. Exits 1 if any fails.')
    .argument('[name]')
  examples(withJson(withConnection(test)), 'notify test', 'notify test team-slack')
  act(test, async (flags, name) => {
    const { client } = await cli.session(flags)
    const sending = client.call<{ results: NotificationTestView[] }>('POST', '/v1/notifications/test', {
      body: { name },
      deadlineMs: 30_000,
    })
    const { results } = (await cli.waiting(flags, 'Sending', sending)).body
    cli.list(flags, results, [...target, { title: 'RESULT', cell: (one) => one.error ?? 'delivered' }], none)
    if (results.some(({ error }) => error !== null)) cli.exitCode = exitCodes.failure
  })
}
