/** Parallel clients, faults and tunnels, on a real sshd with its default limits. */
import { execFileSync, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, readdirSync, readFileSync, realpathSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { connect, createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { setTimeout as sleep } from 'node:timers/promises'
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import { executable, freePort } from '../../support/coordinator.ts'
import { removeJobFolders } from '../../support/job-folders.ts'
import { removeFolder } from '../../support/remove-folder.ts'
import { hasSshd } from '../../support/services/sshd.ts'
import { endsCommands, worksInParallel } from './parallel.ts'
import { startSshLease } from './ssh-lease.ts'

describe.runIf(hasSshd)('on an SSH box', () => {
  let root, world, box
  const shape = { bytesPerMs: 2500, settings: [] }
  beforeAll(async () => {
    root = realpathSync(mkdtempSync(join(tmpdir(), 'lh-parallel-')))
    world = await startSshLease(root, shape)
    box = world.machine('first')
  })
  afterAll(async () => {
    await world.close()
    removeFolder(root)
    removeJobFolders(box.id)
  })

  worksInParallel(() => box)
  endsCommands(() => box)

  /** The server sends a greeting, closes its sending side, and keeps reading. */
  const openTunnel = async (...more) => {
    const [received, sockets] = [[], new Set()]
    const server = createServer({ allowHalfOpen: true }, (socket) => {
      let bytes = 0
      sockets.add(socket.on('error', () => {}).on('close', () => sockets.delete(socket)))
      socket.on('data', ({ length }) => (bytes += length)).on('end', () => received.push(bytes))
      socket.end('hello')
    })
    await once(server.listen(0, '127.0.0.1'), 'listening')
    const tunnel = box.start([executable, 'tunnel', box.id, `:${server.address().port}`, ...more])
    onTestFinished(() => void [tunnel.child.kill('SIGKILL'), server.close()])
    await tunnel.printed('\n')
    const ports = tunnel.said.out.match(/(?<=localhost:)\d+/g).map(Number)
    const greet = async () => {
      const client = connect({ port: ports[0], host: '127.0.0.1', allowHalfOpen: true }).on('error', () => {})
      let greeting = ''
      await once(
        client.on('data', (chunk) => (greeting += chunk)),
        'end',
      )
      return { client, greeting }
    }
    return { ...tunnel, ports, greet, received, sockets }
  }

  it('carries 200 connections on one login, each direction by itself, and leaves none when it is killed', async () => {
    const { greet, received, sockets, child, ports, said } = await openTunnel(`:${await freePort()}`)
    const logins = world.ssh.connections
    const clients = await Promise.all(Array.from({ length: 200 }, greet))
    expect([new Set(clients.map(({ greeting }) => greeting)), world.ssh.connections]).toEqual([new Set(['hello']), logins])
    for (const { client } of clients.slice(1)) client.end(Buffer.alloc(1000))
    await expect.poll(() => received).toEqual(Array(199).fill(1000))
    await text(connect(ports[1], '127.0.0.1'))
    await expect.poll(() => said.err).toContain('nothing is listening')
    child.kill('SIGKILL')
    await expect.poll(() => sockets.size).toBe(0)
    clients[0].client.destroy()
  })

  it('replaces the silent connection of a tunnel, and still serves the client that waited', async () => {
    const { greet, said } = await openTunnel()
    world.ssh.stall()
    const { client, greeting } = await greet()
    client.destroy()
    expect([greeting, said.err]).toEqual(['hello', expect.stringContaining('reconnecting')])
    world.ssh.cut()
  })

  it('forwards through a script if sshd forwards no ports', async () => {
    shape.settings = ['AllowTcpForwarding=no']
    onTestFinished(() => void (shape.settings = []))
    const { greet, received } = await openTunnel()
    const { client, greeting } = await greet()
    client.end(Buffer.alloc(1000))
    await expect.poll(() => [greeting, received]).toEqual(['hello', [1000]])
  })

  it('runs a command that the shared connection has no session for, although sshd drops or ignores its first logins', async () => {
    world.ssh.cut()
    shape.settings = ['MaxSessions=1']
    onTestFinished(() => void [(shape.settings = []), world.ssh.cut()])
    await box.sh('true')
    const first = box.start([...box.prefix, 'sh', '-c', 'echo ready; read line'])
    await first.printed('ready')
    const impatient = mkdtempSync(join(root, 'bin-'))
    writeFileSync(join(impatient, 'sleep'), '#!/bin/sh\n', { mode: 0o755 })
    writeFileSync(join(impatient, 'ssh'), '#!/bin/sh\nPATH=${PATH#*:}\nexec ssh -oConnectTimeout=3 "$@"\n', { mode: 0o755 })
    Object.assign(world.ssh, { refusals: 7, silences: 1 })
    const env = { PATH: `${impatient}:${process.env.PATH}` }
    expect(await box.sh('cat', ['-q'], { input: 'input', env })).toEqual({ status: 0, out: 'input', err: '' })
    first.child.stdin.end()
    await first.ended
  })

  const checkout = join(import.meta.dirname, '../../..')
  const hasRelease = (release) => spawnSync('git', ['cat-file', '-e', release], { cwd: checkout }).status === 0
  it.each(['b7c2b6a4', '19407c6b'].filter(hasRelease))('continues the sync and the detached command of release %s', async (release) => {
    const old = mkdtempSync(join(root, 'release-'))
    const unpack = `git archive ${release} bin src package.json | tar -xC "$0"; ln -s "$PWD/node_modules" "$0"`
    execFileSync('sh', ['-ec', unpack, old], { cwd: checkout })
    await box.sh('true', ['--sync'])
    box.write({ stays: 'same', leaves: '' })
    const words = ['run', '--id', box.id, '--sync', '--detach', '--', 'sh', '-c', 'echo old; exec sleep 600']
    expect(await box.start([join(old, 'bin/leasehold'), ...words]).ended).toMatchObject({ status: 0 })
    rmSync(join(box.folder, 'leaves'))
    expect(await box.sh('cat stays; [ ! -e leaves ]', ['--sync'])).toMatchObject({ status: 0, out: 'same' })
    expect(await box.cli(['logs', box.id])).toMatchObject({ out: 'old\n', err: expect.stringContaining('still running') })
    expect((await box.cli(['kill', box.id])).out).toBe('Stopped sh (exit status 143).\n')
  })

  it('follows a detached command across a cut connection', async () => {
    await box.sh('echo before; until [ -e go ]; do sleep 0.1; done; rm go; echo after; exit 3', ['--detach'])
    const logs = box.start([executable, 'logs', box.id, '--follow'])
    await logs.printed('before')
    world.ssh.cut()
    world.ssh.refusals = 3
    writeFileSync(join(world.ssh.access.folder, 'go'), '')
    expect(await logs.ended).toMatchObject({ status: 3, out: 'before\nafter\n' })
  })

  it('kills what ignores SIGTERM at --timeout', async () => {
    const { status, out } = await box.sh('trap "" TERM; sleep 600 & echo $!; wait', ['--timeout', '3s'])
    expect(status).toBe(124)
    expect(() => process.kill(Number(out), 0)).toThrow('ESRCH')
  })

  const seed = Number(process.env.LEASEHOLD_BOX_SEED ?? 1)
  it(`keeps every file whole while eight clients on two machines work and are cut off (seed ${seed})`, { timeout: 600_000 }, async () => {
    const machines = [box, world.machine('second')]
    const names = ['a', 'deep/b', 'deep/c']
    /** A version is 20,000 equal lines, so a part or a mixture of two shows. */
    const lines = 20_000
    const versions = new Set()
    const edit = (machine, name) => {
      const version = `v${versions.size}`.padEnd(20, '.')
      versions.add(version)
      machine.write({ [`crowd/${name}`.replace(/[^/]*$/, '.keep')]: '' })
      writeFileSync(join(machine.root, 'next'), `${version}\n`.repeat(lines))
      renameSync(join(machine.root, 'next'), join(machine.folder, 'crowd', name))
    }
    const expectWhole = (counted) => {
      const [, count, version] = /^ *(\d+) (\S+)$/.exec(counted) ?? []
      expect([counted, Number(count), versions.has(version)]).toEqual([counted, lines, true])
    }
    const countOf = (file) => execFileSync('uniq', ['-c', file], { encoding: 'utf8' }).trimEnd()
    for (const machine of machines) for (const name of names) edit(machine, name)
    expect((await box.sh('true', ['--sync'])).status).toBe(0)
    // Collects the earlier tests' job, which would stop a sync after a `cp`.
    expect((await box.cli(['run', '--id', box.id, '--sync-back'])).status).toBe(0)
    const read = `for name in ${names.join(' ')}; do uniq -c crowd/$name; done`
    let successes = 0
    const work = async (client) => {
      let state = seed * 8 + client + 1
      const pick = (count) => Math.floor(((state = (state * 48_271 + 11) % 2_147_483_647) / 7) % count)
      const machine = machines[client % 2]
      const copy = join(machine.root, `copy-${client}`)
      for (let step = 0; step < Number(process.env.LEASEHOLD_BOX_STEPS ?? 3); step += 1) {
        const name = names[pick(names.length)]
        edit(machine, name)
        const sync = ['run', '-q', '--id', box.id, '--sync', '--', 'sh', '-c', read]
        const words = [sync, sync, ['cp', `crowd/${name}`, `${box.id}:crowd/${name}`], ['cp', `${box.id}:crowd/${name}`, copy]][pick(4)]
        const { child, ended } = machine.start([executable, ...words])
        const [fault, afterMs] = [['none', 'none', 'none', 'SIGKILL', 'SIGINT', 'cut'][pick(6)], pick(3000)]
        const isLate = await Promise.race([ended.then(() => true), sleep(afterMs, false)])
        if (!isLate && fault === 'cut') world.ssh.cut()
        else if (!isLate && fault !== 'none') child.kill(fault)
        const { status, out } = await ended
        if (status !== 0) continue
        successes += 1
        if (words === sync) expect(out.trimEnd().split('\n').map(expectWhole)).toHaveLength(names.length)
        if (words.at(-1) === copy) expectWhole(countOf(copy))
      }
    }
    await Promise.all([0, 1, 2, 3, 4, 5, 6, 7].map(work))
    const { folder } = world.ssh.access
    for (const name of names) expectWhole(countOf(join(folder, 'crowd', name)))
    for (const machine of machines) {
      expect(await machine.sh('true', ['--sync'])).toMatchObject({ status: 0 })
      for (const name of names) expect(countOf(join(folder, 'crowd', name))).toBe(countOf(join(machine.folder, 'crowd', name)))
    }
    const inBox = (pid) => {
      try {
        return readFileSync(`/proc/${pid}/environ`, 'utf8').split('\0').includes(`HOME=${world.ssh.home}`)
      } catch {
        return false
      }
    }
    await expect.poll(() => readdirSync('/proc').filter(inBox)).toEqual([])
    expect(readdirSync(folder, { recursive: true }).filter((path) => /\.leasehold-(?!tree)/.test(path))).toEqual([])
    expect(successes).toBeGreaterThan(0)
  })
})
