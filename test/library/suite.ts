/** `leasehold/box` on one kind of box, with or without a coordinator. */
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { DatabaseSync } from 'node:sqlite'
import { buffer } from 'node:stream/consumers'
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest'
import { attachBox, openBox } from '../../src/library/index.ts'
import { until } from '../support/until.ts'
import { openWorld } from './world.ts'

const library = join(import.meta.dirname, '../../src/library/index.ts')
export const sh = (script) => ['sh', '-c', script]

/** A command with two grandchildren, whose pids it writes to the file `name`. */
const family = (name) => sh(`sh -c 'sleep 600 & echo $! >> ${name}; sleep 600 & echo $! >> ${name}; echo ready; wait'; true`)
const survivors = async (box, name) => {
  const script = `test -s ${name} || exit 1; for pid in $(cat ${name}); do ! kill -0 $pid 2> /dev/null || echo $pid; done`
  const { exitCode, stdout } = await box.exec(sh(script))
  expect(exitCode).toBe(0)
  return stdout.split('\n').length - 1
}

/** @param options `deleted`: what a release returns */
export const worksFromCode = (mode, prepare, { hasConnection = true, deleted = true } = {}) => {
  let world
  beforeAll(async () => void (world = await openWorld(mode, prepare)))
  afterAll(() => world?.close())

  describe('an open box', () => {
    let box
    beforeAll(async () => {
      box = await openBox(world.options)
      await box.sync(world.folder)
    })
    afterAll(async () => expect(await box?.release()).toEqual({ deleted }))

    it('returns statuses as results, and passes arguments and variables as they are, without a token', async () => {
      const script = 'printf "%s|" "$1" "$SECRET" "$LEASEHOLD_LEASE_TOKEN$LEASEHOLD_TOKEN" "$PWD"; cat >&2; exit 255'
      const result = await box.exec([...sh(script), 'sh', '$HOME *'], { env: { SECRET: "a'\nb" }, input: 'é', cwd: '/' })
      expect(result).toEqual({ exitCode: 255, stdout: "$HOME *|a'\nb||/|", stderr: 'é', timedOut: false, truncated: false })
      expect(await box.exec(['no-such-program'])).toMatchObject({ exitCode: 127, stderr: expect.stringContaining('not found') })
      expect(await box.exec(sh('exit 125'))).toMatchObject({ exitCode: 125 })
      expect(await box.exec(['seq', '99999'], { maxOutputBytes: 12 })).toMatchObject({ stdout: '99998\n99999\n', truncated: true })
    })

    it('carries binary data through streams, files and copies', async () => {
      const [data, path] = [randomBytes(300_000), "-new/it's [1].bin"]
      const cat = await box.spawn(['cat'])
      cat.stdin.end(data)
      expect([data.equals(await buffer(cat.stdout)), await cat.exited]).toEqual([true, { exitCode: 0, timedOut: false }])
      await box.writeFile(path, data)
      await box.download('-new', join(world.root, 'out'))
      expect(data.equals(readFileSync(join(world.root, 'out', path)))).toBe(true)
      await box.upload(join(world.root, 'out/-new'), 'again')
      expect(data.equals(await box.readFile(`again/${path}`))).toBe(true)
      await expect(box.readFile(path, { maxBytes: data.length - 1 })).rejects.toMatchObject({ code: 'transfer_failed' })
      await expect(box.readFile('missing')).rejects.toMatchObject({ code: 'file_not_found' })
    })

    it('brings its edits back to the work tree', async () => {
      await box.exec(sh('rm -rf ./-new again; echo made > returned'))
      const written = box.cwd === world.folder ? [] : ['returned']
      expect(await box.syncBack()).toEqual({
        written,
        deleted: [],
        conflicts: [],
        savedTo: null,
        notReturned: [],
        backups: [],
        message: expect.any(String),
      })
      expect(readFileSync(join(world.folder, 'returned'), 'utf8')).toBe('made\n')
    })

    it('runs 50 commands at once', { timeout: 180_000 }, async () => {
      const numbers = Array.from({ length: 50 }, (_, n) => n)
      const results = await Promise.all(numbers.map((n) => box.exec(sh(`echo ${n}; exit ${n}`))))
      expect(results.map(({ exitCode, stdout }) => [exitCode, stdout])).toEqual(numbers.map((n) => [n, `${n}\n`]))
    })

    it('ends grandchildren on a timeout, an abort and a kill', async () => {
      const aborting = new AbortController()
      const start = async (name, options) => {
        const started = await box.spawn(family(name), options)
        await once(started.stdout, 'data')
        return started
      }
      const [timers, timeoutMs] = [vi.spyOn(globalThis, 'setTimeout'), 654_321]
      const starts = [start('aborted', { signal: aborting.signal }), start('killed'), start('late', { timeoutMs })]
      const [aborted, killed, late] = await Promise.all(starts)
      const [timeOut] = timers.mock.calls.find(([, ms]) => ms === timeoutMs)
      timers.mockRestore()
      expect(await survivors(box, 'aborted')).toBe(2)
      aborting.abort(new Error('enough'))
      await expect(aborted.exited).rejects.toThrow('enough')
      expect(await killed.kill()).toEqual({ exitCode: 143, timedOut: false })
      timeOut()
      expect(await late.exited).toEqual({ exitCode: 124, timedOut: true })
      expect(await Promise.all(['aborted', 'killed', 'late'].map((name) => survivors(box, name)))).toEqual([0, 0, 0])
    })

    it('kills a command, and times one out, whose output is not being read', async () => {
      const killed = await box.spawn(['yes'])
      await once(killed.stdout, 'readable')
      const late = await box.spawn(['yes'], { timeoutMs: 1000 })
      expect(await late.exited).toMatchObject({ timedOut: true })
      expect(await killed.kill()).toEqual({ exitCode: 143, timedOut: false })
      expect(String(killed.stdout.read(4))).toBe('y\ny\n')
    })

    it.runIf(hasConnection)('reports a cut connection as an error, repeats nothing, and connects again', async () => {
      const command = await box.spawn(sh('echo once >> runs; echo ready; until [ -e go ]; do sleep 0.1; done'))
      await once(command.stdout, 'data')
      world.cut()
      // A call that races with the cut may fail too.
      await until(
        () =>
          box.writeFile('go', '').then(
            () => true,
            () => false,
          ),
        'the box is reachable',
      )
      await expect(command.exited).rejects.toMatchObject({ name: 'BoxError', code: 'connection_lost' })
      expect((await box.exec(['cat', 'runs'])).stdout).toBe('once\n')
    })

    it('installs once for parallel syncs, and again after a change or a failure', async () => {
      const run = 'echo x >> installs; sleep 0.3; cat lock; [ "$(cat lock)" != bad ]'
      world.write({ '.leasehold.yml': `install: ${JSON.stringify({ run, files: ['lock'] })}\n`, lock: 'one' })
      const sync = () => box.sync(world.folder, { trust: true })
      const count = async () => (await box.readFile('installs')).length / 2
      await Promise.all([sync(), sync(), sync()])
      expect(await count()).toBe(1)
      world.write({ lock: 'bad' })
      await expect(sync()).rejects.toMatchObject({ code: 'install_failed', message: expect.stringMatching(/status 1:\nbad$/) })
      world.write({ lock: 'one' })
      await sync()
      expect(await count()).toBe(3)
    })

    it('is shared with a second holder, which leaves it active', async () => {
      const second = await attachBox(box.id, world.options)
      expect((await second.exec(sh('echo $LEASEHOLD_LEASE_ID'))).stdout).toBe(`${box.id}\n`)
      const running = await second.spawn(sh('echo ready; sleep 600'))
      await once(running.stdout, 'data')
      await second[Symbol.asyncDispose]()
      await expect(running.exited).rejects.toMatchObject({ code: 'box_closed' })
      await expect(second.exec(['true'])).rejects.toMatchObject({ code: 'box_closed' })
      expect((await box.exec(['true'])).exitCode).toBe(0)
    })
  })

  const startCaller = (text, idleTimeoutSeconds = 600) => {
    const options = JSON.stringify({ ...world.options, idleTimeoutSeconds })
    const program = `const box = await (await import(${JSON.stringify(library)})).openBox(${options})\n${text}`
    const caller = world.start([process.execPath, '--input-type=module', '-e', program])
    onTestFinished(() => void caller.child.kill('SIGKILL'))
    return caller
  }

  it('prints nothing, handles no signal, and lets its caller exit after a release', async () => {
    const { ended } = startCaller(`const { stdout } = await box.spawn(['sh', '-c', 'yes | head -c 5000000; sleep 600'])
      await new Promise((resolve) => stdout.once('readable', resolve))
      await box.tunnel(8080)
      const handlers = process.eventNames().filter((name) => String(name).startsWith('SIG'))
      console.log(JSON.stringify([handlers, await box.release()]))`)
    const { status, out, err } = await ended
    expect([status, err, JSON.parse(out)]).toEqual([0, '', [[], { deleted }]])
  })

  it('deletes the box of a killed caller when it expires, and not before', async () => {
    const caller = startCaller(
      `const { stdout, exited } = await box.spawn(['sh', '-c', 'echo $$; exec sleep 600'])
      stdout.once('data', () => console.log(box.id))
      await exited`,
      mode === 'direct' ? 12 : 600,
    )
    await caller.printed('\n')
    const id = caller.said.out.trim()
    const reason = async (...more) => (await world.json('cleanup', ...more)).decisions.find(({ leaseID }) => leaseID === id).reason
    if (mode === 'direct') await until(async () => (await reason('--dry-run')) === 'in_use', 'a heartbeat marks the box as running')
    caller.child.kill('SIGKILL')
    await caller.ended
    const database = new DatabaseSync(join(world.root, mode === 'direct' ? 'direct' : '', 'leasehold.db'), { timeout: 10_000 })
    onTestFinished(() => database.close())
    const passes = (minutes) => database.exec(`update clock set offset_ms = ${minutes * 60_000}`)
    const lease = () => world.json('status', id)
    if (mode === 'direct') {
      passes(11 * 60)
      expect(await reason()).toBe('in_use')
      passes(13 * 60)
      expect(await reason()).toBe('stale')
    } else {
      // A gap in the replicas' heartbeats is downtime, which extends idle deadlines. This replica's heartbeat covers the skipped time.
      database.exec(`insert into replicas (id, host, machine_id, boot_id, pid_namespace, pid, pid_start, version, started_at, alive_at, stopped_at)
        select 'other', '', '', '', '', 0, '', version, started_at, alive_at + 3600000, alive_at from replicas limit 1`)
      passes(5)
      expect(await lease()).toMatchObject({ state: 'active' })
      passes(11)
    }
    await until(async () => (await lease()).cleanup.state === 'gone', 'the deletion is verified')
    expect(await lease()).toMatchObject({ state: 'expired' })
  })
}
