/** The guard's scripts from real user data, in a plain shell against the fake. `system/gcp-guest.test.ts` runs them under systemd. */
import { execFile, execFileSync } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import { promisify } from 'node:util'
import { describe, expect, it, onTestFinished } from 'vitest'
import { bornMs, directBoxes } from '../../../src/plugin/conformance/direct-boxes.ts'
import { refusal } from '../../support/gcp/compute.ts'
import { machineToken, userDataOf } from '../../support/gcp/server.ts'
import { testWorld } from './support.ts'

const curl = execFileSync('sh', ['-c', 'command -v curl'], { encoding: 'utf8' }).trim()

const expiryMs = bornMs + 600_000

const start = async (changes = {}, nowMs = expiryMs + 5000, settings = {}, adapt = (request) => request) => {
  const world = await testWorld(settings)
  const { gcp } = world
  const direct = directBoxes(world)
  const resource = await direct.make(adapt(direct.request(changes, nowMs)))
  const instance = (gcp.machine = gcp.instances.get(resource.immutableId))
  const folder = mkdtempSync(join(tmpdir(), 'lh-gcp-guard-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  for (const { path, content } of JSON.parse(userDataOf(instance).replace('#cloud-config', '')).write_files)
    writeFileSync(join(folder, basename(path)), content)
  writeFileSync(join(folder, 'curl'), `#!/bin/sh\necho "$*" >> ${folder}/arguments\nexec ${curl} "$@"\n`, { mode: 0o755 })
  const env = { PATH: `${folder}:${process.env.PATH}`, STATE_DIRECTORY: folder }
  /** Runs the guard once, and tells whether the machine still exists. */
  const survives = async () => {
    await promisify(execFile)('sh', [join(folder, 'guest')], { env })
    return gcp.instances.has(gcp.machine.id)
  }
  return { ...world, instance, folder, survives, guard: async () => (await direct.read(resource)).guard }
}

describe('the guard of a GCP machine', () => {
  it('deletes an expired machine by id, with its token in no argument and a time limit on every request', async () => {
    const { gcp, instance, folder, survives } = await start()
    expect(await survives()).toBe(false)
    const own = gcp.calls.filter(({ token }) => token === machineToken).map(({ method, path }) => `${method} ${basename(path)}`)
    expect(own).toEqual(['GET', 'GET', 'DELETE'].map((method) => `${method} ${instance.id}`))
    const commands = readFileSync(join(folder, 'arguments'), 'utf8').trim().split('\n')
    expect(commands.filter((line) => line.includes(machineToken) || !line.includes('--max-time'))).toEqual([])
  })

  it('honours a heartbeat that arrives between its two reads', async () => {
    const { gcp, instance, survives } = await start()
    let reads = 0
    gcp.inject(({ token }) => void (token === machineToken && ++reads === 2 && (instance.labels.expires_at = '1600000000')))
    expect([await survives(), reads]).toEqual([true, 2])
  })

  it.each([
    ['this boot', readFileSync('/proc/sys/kernel/random/boot_id', 'utf8').trim(), false],
    ['an earlier boot', 'earlier', true],
  ])('after a run 700 s ago in %s, the machine survives: %s', async (_name, boot, expected) => {
    const { folder, survives } = await start({}, bornMs)
    expect(await survives()).toBe(true)
    const [clock, age, since] = readFileSync(join(folder, 'age'), 'utf8').trim().split(' ')
    writeFileSync(join(folder, 'age'), `${clock} ${age} ${boot}/${Number(basename(since)) - 700}\n`)
    expect(await survives()).toBe(expected)
  })

  it.each(['us-central1-a', 'us-central1-b'])('on a copy in %s deletes neither machine', async (zone) => {
    const { gcp, instance, survives } = await start()
    gcp.machine = gcp.add(zone, { ...instance, name: 'copy', disks: [] })
    expect([await survives(), gcp.instances.size]).toEqual([true, 2])
  })

  it.each([
    ['GET', 'the tags cannot be read'],
    ['DELETE', 'the machine could not delete itself'],
  ])('reports a denied %s, and retries on its next run', async (denied, why) => {
    const { gcp, survives, guard } = await start()
    const restore = gcp.inject(({ method, token }) => token === machineToken && method === denied && refusal(403, 'forbidden', 'Denied.'))
    expect([await survives(), await guard()]).toEqual([true, { kind: 'unarmed', why: expect.stringContaining(why) }])
    restore()
    expect(await survives()).toBe(false)
  })

  it.each([
    ['a foreign disk that would be deleted with it', {}, true],
    ['no foreign disk', { disk: null }, false],
    ['only a local SSD', { disk: { type: 'SCRATCH', source: undefined } }, false],
    ['a foreign disk that survives it', { disk: { autoDelete: false } }, false],
    ['a foreign disk, but no watcher', { isWatched: false }, false],
    ['a foreign disk, but a scratch label', { scratchLabel: 'ci=true' }, false],
  ])('of a machine with %s', async (_name, { disk = {}, isWatched = true, scratchLabel }, isSpared) => {
    const adapt = (request) => ({ ...request, direct: { ...request.direct, isWatched }, config: { ...request.config, scratchLabel } })
    const { instance, survives, guard } = await start({}, undefined, {}, adapt)
    if (disk) instance.disks.push({ source: instance.disks[0].source.replace(/[^/]+$/, 'theirs'), autoDelete: true, ...disk })
    expect(await guard()).toEqual(isSpared ? { kind: 'unarmed', why: expect.stringContaining('theirs') } : { kind: 'armed' })
    expect(await survives()).toBe(isSpared)
  })

  it('is unarmed without a service account', async () => {
    const { survives, guard } = await start({}, undefined, { guardServiceAccount: null })
    expect([await survives(), await guard()]).toEqual([true, { kind: 'unarmed', why: expect.stringContaining('guardServiceAccount') }])
  })
})
