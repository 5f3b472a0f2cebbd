/** The real executable against the fake Daytona, with a real sshd as its gateway. */
import { execFileSync } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { mkdtempSync, readdirSync, readFileSync, realpathSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, it } from 'vitest'
import { closeShared } from '../../src/lib/remote/shared-ssh.ts'
import { sshKeyPair } from '../../src/lib/ssh-key.ts'
import { openClaims } from '../../src/store/claims.ts'
import { boxAt } from '../cli/boxes/box.ts'
import { freePort, killCoordinators, startCoordinator } from '../support/coordinator.ts'
import { apiKey, refusal, startDaytona } from '../support/daytona/fake.ts'
import { startGateway, withGateway } from '../support/daytona/gateway.ts'
import { addBackend, deletionIsVerified, runSynced } from '../support/guest/cloud.ts'
import { commandLines } from '../support/leftovers.ts'
import { until } from '../support/until.ts'

withGateway('daytona', () => {
  const id = 'lh_0123456789ab'
  let root, daytona, gateway, box, coordinator
  beforeEach(async () => {
    root = realpathSync(mkdtempSync(join(tmpdir(), 'lh-daytona-')))
    daytona = await startDaytona()
    gateway = await startGateway(daytona)
  })
  afterEach(async () => {
    await killCoordinators()
    closeShared(openClaims(root).privateFiles(id).folder, 'exit')
    await Promise.all([gateway.stop(), daytona.stop()])
    rmSync(root, { recursive: true })
  })

  const ok = async (...words) => {
    const ran = await box.cli(words)
    expect(ran).toMatchObject({ status: 0 })
    return ran.out
  }
  /** The holder of a brokered lease has no API key. */
  const setUp = async (mode, settings = {}) => {
    const env = { ...daytona.env, LEASEHOLD_DATA: root }
    box = boxAt(root, id, mode === 'direct' ? env : { ...env, DAYTONA_API_KEY: '' })
    if (mode === 'brokered') coordinator = await startCoordinator({ data: root, port: await freePort(), env })
    await ok(...addBackend('daytona', { endpoint: daytona.endpoint, folder: gateway.folder, visibilitySeconds: 0, ...settings }))
  }
  const warmUp = () => ok('warmup', '--provider', 'daytona', '--id', id)

  it.each(['brokered', 'direct'])('runs a command on the synced work tree, %s, and deletes the sandbox', async (mode) => {
    await setUp(mode)
    const token = await runSynced(box, root, 'daytona', { user: 'nobody', folder: gateway.folder })
    expect(token === '').toBe(mode === 'direct')
    await deletionIsVerified(box, root)
    expect(daytona.sandboxes.size).toBe(0)
  })

  it("fails a lease that the organization's maximum lifespan would cut short, and grants one that fits", async () => {
    await setUp('brokered')
    daytona.longestMinutes = 60
    const refused = await box.cli(['warmup', '--provider', 'daytona'])
    expect([refused.status, refused.err]).toEqual([1, expect.stringContaining('Use --ttl 55m or less')])
    await until(() => daytona.sandboxes.size === 0, 'the sandbox is deleted')
    await ok('warmup', '--provider', 'daytona', '--ttl', '55m')
  })

  it('carries input, both outputs, signals and a terminal, and keeps the token out of the process list', async () => {
    await setUp('brokered')
    await warmUp()
    const input = randomBytes(1_000_000)
    const echoed = await box.sh('cat; echo problem >&2; exit 3', ['-q'], { input })
    expect([echoed.status, echoed.err, echoed.out === input.toString('latin1')]).toEqual([3, 'problem\n', true])
    expect(await box.start(['sh', '-c', '"$@" yes | head -1', 'sh', ...box.prefix]).ended).toMatchObject({ out: 'y\n' })
    // The box has sent more than the client has counted when this reader leaves.
    await box.start([
      'sh',
      '-c',
      '"$@" sh -c "seq 200000; touch sent" | until [ -e "$0/sent" ]; do sleep 0.1; done',
      gateway.folder,
      ...box.prefix,
    ]).ended
    const sessions = () => commandLines().some((line) => line.includes(join(gateway.folder, '../../relay')))
    await until(() => !sessions(), 'no session is left in the sandbox')

    const running = box.start([...box.prefix, 'sh', '-c', 'sleep 60 & trap "kill -KILL $!; echo caught; exit 9" TERM; echo ready; wait'])
    await running.printed('ready')
    const [token] = daytona.tokens.values()
    expect(sessions()).toBe(true)
    expect(commandLines().filter((line) => line.includes(token) && !line.startsWith('sshd'))).toEqual([])
    daytona.tokens.clear()
    running.child.kill('SIGTERM')
    expect(await running.ended).toMatchObject({ out: 'ready\ncaught\n' })

    daytona.tokens.set([...daytona.sandboxes.keys()][0], token)
    const script = 'stty size; until [ "$(stty size)" = "40 77" ]; do sleep 0.1; done; read -r word; echo "got $word"; exit 4'
    const line = `tty > ${root}/tty; stty rows 33 cols 77; ${box.prefix.join(' ')} sh -c '${script}'`
    const terminal = box.start(['script', '-qec', line, '/dev/null'])
    await terminal.printed('33 77')
    execFileSync('stty', ['-F', readFileSync(join(root, 'tty'), 'utf8').trim(), 'rows', '40'])
    terminal.child.stdin.write('hello\n')
    expect(await terminal.ended).toMatchObject({ status: 4, out: expect.stringContaining('got hello') })
  })

  it('refuses a gateway with another host key, and reports a rejected token without showing it', async () => {
    await setUp('brokered', { sshHostKeys: sshKeyPair(randomBytes(32)).publicKey })
    await warmUp()
    expect(await box.sh('true')).toMatchObject({ status: 125, err: expect.stringContaining('unexpected host key') })
    daytona.tokens.values = () => []
    await ok('stop', id)
    await ok('backend', 'update', 'daytona', '--set', `sshHostKeys=${daytona.gateway.hostKeys[0].split(/\s/, 2).join(' ')}`)
    const refused = await box.cli(['run', '--provider', 'daytona', '--', 'true'])
    expect(refused).toMatchObject({ status: 125, err: expect.stringContaining('[token]@127.0.0.1: Permission denied') })
  })

  it('gets a new token when the gateway refuses a revoked one', async () => {
    await setUp('direct')
    await warmUp()
    daytona.tokens.clear()
    expect(await box.sh('echo ran', ['-q'])).toEqual({ status: 0, out: 'ran\n', err: '' })
  })

  it('passes doctor, backend test and cleanup without a coordinator', async () => {
    await setUp('direct')
    expect(await ok('doctor', '--provider', 'daytona')).toContain('the API key may create and delete sandboxes')
    await ok('backend', 'test', 'daytona', '--yes')
    await warmUp()
    expect(await ok('cleanup', '--provider', 'daytona', '--dry-run')).toContain('it has not expired')
    expect(daytona.sandboxes.size).toBe(1)
  })

  it('does not call a hidden sandbox deleted, in backend test, run or stop', async () => {
    await setUp('direct')
    daytona.deletionsFail = true
    const tested = await box.cli(['backend', 'test', 'daytona', '--yes'])
    expect(tested).toMatchObject({ status: 1, out: expect.stringMatching(/^failed +delete.*hidden.*the runner is unreachable/m) })
    const ran = await box.cli(['run', '--provider', 'daytona', '--', 'true'])
    expect(ran).toMatchObject({
      status: 0,
      err: expect.stringMatching(/hid the box .* instead of deleting it: .*the runner is unreachable/),
    })
    await warmUp()
    const stopped = await box.cli(['stop', id])
    expect(stopped).toMatchObject({ status: 0, out: expect.stringContaining('hid its box'), err: expect.stringContaining('unreachable') })
  })

  it('reports a copy and a hidden sandbox, and writes the API key nowhere', async () => {
    await setUp('brokered', { marginSeconds: 0 })
    await warmUp()
    const [sandbox] = daytona.sandboxes.values()
    const copy = daytona.launch({ name: 'a-copy', labels: sandbox.labels })
    await box.cli(['sweep', '--backend', 'daytona'])
    expect(await ok('findings', '--json')).toContain('a-copy')

    daytona.deletionsFail = true
    const faults = [refusal(409, `state change in progress for ${apiKey}`)]
    daytona.inject(({ method }) => method === 'DELETE' && faults.pop())
    await ok('stop', id, '--no-wait')
    await until(async () => JSON.parse(await ok('status', id, '--json')).cleanup.state === 'gone', 'the removal ends', 60_000)
    expect(await ok('receipt', id)).toMatch(/Hidden by the provider, not deleted.*the runner is unreachable/s)
    expect(copy.state).toBe('started')
    const events = await ok('events', '--json')
    // The coordinator renames its temporary mark files at any moment.
    const files = readdirSync(root, { withFileTypes: true }).filter((one) => one.isFile() && !one.name.includes('.mark.'))
    const written = [events, coordinator.log(), ...files.map(({ name }) => readFileSync(join(root, name), 'latin1'))]
    expect(written.join('')).toContain('in progress for [redacted]')
    expect(written.filter((text) => text.includes(apiKey))).toHaveLength(0)
  })
})
