/** Each way in which a command can end, on one kind of box. */
import { once } from 'node:events'
import { join } from 'node:path'
import { DatabaseSync } from 'node:sqlite'
import { buffer } from 'node:stream/consumers'
import { setTimeout as sleep } from 'node:timers/promises'
import { afterAll, beforeAll, expect, it, vi } from 'vitest'
import { openBox } from '../../src/library/index.ts'
import { sh } from '../library/suite.ts'
import { openWorld } from '../library/world.ts'
import { tier } from '../support/tiers.ts'
import { callers } from './callers.ts'

/** Like a test runner, it answers a shutdown with status 0. */
const polite = sh("trap 'exit 0' TERM; echo ready; while :; do sleep 0.2; done")
const ttlSeconds = 900

export const removeShell = (box) => box.exec(['rm', '/bin/sh'])

const passTtl = ({ root }) => {
  const database = new DatabaseSync(join(root, 'leasehold.db'), { timeout: 10_000 })
  database.exec(`update clock set offset_ms = offset_ms + ${(ttlSeconds + 60) * 1000}`)
  database.close()
}

/** Runs two minutes of the connection's timer at once. OpenSSH has a timer of its own, so there they really pass. */
const stall = (world, _box, intervals) => {
  world.stall()
  for (const [tick, ms] of intervals) for (let passed = 0; ms === 15_000 && passed < 120_000; passed += ms) tick()
}

/** `fault` happens once the command has printed. `needs` names what the kind of box must offer. A row that `spoils` ends its box. */
const rows = {
  ...Object.fromEntries([0, 1, 2, 125, 126, 137, 255].map((status) => [`status ${status}`, { words: sh(`exit ${status}`), is: status }])),
  'a missing program': { words: ['no-such-program'], is: 127 },
  'TERM to its own group': { words: sh("trap 'exit 0' TERM; kill -TERM 0; sleep 600"), is: 0 },
  'KILL to its own group': { words: sh('kill -KILL 0'), is: 137 },
  'no start': {
    words: ['true'],
    before: (world, box) => world.breakStart(box),
    is: expect.stringMatching(/^(start_failed|box_unreachable)$/),
    spoils: true,
  },
  'the TTL': { fault: passTtl, is: 'lease_ended', spoils: true },
  'a stop from elsewhere': { fault: (world, { id }) => world.cli(['stop', id, '--no-wait']), is: 'lease_ended', spoils: true },
  'a killed box': { fault: (world, box) => world.kill(box), is: 'box_dead', spoils: true },
  'a restarted box': { needs: 'restart', fault: (world, box) => world.restart(box), is: 'box_dead' },
  'a cut connection': { needs: 'cut', fault: (world) => world.cut(), is: 'connection_lost' },
  'a silent connection': { needs: 'stall', fault: stall, is: 'connection_lost', spoils: true },
}

/** @param merge the rows that each merge runs, with their callers. The release tier runs all rows through the handle. */
export const endsTruthfully = (prepare, merge = {}) => {
  let world, box
  const close = async () => {
    await box?.release()
    box = null
    world.repair?.()
  }
  const open = async () => {
    box ??= await openBox({ ...world.options, ttlSeconds })
    await box.sync(world.folder)
  }
  beforeAll(async () => {
    world = await openWorld('brokered', prepare)
  })
  afterAll(async () => {
    await close()
    await world.close()
  })

  it('lets a background job that prints outlive its shell, without waiting for it', async () => {
    await open()
    const job = 'until [ -e go ]; do sleep 0.1; done; seq 200000 && seq 200000 >&2 && echo alive > survived'
    expect(await box.exec(sh(`(${job}) & echo started`))).toMatchObject({ exitCode: 0, stdout: 'started\n' })
    await box.writeFile('go', '')
    await expect.poll(async () => String(await box.readFile('survived'))).toBe('alive\n')
  })

  it.runIf(tier === 'release')('delivers all output to a slow reader', async () => {
    await open()
    const size = 4e6
    const { stdout, outcome } = await callers.handle(world, box.id, sh(`head -c ${size} /dev/zero`))
    let received = 0
    for await (const chunk of stdout) {
      const pauses = Math.floor((received + chunk.length) / 5e5) - Math.floor(received / 5e5)
      received += chunk.length
      // Longer than Docker waits for the output of a program that has exited.
      await sleep(pauses * 3000)
    }
    expect([received, await outcome]).toEqual([size, 0])
  })

  const chosen = tier === 'release' ? Object.keys(rows).map((name) => [name, 'handle']) : Object.entries(merge)
  it.for(chosen)('reports %s through %s', async ([name, caller], { skip, onTestFinished }) => {
    const { words = polite, needs, before, fault, is, spoils } = rows[name]
    if (needs && !world[needs]) skip('this kind of box has no such fault')
    if (!box) await open()
    if (spoils) onTestFinished(close)
    await before?.(world, box)
    const intervals = vi.spyOn(globalThis, 'setInterval')
    onTestFinished(() => intervals.mockRestore())
    const { stdout, outcome } = await callers[caller](world, box.id, words)
    await (fault ? once(stdout, 'data') : buffer(stdout))
    await fault?.(world, box, [...intervals.mock.calls])
    expect(await outcome).toEqual(is)
    if (is === 'box_dead' && spoils) await expect(box.readFile('any')).rejects.toMatchObject({ code: 'box_dead' })
    if (name === 'a restarted box') expect(await box.exec(['true'])).toMatchObject({ exitCode: 0 })
  })
}
