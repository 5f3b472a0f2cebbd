/** What becomes of a command and its edits when its client is killed, suspended or hung up. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { executable } from '../support/coordinator.ts'
import { withDocker } from '../support/services/docker-suite.ts'
import { tier } from '../support/tiers.ts'
import { until } from '../support/until.ts'
import { openWorkTree } from './work-tree-world.ts'
import { slow } from './world.ts'

const open = async (mode) => {
  const computer = await openWorkTree(mode)
  const launch = (program, words) => {
    const child = spawn(program, words, { cwd: join(computer.root, 'a'), env: computer.environment })
    onTestFinished(() => void child.kill('SIGKILL'))
    return child
  }
  /** Resolves when the script prints something. */
  const start = async (flags, script) => {
    const child = launch(executable, ['run', ...flags.split(' '), '--', 'sh', '-c', script])
    await once(child.stdout, 'data')
    return child
  }
  const sleepers = async (flags = '--sync') =>
    (await computer.ok(`run ${flags} -- ps -o args`)).out.match(/(?<=^sleep )60\d/gm)?.toSorted() ?? []
  return { ...computer, launch, start, sleepers }
}
const kill = (child) => child.kill('SIGKILL') && once(child, 'close')

withDocker('a command and its client', () => {
  it("ends only a killed client's command in a work tree's box, before the retry", slow, async () => {
    const { ok, start, sleepers, home } = await open('direct')
    await ok('run -- sleep 601 > /dev/null 2>&1 &')
    await ok('run --detach -- exec sleep 602')
    const suspended = await start('--sync', 'echo; exec sleep 603')
    suspended.kill('SIGSTOP')
    await kill(await start('--sync-back', `trap 'echo TERM > got' TERM; (trap '' TERM; echo; exec sleep 604) & wait`))
    expect(await sleepers()).toEqual(['601', '602', '603'])
    // A fetch leaves new files in the box while a job runs.
    await ok('kill .')
    await ok('run --sync-back')
    expect(home('cat got')).toBe('TERM\n')
  })

  it('lets it continue in another box, whose edits and raised idle timeout stay until it has ended', slow, async () => {
    const { ok, json, start, pass, home, unsaved } = await open('coordinator')
    const idle = async () => (await json('status dev')).idleTimeoutSeconds
    await kill(await start('--reuse dev --sync-back', 'echo half > code; echo; until [ -e /go ]; do sleep 0.1; done; echo whole > code'))
    await pass(40)
    for (const line of ['run --id dev --sync-back', 'cp dev:. ../copy']) expect((await ok(line)).err).toContain('is still running')
    expect([home('cat code'), await idle()]).toEqual(['half\n', 5400])
    await ok('ssh dev -- touch /go; until grep whole code; do sleep 0.1; done')
    await ok('run --id dev --sync-back')
    expect([home('cat code'), await idle(), unsaved()]).toEqual(['whole\n', 1800, []])
  })

  it.runIf(tier === 'release')(
    'leaves the idle timeout of CI, of the user and of a detached command, and warns of a shell',
    slow,
    async () => {
      const { ok, cli, json, begin } = await open('coordinator')
      const idle = async () => (await json('status dev')).idleTimeoutSeconds
      const conflict = 'run --reuse dev --sync-back -- ln -sf code link'
      expect([(await cli(conflict, 'a', { CI: 'true' })).status, await idle()]).toEqual([125, 1800])
      expect([(await cli(conflict.replace('run', 'run --idle 30m'))).status, await idle()]).toEqual([125, 1800])
      const first = await begin('--reuse dev --sync-back')
      await ok('ssh dev -- touch made')
      expect([await idle(), (await first.end()).err, await idle()]).toEqual([5400, expect.stringContaining('another command ran'), 1800])
      expect((await ok('run --reuse dev --sync-back -- touch own')).err).not.toContain('another command ran')
      const second = await begin('--reuse dev --sync-back')
      await ok('run --id dev --detach -- sleep 600')
      await second.end()
      expect(await idle()).toBe(86_400)
    },
  )

  it.runIf(tier === 'release').each([
    ['--sync-back', [0], 'edit\n'],
    // The box may still report that its deletion ended the command.
    ['--sync-back --idle 5m', [125, 143], 'sent\n'],
  ])('resumes "%s" after a long pause with %j, and suggests no fetch from a deleted box', slow, async (flags, statuses, code) => {
    const { start, pass, home } = await open('coordinator')
    const client = await start(flags, 'echo edit > code; echo; read -r _')
    const said = client.stderr.toArray()
    client.kill('SIGSTOP')
    await pass(40)
    client.stdin.end('\n')
    client.kill('SIGCONT')
    expect([(await once(client, 'close'))[0], home('cat code')]).toEqual([expect.toBeOneOf(statuses), code])
    expect((await said).join('')).not.toMatch(/leasehold (run|cp|ssh)/)
  })

  it.runIf(tier === 'release').each([
    ['ssh .', 'sleep 605'],
    ['run -- sh', `trap '' HUP; exec sleep 605`],
  ])('leaves no client or program when the terminal of "%s" closes', slow, async (words, typed) => {
    const { ok, launch, sleepers, claims } = await open('direct')
    await ok('run -- true')
    const terminal = launch('script', ['-qec', `exec ${executable} ${words}`, '/dev/null'])
    terminal.stdin.write(`${typed}\n`)
    await until(async () => (await sleepers()).length > 0, 'the program runs')
    await kill(terminal)
    await until(async () => (await claims.locked(claims.ids()[0], (file) => file.use())) === 'none', 'the client exits')
    expect(await sleepers()).toEqual([])
    await ok('stop --reuse .')
  })
})
