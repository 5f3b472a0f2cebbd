/** `leasehold tunnel` beside `ssh -L`, to a real sshd behind a relay with a 40 ms round trip and 200 Mbit/s. */
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { connect, createServer } from 'node:net'
import { join } from 'node:path'
import { buffer } from 'node:stream/consumers'
import { openClaims } from '../../src/store/claims.ts'
import { startSshLease } from '../cli/boxes/ssh-lease.ts'
import { freePort } from '../support/coordinator.ts'
import { until } from '../support/until.ts'
import { installedProgram } from './commands.ts'
import { placeFor } from './served.ts'
import { median, ratio, rounds, type BenchDatabase, type Row } from './shared.ts'

export const tunnel = async (database: BenchDatabase): Promise<Row[]> => {
  if (database.name !== 'sqlite') return []
  const { data, remove } = placeFor(database)
  const world = await startSshLease(data, { delayMs: 20, bytesPerMs: 25_000 })
  const box = world.machine('client')
  const server = createServer((socket) => socket.on('error', () => {}).once('data', (size) => socket.end(Buffer.alloc(Number(size)))))
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const [target, ours, theirs] = [server.address().port, await freePort(), await freePort()]
  const { port, user, hostKey } = world.ssh.access
  writeFileSync(join(data, 'known'), `[127.0.0.1]:${port} ${hostKey}\n`)
  const login = [
    '-F',
    '/dev/null',
    '-i',
    openClaims(box.root).privateFiles(box.id).sshKey,
    `-oUserKnownHostsFile=${data}/known`,
    '-p',
    `${port}`,
  ]
  const programs = [
    box.start([installedProgram(), 'tunnel', box.id, `${ours}:${target}`]),
    box.start(['ssh', ...login, '-N', '-L', `${theirs}:127.0.0.1:${target}`, `${user}@127.0.0.1`]),
  ]
  const timed = async (local: number, bytes: number): Promise<number> => {
    const start = performance.now()
    const socket = connect({ port: local, host: '127.0.0.1', noDelay: true })
    socket.write(String(bytes))
    if ((await buffer(socket)).length !== bytes) throw new Error('the response is incomplete')
    return performance.now() - start
  }
  const compare = async (what: string, bytes: number): Promise<Row> => {
    const [ms, sshMs] = [[], []]
    for (let round = 0; round < 3 * rounds; round++) {
      sshMs.push(await timed(theirs, bytes))
      ms.push(await timed(ours, bytes))
    }
    const figures = { ms: Math.round(median(ms)), sshMs: Math.round(median(sshMs)), ratioToSsh: ratio(ms, sshMs) }
    return { bench: 'tunnel', database: '-', what, target: '1.25', figures }
  }
  try {
    for (const local of [ours, theirs]) await until(() => timed(local, 1).catch(() => false), 'the tunnel listens')
    return [await compare('connect, and one request', 1), await compare('receive 20 MB', 20e6)]
  } finally {
    for (const { child } of programs) child.kill()
    server.close()
    await world.close()
    remove()
  }
}
