/** Runs each command that a message suggests, where and when it was printed. */
import { execFileSync } from 'node:child_process'
import { readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import { makeBusybox } from '../library/world.ts'
import { dockerEngine, withDocker } from '../support/services/docker-suite.ts'
import { modes, openComputer, slow } from './world.ts'

const make = 'run --reuse dev --slug one -- echo 1 > result'
const hold = 'hold add one --reason evidence'
const reboot = (computer) => computer.reboot()
const expire = (computer) => computer.pass(40)
const addBusybox = async ({ root }) => makeBusybox(root, (await dockerEngine()).host, 'leasehold-advice:1')
const tryTo = (line) => (computer) => computer.cli(line)
const detach = 'run --image leasehold-advice:1 --slug one --detach -- sleep 600'
const removeRepository = ({ root }) => rmSync(join(root, 'a'), { recursive: true })

/** The situation, its steps, the command that gives the advice, the commands that it suggests, and the repository. */
const situations = [
  ['a new lease', [], 'warmup', 'run stop'],
  ['a kept run', [], 'run --keep -- true', 'run stop'],
  ['a detached run', [addBusybox], 'run --image leasehold-advice:1 --detach -- true', 'logs stop'],
  ['a failed download', [], 'run --download missing -- echo 1 > result', 'ssh cp stop'],
  ['a timeout after the TTL', [make], 'run --id one --timeout 5h -- true', 'extend stop'],
  ['an extension', [make], 'extend one --by 1h', 'heartbeat'],
  ['no detached command', [make], 'logs one', 'run'],
  ["another repository's box", [make], 'run --reuse dev -- true', 'run', 'b'],
  ['a removed repository', [make, removeRepository], 'stop --reuse dev', 'stop', 'b'],
  ['a less isolated box', [make, 'backend update boxes --set root=readonly'], make, 'stop'],
  ['a retained box after a reboot', [make, reboot, 'stop one --retain'], 'run --id one -- true', 'cp'],
  ['a retained box', [make, 'stop one --retain'], 'run --id one -- true', 'ssh'],
  ['a held, retained box after a reboot', [make, 'stop one --retain', hold, reboot], 'run --id one -- true', 'cp'],
  ['a released, held box', [make, hold, tryTo('stop one')], 'run --id one -- true', 'stop'],
  ['a released, held box after a reboot', [make, hold, tryTo('stop one'), reboot], 'run --id one -- true', 'cp'],
  ["a retained box's slug", [make, 'stop one --retain'], 'warmup --slug one', 'run stop'],
  ['a retention', [make], 'stop one --retain', 'stop'],
  ['a command in a retained box', [make, 'stop one --retain'], 'ssh one -- true', 'stop'],
  ['a command in an existing box', [make], 'run --id one -- true', 'stop'],
  ['a failure that keeps its box', [], 'run --keep-on-failure -- false', 'ssh stop'],
  ['--keep for an existing box', [make], 'run --id one --keep -- true', 'extend stop'],
  ['an idle timeout after the TTL', [make], 'heartbeat one --idle 20h', 'extend'],
  ['a heartbeat after a reboot', [make, reboot], 'heartbeat one', { direct: 'cp stop', coordinator: '' }],
  ['a second detached command', [addBusybox, detach], 'run --id one --detach -- true', 'kill'],
  ['a box in use', [make, (computer) => computer.begin('--id one')], 'stop --reuse dev', 'stop'],
  ['an unknown reuse name', [make], 'stop --reuse other', 'list'],
  ['an unknown lease', [make], 'status other', { direct: 'list cleanup', coordinator: 'list list' }],
  ['no leases', [], 'list', 'warmup run'],
  ['a kept box', ['warmup --slug one --keep'], 'status one', { direct: 'stop', coordinator: '' }],
  ['a held box after a reboot', [make, hold, reboot], 'ssh one -- true', 'cp'],
  ['a name that has moved on', [make, hold, reboot], 'warmup --reuse dev --json', 'cp'],
  ['a late heartbeat', [make, hold, expire], 'heartbeat one', { direct: 'cp', coordinator: 'stop' }],
  ['an expired lease', [make, (computer) => computer.pass(120)], 'list', { direct: 'cleanup', coordinator: '' }],
  ['a deleted box', [make, 'stop one'], 'status one', { direct: 'status', coordinator: 'status list' }],
]

withDocker('advice', () => {
  describe.each(modes)('%s', slow, (mode) => {
    it.each(situations.map((row) => [row[0], row]))('works for %s', async (_, [, steps, line, suggested, from]) => {
      const computer = await openComputer(mode, await dockerEngine())
      for (const step of steps) await (typeof step === 'string' ? computer.ok(step) : step(computer))
      expect(await computer.follow(await computer.cli(line, from), from, 'one')).toBe(suggested[mode] ?? suggested)
    })
  })

  it.each(modes)("brings a killed run's edits home before its work tree's box is stopped: %s", slow, async (mode) => {
    const computer = await openComputer(mode, await dockerEngine())
    const { root, begin, cli, ok, boxes } = computer
    await addBusybox(computer)
    await ok('backend update boxes --set image=leasehold-advice:1')
    execFileSync('sh', ['-ec', 'git init -q; echo 1 > result'], { cwd: join(root, 'a') })
    const { kill } = await begin('--reuse . --sync-back')
    await ok('run --reuse . -- echo 2 > result')
    await kill()
    const refused = await cli('stop --reuse .')
    expect([refused.status, Object.values(await boxes())]).toEqual([2, ['running']])
    await ok(/"leasehold (run [^"]+)"/.exec(refused.err)[1])
    await ok('stop --reuse .')
    expect([readFileSync(join(root, 'a/result'), 'utf8'), await boxes()]).toEqual(['2\n', {}])
  })

  it('stays in direct mode if a coordinator is configured', slow, async () => {
    const { addBackend, ok, cli, follow } = await openComputer('coordinator', await dockerEngine())
    await addBackend(' --direct')
    await ok('warmup --direct --slug one')
    await ok(`${hold} --direct`)
    const blocked = await cli('stop one --direct')
    await ok('hold remove one --direct')
    expect(await follow(blocked)).toBe('cleanup explain')
    await ok('warmup --direct --slug two')
    expect(await follow(await cli('stop two --direct', 'b'), 'b')).toBe('stop')
  })
})
