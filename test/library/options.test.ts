/** What the library refuses, and the `install` key that it shares with `run`. Boxes are `process` boxes in direct mode. */
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { Readable, Writable } from 'node:stream'
import { afterAll, beforeAll, expect, it, onTestFinished, vi } from 'vitest'
import { runCli } from '../../src/cli/main.ts'
import { attachBox, openBox } from '../../src/library/index.ts'
import { onProcess, openWorld } from './world.ts'

let world, box
beforeAll(async () => {
  world = await openWorld('direct', onProcess)
  box = await openBox({ ...world.options, environment: { ...world.options.environment, LEASEHOLD_TOKEN: 'canary' } })
})
afterAll(async () => {
  await world.cli(['stop', box.id, '--reclaim'])
  await box.release()
  await world.close()
})

const cli = async (line, answer?) => {
  const said = { err: '', asked: [] }
  const sink = new Writable({ write: (_chunk, _encoding, done) => done() })
  const status = await runCli(line.split(' '), {
    out() {},
    err: (text) => void (said.err += text),
    environment: world.options.environment,
    folder: world.folder,
    home: world.root,
    colours: false,
    now: Date.now,
    stdio: { stdin: Readable.from([]), stdout: sink, stderr: sink },
    ...(answer && { ask: async (question) => (said.asked.push(question), answer) }),
  })
  return { status, ...said }
}
const refusal = (code, text) => ({ code, message: text instanceof RegExp ? expect.stringMatching(text) : expect.stringContaining(text) })

it('refuses a process box that was not named, and leaves no box', async () => {
  const { environment } = world.options
  await expect(openBox({ environment })).rejects.toMatchObject(refusal('invalid_input', "provider: 'process'"))
  await expect(attachBox(box.id, { environment })).rejects.toMatchObject(refusal('invalid_input', 'without a sandbox'))
  expect(await world.json('list')).toMatchObject([{ cleanup: { state: 'gone' } }, { id: box.id, labels: { lease_token: 'withheld' } }])
  expect((await box.exec(['env'])).stdout).not.toContain('canary')
})

it("ignores the working directory's leasehold.yml, unless it is named", async () => {
  world.write({ 'elsewhere/leasehold.yml': 'misspelt: 1\n' })
  const cwd = vi.spyOn(process, 'cwd').mockReturnValue(join(world.folder, 'elsewhere'))
  onTestFinished(() => cwd.mockRestore())
  await (await attachBox(box.id, world.options)).detach()
  const environment = { ...world.options.environment, LEASEHOLD_CONFIG: 'leasehold.yml' }
  await expect(openBox({ environment })).rejects.toMatchObject(refusal('invalid_input', 'misspelt'))
})

it.each([
  [() => box.exec('ls | wc'), "['sh', '-c', script]"],
  [() => box.exec(['echo', 1]), 'word 1'],
  [() => box.exec(['true'], { timeout: 1 }), 'timeoutMs'],
  [() => box.exec(['true'], { timeoutMs: Number.NaN }), 'timeoutMs must be a number'],
  [() => box.spawn(['true'], { env: { TOKEN: undefined } }), 'env.TOKEN must be a string'],
  [() => box.writeFile('folder/', ''), 'is a folder'],
  [() => box.sync(join(world.root, 'missing')), 'is not a folder'],
  [() => box.tunnel(0), 'from 1 to 65535'],
  [() => box.release({ force: true }), 'unknown option "force"'],
  [() => box.sync(world.root), /^sync needs a git work tree/],
  [() => openBox({ ...world.options, ttlSeconds: '10m' }), 'ttlSeconds must be of type number'],
  [() => openBox({ ...world.options, machine: { imag: 'node' } }), 'did you mean image?'],
  [() => openBox({ ...world.options, labels: { a: 1 } }), 'labels.a must be'],
  [() => openBox({ ...world.options, image: 'node' }), 'did you mean machine.image?'],
  [() => openBox({ ...world.options, ttl: '1h' }), 'did you mean ttlSeconds?'],
  [() => box.exec(['true'], { signal: new AbortController() }), 'signal must be an AbortSignal'],
  [() => box.readFile('file', 'utf8'), 'the options are maxBytes, signal'],
  [() => box.sync(world.folder, { trust: 'false' }), 'trust must be of type boolean'],
  [() => box.sync(world.folder, { exclude: [1] }), 'each pattern of exclude must be'],
  [() => box.download('file', import.meta.filename), 'is not a folder on this machine'],
])('refuses bad input: %#', (call, text) => expect(call()).rejects.toMatchObject(refusal('invalid_input', text)))

it.each(['missing', 'missing/file', '*.missing'])('reports the download of %s as file_not_found', (path) =>
  expect(box.download(path, join(world.root, 'out'))).rejects.toMatchObject({ code: 'file_not_found' }),
)

it('starts nothing with an aborted signal', async () => {
  const [signal, file] = [AbortSignal.abort(new Error('early')), join(world.root, 'touched')]
  const calls = [box.exec(['touch', file], { signal }), box.writeFile(file, '', { signal }), openBox({ ...world.options, signal })]
  expect((await Promise.allSettled(calls)).map(({ reason }) => reason)).toEqual(calls.map(() => signal.reason))
  expect(existsSync(file)).toBe(false)
})

it('reports a lease that was stopped under a command as an error, not a status', async () => {
  const doomed = await openBox(world.options)
  onTestFinished(() => doomed.release())
  const { stdout, exited } = await doomed.spawn(['sh', '-c', 'echo ready; exec sleep 600'])
  await stdout[Symbol.asyncIterator]().next()
  await world.cli(['stop', doomed.id, '--reclaim'])
  await expect(exited).rejects.toMatchObject({ code: 'lease_ended' })
})

it('installs before a job only with approval, which the library shares, and runs no job after a failure', async () => {
  const config = (run, file = 'lock') => `sync: true\ninstall: { run: ${run}, files: [${file}] }\njobs: { test: echo job >> log }\n`
  world.write({ '.leasehold.yml': config('echo install >> log'), lock: 'one', log: '' })
  const log = () => readFileSync(join(world.folder, 'log'), 'utf8').trim().split('\n').join()
  const job = `run --id ${box.id} --reclaim --job test`
  await expect(box.sync(world.folder)).rejects.toMatchObject({ code: 'approval_needed' })
  expect([(await cli(job)).status, log()]).toEqual([2, ''])
  expect(await cli(job, 'y')).toMatchObject({ status: 0, asked: [expect.stringContaining('installs dependencies with')] })
  await box.sync(world.folder)
  await cli(job)
  expect(log()).toBe('install,job,job')

  world.write({ '.leasehold.yml': config('echo broken; exit 3'), log: '' })
  await expect(box.sync(world.folder)).rejects.toMatchObject({ code: 'approval_needed' })
  expect(await cli(`${job} --trust`)).toMatchObject({ status: 125, err: expect.stringContaining('status 3:\nleasehold: broken\n') })
  world.write({ '.leasehold.yml': config('echo install >> log', 'misspelt') })
  expect(await cli(`${job} --trust`)).toMatchObject({
    status: 125,
    err: expect.stringMatching(/was not started:\n.*misspelt is not a file in the box/),
  })
  expect([log(), (await cli(`${job} --trust --no-install`)).status, log()]).toEqual(['', 0, 'job'])
})

it('refuses Windows before it leases anything', async () => {
  const platform = vi.spyOn(process, 'platform', 'get').mockReturnValue('win32')
  const opening = [openBox(world.options), attachBox(box.id, world.options)]
  platform.mockRestore()
  for (const one of await Promise.allSettled(opening))
    expect(one.reason).toMatchObject({ code: 'invalid_input', message: expect.stringContaining('WSL') })
})

it("refuses the reuse name of the command line's box, and passes warnings to the process by default", async () => {
  const emitWarning = vi.spyOn(process, 'emitWarning').mockImplementation(() => {})
  const cwd = vi.spyOn(process, 'cwd').mockReturnValue(world.folder)
  onTestFinished(() => [emitWarning, cwd].forEach((spy) => spy.mockRestore()))
  const options = { ...world.options, reuse: '.', ttlSeconds: 999_999, onWarning: undefined }
  await (await openBox(options)).release()
  expect(emitWarning).toHaveBeenCalledWith(expect.stringContaining('above the cap'), 'LeaseholdWarning')
  await cli('warmup --reuse . --provider process')
  await expect(openBox(options)).rejects.toMatchObject(refusal('invalid_input', "attachBox('.')"))
  await cli('stop --reuse .')
})
