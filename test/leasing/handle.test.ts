/** What the command line and the library get from the lease handle, on `process` boxes in direct mode. */
import { chmodSync, existsSync, linkSync, readFileSync, renameSync, statSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { DatabaseSync } from 'node:sqlite'
import { afterAll, beforeAll, expect, it, onTestFinished, vi } from 'vitest'
import { runCli } from '../../src/cli/main.ts'
import { attachBox, openBox } from '../../src/library/index.ts'
import { sh } from '../library/suite.ts'
import { onProcess, openWorld } from '../library/world.ts'
import { until } from '../support/until.ts'

let world, box
const warnings = []
const onWarning = (text) => warnings.push(text)
const file = (name) => join(world.folder, name)
const cli = async (...words) => {
  const said = []
  const say = (text) => said.push(text)
  const { environment } = world.options
  const status = await runCli(words, { out: say, err: say, environment, folder: world.folder, home: world.root, now: Date.now })
  return { status, text: said.join('') }
}
beforeAll(async () => {
  world = await openWorld('direct', onProcess)
  box = await openBox({ ...world.options, env: { A: 'handle', B: 'handle' }, ttlSeconds: 3600, onWarning })
  await box.sync(world.folder)
})
afterAll(async () => {
  await box.release()
  await world.close()
})

it("leaves a run's box while the library has it open", async () => {
  const running = world.cli(['run', '--slug', 'shared', '--', ...sh('touch began; until [ -e go ]; do sleep 0.05; done')])
  onTestFinished(() => world.cli(['stop', 'shared']))
  await until(() => existsSync(file('began')), 'the run has begun')
  const second = await attachBox('shared', world.options)
  world.write({ go: '' })
  expect(await running).toMatchObject({ status: 0, err: expect.stringContaining('another run is still using') })
  expect(await second.exec(['true'])).toMatchObject({ exitCode: 0 })
  await second.detach()
})

it("sets the handle's variables below those of a command", async () => {
  expect((await box.exec(sh('echo $A $B'), { env: { B: 'command' } })).stdout).toBe('handle command\n')
})

it('warns of a timeout beyond the TTL until the lease is extended', async () => {
  const before = box.endsAt
  await box.exec(['true'], { timeoutMs: 4e6 })
  expect((await box.extend(3600)) - before).toBe(3_600_000)
  await box.exec(['true'], { timeoutMs: 4e6 })
  expect(warnings.splice(0)).toEqual([expect.stringContaining("before the command's timeout")])
})

it('says that the idle timeout still ends an extended lease, unless extend lifts it', async () => {
  expect((await cli('extend', box.id, '--by', '1m')).text).toMatch(/still ends earlier.*idle for 30m.*--idle/)
  expect(await cli('extend', box.id, '--by', '1m', '--idle', '5h')).toEqual({ status: 0, text: expect.not.stringContaining('earlier') })
})

it('hands a detached command and the working folder to the next handle', async () => {
  const first = await attachBox(box.id, { ...world.options, cwd: box.cwd })
  expect(await first.logs()).toBeNull()
  await first.startDetached(sh('pwd; exec sleep 600'))
  await first.detach()
  await expect.poll(() => box.logs()).toEqual({ state: 'running', exitCode: null, output: `${world.folder}\n` })
  await expect(box.startDetached(['true'])).rejects.toMatchObject({ code: 'detached_running', message: expect.not.stringContaining('--') })
  expect([await box.killDetached(), await box.logs()]).toMatchObject([true, { state: 'ended', exitCode: 143 }])
  await expect(attachBox(box.id, { ...world.options, cwd: file('missing') })).rejects.toMatchObject({ code: 'file_not_found' })
})

it('replaces a file through its link and with its mode, but writes in place on request or if it has a second name', async () => {
  world.write({ target: 'old' })
  chmodSync(file('target'), 0o750)
  symlinkSync('target', file('link'))
  const write = async (text, options?) => {
    const before = statSync(file('target'))
    await box.writeFile('link', text, options)
    const { ino, mode } = statSync(file('target'))
    expect([readFileSync(file('target'), 'utf8'), mode]).toEqual([text, before.mode])
    return ino === before.ino ? 'in place' : 'replaced'
  }
  expect([await write('one'), await write('', { inPlace: true })]).toEqual(['replaced', 'in place'])
  linkSync(file('target'), file('second-name'))
  expect(await write('three')).toBe('in place')
})

it('takes the Engine from the given environment', async () => {
  const environment = { ...world.options.environment, LEASEHOLD_DOCKER_HOST: `unix://${world.root}/given.sock` }
  vi.stubEnv('LEASEHOLD_DOCKER_HOST', `unix://${world.root}/inherited.sock`)
  await expect(openBox({ provider: 'docker', environment })).rejects.toThrow('given.sock')
})

it('tries a failed release again, and names no flag for a capped TTL', async () => {
  const other = await openBox({ ...world.options, ttlSeconds: 1e6, onWarning })
  const claim = join(world.root, 'claims', `${other.id}.json`)
  renameSync(claim, `${claim}.away`)
  await expect(other.release()).rejects.toMatchObject({ code: 'claim_refused' })
  renameSync(`${claim}.away`, claim)
  expect(await other.release()).toEqual({ deleted: true })
  expect(warnings.splice(0)).toEqual(['ttlSeconds 1000000 is above the cap and was set to 86400'])
})

it('reminds the next create of an expired box that no program has open, if automatic cleanup is off', async () => {
  const left = await openBox(world.options)
  await left.detach()
  onTestFinished(() => world.cli(['stop', left.id, '--reclaim']))
  const database = new DatabaseSync(join(world.root, 'direct/leasehold.db'), { timeout: 10_000 })
  database.exec('update clock set offset_ms = 86400000')
  database.close()
  const environment = { ...world.options.environment, LEASEHOLD_AUTO_CLEANUP: 'off' }
  await (await openBox({ ...world.options, environment, onWarning })).release()
  expect(warnings).toEqual([expect.stringMatching(`^1 expired lease .*leasehold stop ${left.id}`)])
})
