/** The scripts of `cp` and `tunnel`, with a folder of this machine as the box. */
import { execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdirSync, rmSync, symlinkSync } from 'node:fs'
import { connect, createServer } from 'node:net'
import { join } from 'node:path'
import { buffer } from 'node:stream/consumers'
import { afterEach, beforeEach, expect, it, onTestFinished } from 'vitest'
import { copyIn, copyOut } from '../../src/box/transfer/copy.ts'
import { withSpareRelay } from '../../src/box/tunnel/carriers.ts'
import { findRelay, startRelay } from '../../src/box/tunnel/forward.ts'
import { freePort } from '../support/coordinator.ts'
import { until } from '../support/until.ts'
import { busyBox, localBox } from './boxes/local.ts'
import { leaseView, startCoordinator } from './coordinator.ts'
import { sandbox } from './run-cli.ts'

let place, root, how, busy
const shell = (script) => execFileSync('sh', ['-ec', script], { cwd: root, encoding: 'utf8' })
beforeEach(() => {
  place = sandbox('none')
  root = place.root
  busy = undefined
  shell('mkdir -p from/dir/sub to/there; echo a > from/a.txt; echo b > from/dir/sub/b; chmod 700 from/dir/sub/b; echo old > to/file')
  const protection = { environment: process.env, sentFrom: () => new Map(), backups: join(root, 'replaced') }
  how = (side, more = {}) => ({ box: localBox(join(root, side), { ...process.env, HOME: join(root, side) }), protection, ...more })
})
afterEach(() => place.remove())

const directions = {
  in: (source, to) => copyIn(how('to', { intoFolder: to.endsWith('/') }), `${root}/from/${source}`, to),
  out: (source, to) => copyOut(how('from', { intoFolder: to.endsWith('/') }), source, join(root, 'to', to)),
}

for (const [direction, copy] of Object.entries(directions))
  it(`copies ${direction} like cp -R, and never replaces a file with a folder`, async () => {
    for (const pair of ['a.txt renamed', 'a.txt there', 'a.txt new/', 'dir named', 'dir there', 'dir/. there'])
      await copy(...pair.split(' '))
    await expect(copy('dir', 'file')).rejects.toThrow(/not a (folder|directory)/)
    expect(shell('cat to/file')).toBe('old\n')
    await copy('a.txt', 'file')
    expect(shell('cd to; cat file; find . -type f | LC_ALL=C sort; find named -type f -perm 700').split('\n')).toEqual(
      'a ./file ./named/sub/b ./new/a.txt ./renamed ./there/a.txt ./there/dir/sub/b ./there/sub/b named/sub/b '.split(' '),
    )
  })

const withBusyBox = (source, to) => copyIn({ box: (busy ??= busyBox(join(root, 'to'), root)) }, `${root}/from/${source}`, to)

for (const [direction, copy] of Object.entries({ ...directions, ...(existsSync('/bin/busybox') && { 'in with BusyBox': withBusyBox }) }))
  it(`keeps the mode of an existing destination when it copies ${direction}`, async () => {
    shell(`cd from; for name in 'x y' shared linked new; do echo new > "dir/$name"; done; ln dir/new dir/twin; chmod 644 a.txt dir/new
      cd ../to; mkdir -m 700 dir; for name in there/a.txt 'dir/x y' dir/shared target; do echo old > "$name"; done
      chmod 600 file there/a.txt 'dir/x y' target; chmod 666 dir/shared; ln -s ../target dir/linked`)
    for (const pair of ['a.txt file', 'a.txt there', 'a.txt fresh', 'dir .']) await copy(...pair.split(' '))
    const modes = (names) => shell(`cd to; stat -L -c %a ${names}`).trim().split('\n').join(' ')
    expect(modes("file there/a.txt dir 'dir/x y' dir/linked dir/shared")).toBe('600 600 700 600 600 666')
    expect(modes('fresh dir/new dir/sub/b')).toBe('644 644 700')
    expect(shell("cd to; cat file there/a.txt 'dir/x y' dir/linked")).toBe('a\na\nnew\nnew\n')
    shell('cd to/dir; rm new twin; touch new twin; chmod 600 twin')
    await copy('dir', '.')
    expect(modes('dir/twin')).toBe('600')
    shell('cd to/dir; rm new twin; touch new twin; chmod 600 new')
    await copy('dir', '.')
    expect(modes('dir/new')).toBe('600')
  })

it("applies the box's umask to new files, unless its user is root", async () => {
  for (const [uid, mode] of [
    [0, '644'],
    [1000, '600'],
  ]) {
    shell(
      `mkdir -p bin; echo 'echo ${uid}' > bin/id; printf '#!/bin/sh\\numask 077; exec /bin/sh "$@"' > bin/shell; chmod +x bin/*; chmod 644 from/a.txt`,
    )
    const box = localBox(join(root, 'to'), { PATH: `${root}/bin:${process.env.PATH}` }, `${root}/bin/shell`)
    await copyIn({ box }, `${root}/from/a.txt`, `of-${uid}`)
    expect(shell(`stat -c %a to/of-${uid}`).trim()).toBe(mode)
  }
})

it('refuses a file where the destination must be a folder', async () => {
  shell('echo old > to/file')
  const copy = { box: localBox(join(root, 'to')), intoFolder: true }
  await expect(copyIn(copy, `${root}/from/a.txt`, 'file')).rejects.toThrow('file is not a folder')
})

it('copies nothing in if the existing modes cannot be read', async () => {
  const box = boxWith('tar', 'xargs', 'id')
  await expect(copyIn({ box }, `${root}/from/a.txt`, 'to/file')).rejects.toThrow('a program is missing in the box')
  expect(shell('cat to/file')).toBe('old\n')
})

it('copies out by pattern and from any folder, and creates nothing for a missing source', async () => {
  for (const source of ['~/*.txt', `${root}/from/dir/sub/b`]) await directions.out(source, 'there')
  await expect(directions.out('none/x', 'x')).rejects.toThrow('not a folder in the box')
  await expect(directions.out('none', 'x')).rejects.toThrow('No such file')
  expect(shell('ls -A from to to/there').split(/\s+/).join(' ')).toBe('from: a.txt dir to: file there to/there: a.txt b ')
})

it("leaves a process box's file alone if it is the destination", async () => {
  const same = how('from', { sharesFiles: true })
  const results = [await copyOut(same, 'dir', `${root}/from`), await copyIn(same, `${root}/from/a.txt`, '.')]
  expect(results.map(({ files }) => files)).toEqual([0, 0])
})

it.each(['cp a b', 'cp x:a y:b', 'cp x:a', 'cp x:a y:a .', 'cp missing x:', 'tunnel x 0', 'tunnel x 70000:80', 'tunnel x web'])(
  'refuses "%s" before it looks for the lease',
  async (line) => {
    expect([(await place.run(line.split(' '))).status, existsSync(place.data)]).toEqual([2, false])
  },
)

const boxWith = (...tools) => {
  mkdirSync(join(root, 'bin'))
  for (const tool of [...tools, 'cat', 'sleep', 'grep', 'sh', 'tee', 'wc'])
    symlinkSync(shell(`command -v ${tool}`).trim(), join(root, 'bin', tool))
  return localBox(root, { PATH: join(root, 'bin') })
}
const listening = async (handler) => {
  const server = createServer({ allowHalfOpen: true }, handler)
  onTestFinished(() => void server.close())
  await once(server.listen(0, '127.0.0.1'), 'listening')
  return server.address().port
}

for (const tool of ['perl', 'bash', 'busybox'])
  it.skipIf(!existsSync(`/usr/bin/${tool}`))(
    `forwards binary data with ${tool} until the server closes, and reports a closed port`,
    async () => {
      const box = boxWith(tool)
      expect(await findRelay(box)).toBe(tool)
      const data = Buffer.alloc(1e6, Buffer.from(Array.from({ length: 256 }, (_, at) => at)))
      let port = await listening((socket) => {
        socket.on('data', (chunk) => (socket.write(chunk), socket.bytesRead === data.length && socket.end()))
      })
      const results = []
      const local = await listening((socket) =>
        results.push(
          startRelay(box, tool)
            .carry(port, socket)
            .catch((error) => socket.destroy() && error.message),
        ),
      )
      const client = connect(local, '127.0.0.1')
      client.write(data)
      expect((await buffer(client)).equals(data)).toBe(true)
      port = await freePort()
      await buffer(connect(local, '127.0.0.1'))
      expect(await Promise.all(results)).toEqual([undefined, 'nothing is listening on it'])
    },
  )

for (const tool of ['perl', 'bash', 'busybox'])
  it.skipIf(!existsSync(`/usr/bin/${tool}`))(
    `still carries a client's data with ${tool} after the server has stopped sending`,
    async () => {
      const box = boxWith(tool)
      let received = 0
      const port = await listening((socket) => socket.on('data', ({ length }) => (received += length)).end('hello'))
      const forwarding = []
      const local = await listening((socket) => forwarding.push(startRelay(box, tool).carry(port, socket)))
      const client = connect({ port: local, host: '127.0.0.1', allowHalfOpen: true })
      await once(client.resume(), 'end')
      client.end(Buffer.alloc(1000))
      await Promise.all(forwarding)
      await expect.poll(() => received).toBe(1000)
    },
  )

it.each(['running', 'ended', 'silent'])('carries a connection whole, and opens no other, with a spare relay that is %s', async (state) => {
  const box = boxWith('bash')
  const silent = { ...box, open: async (words) => ({ ...(await box.open(words)), stdin: null }) }
  const relays = []
  const counts = { connections: 0, newRelays: 0 }
  onTestFinished(() => relays.forEach((relay) => relay.cancel()))
  const start = () => {
    relays.push(startRelay(state === 'silent' ? silent : box, 'bash'))
    return relays.at(-1)
  }
  const carry = withSpareRelay(start, (port, socket) => {
    counts.newRelays += 1
    return startRelay(box, 'bash').carry(port, socket)
  })
  const port = await listening((socket) => {
    counts.connections += 1
    socket.once('data', (data) => socket.end(data))
  })
  if (state === 'ended') relays[0].cancel()
  await until(() => relays[0].state !== 'starting', 'the spare has started')
  const carried = []
  const client = connect(await listening((socket) => carried.push(carry(port, socket))), '127.0.0.1')
  client.write('request')
  expect(String(await buffer(client))).toBe('request')
  await Promise.all([...carried, until(() => relays[1].state === 'running', 'another spare waits')])
  expect(counts).toEqual({ connections: 1, newRelays: state === 'running' ? 0 : 1 })
})

it('renews the lease during a tunnel, ends with it, and names a local port that is taken', async () => {
  const coordinator = await startCoordinator()
  onTestFinished(coordinator.close)
  const lease = leaseView({ idleTimeoutSeconds: 1 })
  coordinator.leases.set(lease.id, lease)
  const tunnel = (ports) => place.run(['tunnel', lease.id, ports, '--url', coordinator.url])
  expect(await tunnel(`${await listening()}:80`)).toMatchObject({ status: 1, err: expect.stringContaining('or any with :80') })
  const last = coordinator.calls('POST', /heartbeat$/).length + 3
  const refusal = { status: 409, body: { error: 'lease_expired', message: 'TTL reached' } }
  coordinator.override = () => (coordinator.calls('POST', /heartbeat$/).length === last ? refusal : null)
  expect(await tunnel(':80')).toEqual({
    status: 1,
    out: expect.stringContaining('Forwarding'),
    err: expect.stringContaining('TTL reached'),
  })
})

it('finds no way to forward in a box without these programs', async () => {
  expect(await findRelay(boxWith())).toBeNull()
})

it('does not forward with bash in a box without tee', async () => {
  const box = boxWith('bash')
  rmSync(join(root, 'bin', 'tee'))
  expect(await findRelay(box)).toBeNull()
})
