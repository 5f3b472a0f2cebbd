/** How `run` logs in, shares and loses its connection, with a real sshd and a fake coordinator. */
import { execFileSync, spawn } from 'node:child_process'
import { chmodSync, existsSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, realpathSync, statSync, writeFileSync } from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { PassThrough } from 'node:stream'
import timers from 'node:timers/promises'
import { afterEach, beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest'
import { replacedWarning } from '../../../src/box/transfer/report.ts'
import { sshKeyPair } from '../../../src/lib/ssh-key.ts'
import { openBox } from '../../../src/library/index.ts'
import { loginProblem } from '../../../src/providers/ssh/login-errors.ts'
import { openClaims } from '../../../src/store/claims.ts'
import { removeFolder } from '../../support/remove-folder.ts'
import { hasSshd, makeSshKey } from '../../support/services/sshd.ts'
import { until } from '../../support/until.ts'
import { startCoordinator } from '../coordinator.ts'
import { sandbox } from '../run-cli.ts'
import { startSshBox } from './sshd.ts'

const holder = sshKeyPair(Buffer.alloc(32, 1))

describe.runIf(hasSshd)('run over SSH', () => {
  let root, coordinator, cli, ssh, access, onAccess
  const privateFolder = (id) => openClaims(cli.data).privateFiles(id).folder
  beforeEach(async () => {
    root = realpathSync(mkdtempSync(join(tmpdir(), 'lh-connection-')))
    ssh = await startSshBox(root, holder.publicKey)
    access = { ...ssh.access }
    coordinator = await startCoordinator()
    cli = sandbox(coordinator.url)
    onAccess = () => {}
    coordinator.override = ({ path, query }) => {
      const [, id] = /^\/v1\/leases\/(\w+)\/access$/.exec(path) ?? []
      if (id === undefined) return null
      mkdirSync(privateFolder(id), { recursive: true, mode: 0o700 })
      writeFileSync(join(privateFolder(id), 'id_ed25519'), holder.privateKey, { mode: 0o600 })
      onAccess(coordinator.leases.get(id), query)
      return { status: 200, body: { access } }
    }
  })
  afterEach(async () => {
    await Promise.all([ssh.close(), coordinator.close()])
    cli.remove()
    removeFolder(root)
  })

  /** The command's output is added to `err`. */
  const run = async (words, env = {}) => {
    let output = ''
    const stdout = new PassThrough().on('data', (chunk) => (output += chunk))
    const io = { door: undefined, stdio: { stdin: null, stdout, stderr: stdout }, environment: { ...cli.environment, ...env } }
    const { status, err } = await cli.run(words, io)
    return { status, err: output + err }
  }
  const releases = () => coordinator.calls('POST', /\/release$/).length
  const warm = async () => (await cli.run(['warmup']), ['run', '-q', '--id', 'brave-otter'])
  /** An environment in which ssh reads this as the user's configuration. */
  const configured = (text) => {
    writeFileSync(join(root, 'config'), text)
    const real = execFileSync('which', ['ssh'], { encoding: 'utf8' }).trim()
    writeFileSync(join(root, 'ssh'), `#!/bin/sh\nexec ${real} -F ${root}/config "$@"\n`, { mode: 0o755 })
    return { PATH: `${root}:${process.env.PATH}` }
  }
  const cutDuring = async (flags, before = () => {}) => {
    const script = 'mkdir out; echo half > out/r; while [ -d "$HOME" ]; do sleep 0.1; done'
    const running = run(['run', '-q', ...flags, '--', 'sh', '-c', script])
    await until(() => existsSync(join(access.folder, 'out/r')), 'the command runs')
    before()
    ssh.cut()
    return running
  }

  it('uses one private connection for every step and the next run, and ends it with the lease', async () => {
    const words = await warm()
    execFileSync('sh', ['-c', 'git init -q; echo text > a'], { cwd: join(cli.root, 'repository') })
    for (const _ of [1, 2])
      expect(await run([...words, '--sync', '--download', 'a', '--', 'cat', 'a'])).toEqual({ status: 0, err: 'text\n' })
    const folder = privateFolder([...coordinator.leases.keys()][0])
    const sockets = readdirSync(folder, { withFileTypes: true }).filter((entry) => entry.isSocket())
    expect([ssh.connections, ssh.open(), sockets.length, statSync(folder).mode & 0o77]).toEqual([1, 1, 1, 0])
    await cli.run(['stop', 'brave-otter'])
    await until(() => ssh.open() === 0, 'the connection is closed')
    expect(existsSync(folder)).toBe(false)
  })

  it("needs no answer from the sync's session after a command, unless that left a process or another checkout has synced", async () => {
    const words = await warm()
    execFileSync('git', ['init', '-q'], { cwd: join(cli.root, 'repository') })
    const synced = (script) => run([...words, '--sync', '--', 'sh', '-c', script])
    // The run's folder has the pid of its session in its name, and that of its command in a file.
    const suspend = `run=$(grep -ls "^$$ $$ " /tmp/.leasehold-*-run.*/command); run=\${run%/command}
      echo "\${run##*.}" > ~/session; kill -STOP "\${run##*.}"`
    const unanswered = await synced(suspend)
    process.kill(Number(readFileSync(join(ssh.home, 'session'), 'utf8')), 'SIGCONT')
    expect(unanswered).toEqual({ status: 0, err: '' })

    await synced('{ while [ -d "$HOME" ]; do sleep 0.1; done; } > /dev/null 2>&1 &')
    expect(await synced('true')).toEqual({ status: 0, err: '' })

    const other = 'a'.repeat(16)
    const { err } = await synced(`echo "$(cat .leasehold-tree/history) ${other}:${other}:1" > .leasehold-tree/history`)
    expect(err).toContain(replacedWarning)
  })

  it('ends the connection of a lease whose deletion is not awaited', async () => {
    await run([...(await warm()), '--', 'true'])
    coordinator.removal = ['removing', 'removing']
    await cli.run(['stop', 'brave-otter', '--no-wait'])
    await until(() => ssh.open() === 0, 'the connection is closed')
  })

  it('replaces a kept connection that no longer answers', async () => {
    const words = [...(await warm()), '--', 'echo', 'ran']
    await run(words)
    ssh.stall()
    const real = setTimeout
    const timers = vi.spyOn(globalThis, 'setTimeout').mockImplementation((call, ms, ...rest) => real(call, ms === 5000 ? 1 : ms, ...rest))
    onTestFinished(() => timers.mockRestore())
    expect(await run(words)).toEqual({ status: 0, err: 'ran\n' })
    // The abandoned check may log in by itself, if it starts only after the stalled connection was dropped.
    expect([2, 3]).toContain(ssh.connections)
  })

  it.each([[[]], [['--download', 'out']]])('keeps the box and downloads nothing when the connection is lost, with %j', async (flags) => {
    const { status, err } = await cutDuring(flags)
    expect([status, releases(), readdirSync(join(cli.root, 'repository'))]).toEqual([125, 0, ['.git']])
    expect(err).toMatch(/lost the SSH session[^]*was not released.*"leasehold ssh brave-otter"/)
  })

  it.each([
    [['--', 'sh', '-c', 'exit 125'], 125],
    [['--download', 'out', '--', 'no-such-program'], 127],
  ])('releases after %j, which has ended or never started', async (words, status) => {
    expect([(await run(['run', ...words])).status, releases()]).toEqual([status, 1])
  })

  const reclaim = (lease) =>
    Object.assign(lease, { state: 'failed', endedAt: lease.createdAt, failureError: 'Server.SpotInstanceTermination' })

  it('names a spot interruption, and gives no advice about the box', async () => {
    const { status, err } = await cutDuring(['--download', 'out'], () => (onAccess = (lease, query) => query.refresh && reclaim(lease)))
    expect([status, err]).toEqual([125, expect.stringMatching(/failed: Server.SpotInstanceTermination[^]*the box is gone/)])
    expect(err).not.toMatch(/leasehold ssh|not released/)
  })

  const handOutDeadBox = () => {
    const override = coordinator.override
    coordinator.override = (seen) => {
      if (seen.method === 'POST' && seen.path === '/v1/leases') coordinator.created = 'provisioning'
      for (const lease of coordinator.leases.values()) lease.fleet = 'pool'
      return override(seen)
    }
    onAccess = (lease, query) => query.refresh && coordinator.leases.size === 1 && reclaim(lease)
  }

  it("gives the library another box when a fleet's is dead", async () => {
    handOutDeadBox()
    const environment = { PATH: process.env.PATH, HOME: root, LEASEHOLD_DATA: cli.data }
    const box = await openBox({ url: coordinator.url, token: 'token', environment, fleet: 'pool', provider: 'process' })
    expect([box.id, (await box.exec(['true'])).exitCode]).toEqual([[...coordinator.leases.keys()][1], 0])
    await box.release()
  })

  it("takes another box when a fleet's is dead, without a login to it", async () => {
    handOutDeadBox()
    const { status, err } = await run(['run', '-q', '--fleet', 'pool', '--', 'echo', 'ran'])
    expect([status, err]).toEqual([0, expect.stringMatching(/^ran\n.*another is taken: Server.Spot/)])
    expect([ssh.connections, coordinator.leases.size, releases()]).toEqual([1, 2, 2])
  })

  it("offers the lease's key before those of an agent, which a proxy command can still use", async () => {
    const keys = [1, 2, 3, 4, 5, 6].map((n) => join(root, `key${n}`))
    keys.forEach((file) => makeSshKey(file))
    const env = { SSH_AUTH_SOCK: join(root, 'agent') }
    const agent = spawn('ssh-agent', ['-D', '-a', env.SSH_AUTH_SOCK], { stdio: 'ignore' })
    onTestFinished(() => agent.kill())
    await until(() => existsSync(env.SSH_AUTH_SOCK), 'the agent listens')
    execFileSync('ssh-add', ['-q', ...keys], { env: { ...process.env, ...env } })
    const bridge = `const s = require('net').connect(%p, '%h'); process.stdin.pipe(s).pipe(process.stdout)`
    writeFileSync(join(root, 'proxy'), '#!/bin/sh\nssh-add -l > /dev/null && exec "$@"\n', { mode: 0o755 })
    const config = [...keys.map((file) => `IdentityFile ${file}`), `ProxyCommand ${root}/proxy ${process.execPath} -e "${bridge}"`]
    expect(await run(['run', '-q', '--connect-timeout', '1ms', '--', 'true'], { ...env, ...configured(config.join('\n')) })).toEqual({
      status: 0,
      err: '',
    })
  })

  it.each([
    [
      'Bad owner or permissions',
      () => (writeFileSync(join(root, 'open'), ''), chmodSync(join(root, 'open'), 0o666), `Include ${root}/open`),
    ],
    ['no-such-proxy', () => 'ProxyCommand no-such-proxy'],
  ])('ends at once with "%s", and releases', async (why, config) => {
    const { status, err } = await run(['run', '--', 'true'], configured(config()))
    expect([status, err, releases()]).toEqual([125, expect.stringContaining(why), 1])
    expect(err).not.toMatch(/sshCidrs|waiting/)
  })

  /** An ssh whose first session logs this and exits as after a fatal error. `calls` gets the control path that each session would use. */
  const failingOnce = (message) => {
    const script = `#!/bin/sh
      [ "$1" != -E ] || echo "$*" | grep -o 'ControlPath=[a-z]*' | head -1 >> ${root}/calls
      if [ "$1" = -E ] && mkdir ${root}/failed 2> /dev/null; then printf '%s\\r\\n' '${message}' > "$2"; exit 255; fi
      exec ${execFileSync('which', ['ssh'], { encoding: 'utf8' }).trim()} "$@"`
    writeFileSync(join(root, 'ssh'), script, { mode: 0o755 })
    return { PATH: `${root}:${process.env.PATH}` }
  }

  const runAfter = async (message) => {
    const { status } = await run(['run', '-q', '--', 'sh', '-c', 'echo once >> ~/starts'], failingOnce(message))
    return { status, paths: readFileSync(join(root, 'calls'), 'utf8').match(/(?<==)\w+/g) }
  }

  it.each(['send fds failed', 'write packet: Broken pipe'])('repeats a session without the shared connection after "%s"', async (why) => {
    expect(await runAfter(`mux_client_request_session: ${why}`)).toEqual({ status: 0, paths: ['control', 'none'] })
    expect(readFileSync(join(ssh.home, 'starts'), 'utf8')).toBe('once\n')
  })

  it.each([
    'mux_client_request_session: read from master failed: Broken pipe',
    'Received disconnect from 127.0.0.1 port 22:2: mux_client_request_session: send fds failed',
  ])('does not repeat a session that may have started, after "%s"', async (message) => {
    expect(await runAfter(message)).toEqual({ status: 125, paths: expect.not.arrayContaining(['none']) })
    expect(existsSync(join(ssh.home, 'starts'))).toBe(false)
  })

  it('waits 5 s after a refused key, so that sshd does not block this address', async () => {
    writeFileSync(ssh.authorized, '')
    const { setTimeout: sleep } = timers
    const pauses = []
    const spy = vi.spyOn(timers, 'setTimeout').mockImplementation((ms, ...rest) => {
      if (ssh.connections !== 1) return sleep(ms, ...rest)
      pauses.push(ms)
      writeFileSync(ssh.authorized, holder.publicKey)
      return sleep(0, ...rest)
    })
    syncBuiltinESMExports()
    onTestFinished(() => {
      spy.mockRestore()
      syncBuiltinESMExports()
    })
    expect([(await run(['run', '-q', '--', 'true'])).status, pauses]).toEqual([0, [5000]])
  })

  it('finds the programs of the login profile, whatever else the profile does', async () => {
    mkdirSync(join(ssh.home, 'bin'))
    writeFileSync(join(ssh.home, 'bin/tool'), 'echo "$A $B $PWD"', { mode: 0o755 })
    const profile =
      'echo hello; echo oops >&2; read x; cd /; export A=profile B=profile PATH=$HOME/bin:$PATH; while [ -d ~ ]; do sleep 0.1; done &'
    writeFileSync(join(ssh.home, '.profile'), profile)
    expect(await run(['run', '-q', '-e', 'B=flag', '--', 'tool'])).toEqual({ status: 0, err: `profile flag ${access.folder}\n` })
  })

  it('passes large variables and arguments', async () => {
    const large = "'".repeat(48_000)
    const words = ['run', '-q', '-e', 'A', '-e', 'B', '-e', 'C', '--', 'sh', '-c', 'printf %s "$A$B$C$0" | wc -c', large]
    expect(await run(words, { A: large, B: large, C: large })).toEqual({ status: 0, err: '192000\n' })
  })
})

it.each([
  ['Host key verification failed.', '/Users/ec2-user/work', false, true],
  ['Host key verification failed.', '/Users/ec2-user/work', true, false],
  ['Host key verification failed.', '/home/ubuntu/work', false, false],
  ['ubuntu@192.0.2.1: Permission denied (publickey).', '/work', false, true],
  ['ubuntu@192.0.2.1: Permission denied (publickey).', '/work', true, false],
  ['me@bastion: Permission denied (publickey).\nConnection closed by UNKNOWN port 65535', '/work', false, false],
  ['ssh: connect to host 192.0.2.1 port 22: Connection refused', '/work', true, true],
])('a login that fails with %j in %s, after an earlier success: %s, is retried: %s', (errors, folder, loggedIn, retry) => {
  expect(loginProblem(errors, { host: '192.0.2.1', port: 22, user: 'ubuntu', folder }, loggedIn).retry).toBe(retry)
})
