import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { mentions } from '../support/mentions.ts'
import { startCoordinator, type FakeCoordinator } from './coordinator.ts'
import { sandbox, type Sandbox } from './run-cli.ts'

let coordinator: FakeCoordinator
let box: Sandbox
beforeEach(async () => {
  coordinator = await startCoordinator()
  box = sandbox(coordinator.url)
})
afterEach(async () => {
  box.remove()
  await coordinator.close()
})

const commands = [
  ['serve'],
  ['sweep', 'list'],
  ['sweep', 'show'],
  ['plans', 'approve'],
  ['plans', 'cancel'],
  ['admin', 'removals', 'list'],
  ['admin', 'removals', 'acknowledge'],
  ['admin', 'token', 'create'],
  ['admin', 'config'],
  ['run'],
  ['warmup'],
  ['list'],
  ['status'],
  ['stop'],
  ['release'],
  ['heartbeat'],
  ['admin', 'instances'],
  ['events'],
  ['findings'],
  ['explain'],
  ['receipt'],
  ['admin', 'audit', 'verify'],
  ['admin', 'audit', 'list'],
  ['sweep'],
  ['admin', 'lease-audit'],
  ['admin', 'leases'],
  ['admin', 'release'],
  ['admin', 'delete'],
  ['admin', 'token', 'list'],
  ['admin', 'token', 'revoke'],
  ['admin', 'project', 'create'],
  ['admin', 'project', 'list'],
  ['admin', 'project', 'delete'],
  ['fleet', 'create'],
  ['fleet', 'list'],
  ['fleet', 'scale'],
  ['fleet', 'delete'],
  ['backend', 'add'],
  ['backend', 'list'],
  ['backend', 'remove'],
  ['hold', 'add'],
  ['hold', 'list'],
  ['hold', 'remove'],
  ['admin', 'installation'],
  ['admin', 'installation', 'adopt'],
  ['admin', 'installation', 'fork'],
  ['admin', 'installation', 'rotate-key'],
  ['freeze'],
  ['freeze', '--lift'],
  ['doctor'],
  ['admin', 'claims', 'list'],
  ['swarm', 'plan'],
  ['swarm', 'apply'],
  ['swarm', 'status'],
  ['swarm', 'list'],
  ['swarm', 'diff'],
  ['swarm', 'history'],
  ['swarm', 'controller'],
  ['swarm', 'controller', 'reclaim'],
  ['swarm', 'adopt'],
  ['swarm', 'claim'],
  ['swarm', 'volumes'],
  ['swarm', 'acknowledge'],
]

describe('every command', () => {
  it.each(commands.map((words) => [words.join(' '), words] as const))('%s has a help page with an example', async (name, words) => {
    const { status, out, err } = await box.run([...words, '--help'])
    expect([status, err]).toEqual([0, ''])
    expect(out).toContain('Examples:\n  $ leasehold ')
    expect(out).toContain('--data <folder>')
    expect(await box.run(['help', ...words])).toEqual({ status, out, err })
    expect(out).toMatch(new RegExp(`^Usage: leasehold ${name.split(' ')[0]?.replace(/^release$/, 'stop')}`))
  })

  it.each(commands.map((words) => [words.join(' '), words] as const))(
    '%s refuses an unknown flag with exit 2 and sends no request',
    async (_name, words) => {
      const { status, out, err } = await box.run([...words, '--no-such-flag', 'x'])
      expect([status, out]).toEqual([2, ''])
      expect(err).toMatch(/^leasehold: unknown option '--no-such-flag'\n/)
      expect(coordinator.seen).toEqual([])
    },
  )
})

describe('the command line', () => {
  it('lists one spelling of each command, daily ones first', async () => {
    const { status, out } = await box.run(['--help'])
    expect(status).toBe(0)
    expect(out.match(/(?<=^ {2})[a-z]\S*/gm)?.join(' ')).toBe(
      'run warmup ssh logs kill cp tunnel list status heartbeat extend stop dashboard machines explain receipt usage events findings sweep plans hold discard freeze cleanup swarm init serve doctor backend notify fleet runners backup restore admin login logout whoami completion version',
    )
  })

  it.each([['sweep --backend sim'], ['plans pl_3f9a1c0b7d22'], ['admin removals --project web']])(
    '%s --help prints help and sends no request',
    async (line) => {
      expect(await box.run([...line.split(' '), '--help'])).toMatchObject({ status: 0, out: expect.stringMatching(/^Usage:/) })
      expect(coordinator.seen).toEqual([])
    },
  )

  it.each([
    [
      'lease release brave-otter',
      `unknown command 'lease'; use "leasehold warmup", "leasehold list" or "leasehold stop LEASE", which deletes`,
    ],
    ['token list', `unknown command 'token'; see "leasehold admin --help"`],
    ['prune apply edge', "unknown command 'prune'"],
    ['sweeps', "unknown command 'sweeps'"],
    ['unfreeze', 'leasehold freeze --lift'],
    ['plans drop pl_3f9a1c0b7d22 --reason r', "unknown command 'drop'"],
    ['hold delete hd_1', "unknown command 'delete'"],
    ['admin removals acknowledge-absence rm_1', "unknown command 'acknowledge-absence'"],
    ['sweep --approve pl_3f9a1c0b7d22 --reason r', "unknown option '--approve'"],
    ['run --idle-timeout 5m -- true', "unknown option '--idle-timeout'"],
  ])('%s is refused, and not taken for another command', async (line, message) => {
    expect(await box.run(line.split(' '))).toEqual({ status: 2, out: '', err: expect.stringContaining(message) })
    expect(coordinator.seen).toEqual([])
  })

  it('stop --retain releases without deleting', async () => {
    await box.run(['warmup'])
    expect((await box.run(['stop', 'brave-otter', '--retain'])).status).toBe(0)
    expect(coordinator.calls('POST', /release$/).map(({ body }) => body)).toEqual([{ delete: false }])
  })

  it('-o json is --json, and -o text is the default', async () => {
    await box.run(['warmup'])
    expect(await box.run(['list', '-o', 'json'])).toEqual(await box.run(['list', '--json']))
    expect(await box.run(['list', '--output=text'])).toEqual(await box.run(['list']))
    expect(JSON.parse((await box.run(['version', '-ojson'])).out)).toEqual({ version: (await box.run(['--version'])).out.trim() })
  })

  it('leaves -o and --help after "run --" to the command', async () => {
    expect((await box.run(['run', '--', 'sh', '-c', 'test "$*" = "-o json --help"', 'sh', '-o', 'json', '--help'])).status).toBe(0)
    expect(coordinator.calls('POST', /release$/)).toHaveLength(1)
  })

  it('refuses a misspelt subcommand, and suggests the nearest', async () => {
    expect(await box.run(['admin', 'installation', 'forkk'])).toEqual({
      status: 2,
      out: '',
      err: mentions('unknown command', 'forkk', 'fork?'),
    })
  })

  it('refuses an unknown command with exit 2', async () => {
    expect(await box.run(['lsit'])).toEqual({ status: 2, out: '', err: mentions('unknown command', 'lsit', 'list?') })
  })

  it('takes the coordinator before and after the name of the command', async () => {
    const environment = { LEASEHOLD_TOKEN: 't' }
    expect((await box.run(['--url', coordinator.url, 'list'], { environment })).status).toBe(0)
    expect((await box.run(['list', '--url', coordinator.url], { environment })).status).toBe(0)
    expect(coordinator.seen).toHaveLength(2)
  })

  it.each([
    [['warmup', '--ttl', '90'], /"90" has no unit/],
    [['warmup', '--ttl', '0s'], /longer than zero/],
    [['warmup', '--idle', '-5m'], /longer than zero/],
    [['warmup', '--idle', 'soon'], /not a duration/],
    [['warmup', '--ttl', '1500ms'], /whole seconds/],
    [['warmup', '--label', 'novalue'], /key=value/],
    [['warmup', '--id', 'mine'], /lh_ and 12 hex digits/],
    [['list', '--limit', '0'], /from 1 to 500/],
    [['list', '--state', 'dead'], /--state must be one of/],
    [['status', '--wait'], /--wait requires a lease/],
    [['stop'], /ID or slug is required/],
    [['stop', 'a', '--id', 'b'], /different leases/],
    [['status', 'a', '--id', 'b'], /different leases/],
    [['warmup', '--idle', ''], /is invalid\. It is empty/],
    [['warmup', '--label', 'a=b', '--label', 'a=c'], /The key "a" is given twice/],
    [['run', '--', ''], /name is empty/],
    [['frobnicate', '--help'], /unknown command 'frobnicate'/],
    [['help', 'frobnicate'], /unknown command 'frobnicate'/],
    [['fleet', 'frobnicate', '--help'], /unknown command 'frobnicate'/],
    [['freeze'], /--reason/],
    [['freeze', '--lift', '--list'], /--lift and --list/],
    [['stop', 'a', '--retain', '--delete'], /--retain.*--delete/],
    [['list', '-o', 'yaml'], /text, json/],
    [['completion', 'csh'], /bash, zsh, fish/],
    [['sweep', 'lsit'], /did you mean list/],
    [['findings', '--code', 'moon'], /--code must be one of .*orphan/],
    [['sweep', 'list', '--limit', '0'], /from 1 to 500/],
    [['explain'], /missing required argument/],
    [['hold', 'add', 'x', '--type', 'moon', '--reason', 'r'], /--type must be one of/],
    [['admin', 'token', 'create', 'x', '--role', 'king'], /--role must be one of/],
    [['admin', 'project', 'update', 'web', '--max-ttl', '72h'], /--max-ttl.*'72h'.*at most 24h/],
    [['run'], /no command/],
    [['run', '--reclaim', '--', 'true'], /requires --id/],
    [['run', '--id', 'x', '--ttl', '5m', '--', 'true'], /--ttl .*--id/],
  ] as const)('%j is bad input: exit 2, one line, and no request', async (argv, message) => {
    const { status, out, err } = await box.run([...argv])
    expect([status, out]).toEqual([2, ''])
    expect(err).toMatch(message)
    expect(err.trimEnd().split('\n')).toHaveLength(1)
    expect(coordinator.seen).toEqual([])
  })
})

describe('-h', () => {
  const terminal = { columns: 80 }
  it('of the program fits a terminal, and --help has every command', async () => {
    const [short, full] = [await box.run(['-h'], terminal), await box.run(['--help'], terminal)]
    expect(short.out.trimEnd().split('\n').length).toBeLessThanOrEqual(24)
    expect(short.out).toMatch(/^ {2}run /m)
    expect(short.out).toContain('"leasehold --help" for all commands')
    expect([short, full].map(({ out }) => /^ {2}restore /m.test(out))).toEqual([false, true])
  })

  it('wraps its descriptions in a narrower terminal', async () => {
    const { out } = await box.run(['warmup', '-h'], { columns: 60 })
    expect(out).toContain('--keep')
    expect(out.split('\n').filter(({ length }) => length > 60)).toEqual([])
  })

  it.each(commands.map((words) => [words.join(' '), words] as const))('of %s shows at most 22 options', async (_name, words) => {
    const [short, full] = [await box.run([...words, '-h'], terminal), await box.run([...words, '--help'], terminal)]
    const countIn = ({ out }) => out.match(/^ {2}-/gm).length
    expect(countIn(short)).toBeLessThanOrEqual(22)
    if (countIn(full) <= 22) return expect(short).toEqual(full)
    const rows = short.out.trimEnd().split('\n')
    expect(rows.length).toBeLessThanOrEqual(24)
    expect(rows.filter(({ length }) => length > terminal.columns)).toEqual([])
    return expect(short.out).toContain(`leasehold ${words.join(' ')} --help`)
  })
})
