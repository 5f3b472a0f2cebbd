/** A direct box that a prune has left with its volumes gets a new network and new containers, under the same lease. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import { sh } from '../cli/boxes/checkout.ts'
import { executable } from '../support/coordinator.ts'
import { startDockerProxy } from '../support/docker-proxy.ts'
import { dockerEngine, withOwnDocker } from '../support/services/docker-suite.ts'
import { startDocker } from '../support/services/docker.ts'
import { startPodman } from '../support/services/podman.ts'
import { cache, clientImage, db, importServiceImages } from '../support/services/service-images.ts'
import { tier } from '../support/tiers.ts'
import { patience } from '../support/until.ts'
import { openComputer, slow } from './world.ts'

const psql = (query) => `PGPASSWORD=${db.env.POSTGRES_PASSWORD} psql -h db -U postgres -qAtc "${query}"`
const select = `run -- ${psql('select * from notes')}`
const services = { db: { ...db, ready: 'pg_isready -q' } }

/** A work tree whose client reaches the Engine through a proxy. */
const open = async (settings = {}, backend = []) => {
  const engine = await dockerEngine()
  const proxy = await startDockerProxy(engine.host)
  onTestFinished(() => proxy.close())
  const computer = await openComputer('direct', { host: engine.host, image: clientImage })
  const { root, ok, docker, pass } = computer
  for (const setting of [`host=${proxy.host}`, ...backend]) await ok(`backend update boxes --set ${setting}`)
  writeFileSync(join(root, 'a/.leasehold.yml'), JSON.stringify({ sync: true, reuse: true, ...settings }))
  sh(join(root, 'a'), 'git init -q -b main; git add .; git commit -qm one')
  await ok('warmup --trust')
  const lease = await computer.json('status .')
  const prune = async (what) => {
    // Podman has no build cache to prune, and says so last. It removes a box only once an earlier prune has removed its services.
    for (let round = 0; round < 2; round += 1) await docker(what, 'prune', '--force').catch(() => {})
  }
  onTestFinished(async () => {
    const ids = await docker('ps', '--all', '--quiet', '--filter', 'label=leasehold.service')
    if (ids !== '') await docker('rm', '--force', ...ids.split('\n'))
  })
  const sleepAndPrune = async (what) => {
    await pass(40)
    await expect.poll(() => docker('ps', '--quiet')).toBe('')
    await prune(what)
  }
  const parts = async () => {
    const lists = ['ps --all', 'volume ls', 'network ls'].map((list) => `${list} --quiet --filter label=lease=${lease.id}`)
    return (await Promise.all(lists.map((list) => docker(...list.split(' '))))).map((text) => text.split('\n').filter(Boolean).length)
  }
  const expectVerifiedDeletion = async (line = `stop ${lease.id}`, from = 'a') => {
    await ok(line, from)
    await computer.settle()
    expect([(await computer.json(`status ${lease.id}`)).cleanup.state, await parts()]).toEqual(['gone', [0, 0, 0]])
  }
  /** Kills a run when it makes its call with this number, counted from the first that `from` matches. @returns whether it was killed */
  const killRunAt = async (count, from) => {
    const child = spawn(executable, ['run', '--no-sync', '--', 'true'], {
      cwd: join(root, 'a'),
      env: computer.environment,
      stdio: 'ignore',
    })
    let calls = 0
    proxy.before = (call) => {
      if (calls > 0 || from.test(call)) calls += 1
      if (calls < count) return
      child.kill('SIGKILL')
      throw new Error('killed')
    }
    const [, signal] = await once(child, 'close')
    proxy.before = null
    return signal === 'SIGKILL'
  }
  return { ...computer, ...lease, proxy, prune, sleepAndPrune, parts, expectVerifiedDeletion, killRunAt }
}

const openWithRow = async (...more) => {
  const box = await open({ services }, ...more)
  await box.ok(`run -- ${psql('create table notes as select 42')}`)
  return box
}

/** Gives the name of the box's image to another image, until the test ends. */
const moveImage = async (docker) => {
  await docker('tag', clientImage, `${clientImage}-before`)
  await docker('tag', cache.image, clientImage)
  onTestFinished(() => docker('tag', `${clientImage}-before`, clientImage))
}

/** @param killedAfter the prunes after which a repair is killed at each of its calls */
const suite = (killedAfter) =>
  describe('a pruned box', slow, () => {
    beforeAll(async () => importServiceImages((await dockerEngine()).host), slow.timeout)

    it('keeps its lease and its rows through each kind of prune, and its deletion leaves nothing', async () => {
      const { id, ok, cli, json, docker, prune, sleepAndPrune, parts, expectVerifiedDeletion } = await openWithRow()
      const whole = await parts()
      for (const what of ['network', 'system', 'network']) {
        await sleepAndPrune(what)
        expect((await json('status .')).expired.wakes).toBe(true)
        if (what === 'system') expect((await cli('logs . --service db')).err).toMatch(/^[^\n]*service db has no log[^\n]*\n$/)
        const { out, err } = await ok(select)
        expect([out, err.includes('got new ones'), await parts()]).toEqual(['42\n', what === 'system', whole])
      }
      await docker('stop', await docker('ps', '--quiet', '--filter', 'label=leasehold.service=db'))
      await prune('container')
      expect([(await ok(select)).out, (await json('status .')).id]).toEqual(['42\n', id])
      await sleepAndPrune('container')
      await docker('volume', 'rm', ...(await docker('volume', 'ls', '--quiet', '--filter', `label=lease=${id}`)).split('\n'))
      // Only the network of a repair is left.
      await expectVerifiedDeletion()
    })

    it.each([
      ['a new container', [], 'system'],
      ['a read-only root', ['root=readonly'], 'network'],
    ])('runs its setup and install again with %s, and only then', async (_, backend, what) => {
      const install = { run: 'cat /tmp/setup > /tmp/installed; echo once >> installs', files: ['.leasehold.yml'] }
      const { ok, sleepAndPrune } = await open({ install }, [...backend, 'setup=sleep\t1;echo\tready>/tmp/setup'])
      await ok('run -- true')
      await sleepAndPrune(what)
      expect((await ok('run -- cat /tmp/installed installs')).out).toBe('ready\nonce\nonce\n')
      if (what === 'system') await sleepAndPrune('network')
      expect((await ok('run -- cat installs')).out).toBe('once\nonce\n')
    })

    it('keeps its name and its deletion time while the Engine refuses, or lacks the image', async () => {
      const { id, cli, ok, json, proxy, sleepAndPrune } = await open()
      await sleepAndPrune('system')
      const { expired } = await json('status .')
      for (const [when, status, message] of [
        [/GET \S+images\/\S+client/, 404, 'No such image'],
        [/POST \S+networks\/create/, 500, 'no space left on device'],
        [/POST \S+containers\/\w+\/start/, 500, 'resource temporarily unavailable'],
      ]) {
        proxy.lies = [{ when, status, body: { message } }]
        expect(await cli('run -- true')).toMatchObject({ status: 125, err: expect.stringContaining('It keeps its files, so retry') })
        expect(await json('status .')).toMatchObject({ id, expired })
      }
      proxy.lies = []
      await ok('run -- true')
      expect((await json('status .')).id).toBe(id)
    })

    it('is not replaced for a new id of the same image, or for a start that outlasts its idle timeout', async () => {
      const { id, ok, json, pass, proxy } = await open()
      await pass(40)
      const rebuilt = (image) => ({ ...image, Id: `sha256:${'1'.repeat(64)}` })
      proxy.lies = [{ when: /GET \S+images\/\S+client/, status: 200, afterwards: true, body: rebuilt }]
      // Half a minute passes between the guard's first report and the renewal.
      const steps = [/containers\/\w+\/start/, /containers\/\w+\/exec/, /containers\/json/]
      proxy.before = async (call) => {
        if (!steps[0]?.test(call)) return
        steps.shift()
        if (steps.length === 0) await pass(0.5)
      }
      await ok('run --idle 10s -- true')
      expect([(await json('status .')).id, steps]).toEqual([id, []])
    })

    if (tier !== 'release') return

    it.each([
      ['a data volume is missing', /its volume \S+data-db-0 was removed/],
      ['an image has changed', /image leasehold-test-client:1 has changed, with VOLUME folders/],
    ])('is replaced, and left as it is, if %s', async (what, why) => {
      const { ok, docker, sleepAndPrune, parts, expectVerifiedDeletion } = await open({ services })
      await sleepAndPrune('system')
      if (what === 'an image has changed') await moveImage(docker)
      else await docker('volume', 'rm', await docker('volume', 'ls', '--quiet', '--filter', 'name=data-db-0'))
      const before = await parts()
      expect((await ok('run -- true')).err).toMatch(why)
      expect(await parts()).toEqual(before)
      await expectVerifiedDeletion()
    })

    it.runIf(killedAfter.includes('network')).each([
      ['replaced', (box) => box.Labels['leasehold.network']],
      ['kept', (box) => box.HostConfig.NetworkMode],
    ])("is %s if its new network is not found at the start, by whether it has the old one's id", async (outcome, modeOf) => {
      const { id, cloudID, cli, json, proxy, docker, sleepAndPrune } = await open()
      await sleepAndPrune('network')
      const asEarlierVersion = (box) => (box.Names?.includes(`/${cloudID}`) ? { ...box, HostConfig: { NetworkMode: modeOf(box) } } : box)
      const start = new RegExp(`POST \\S+containers/${await docker('inspect', '--format', '{{.Id}}', cloudID)}/start`)
      proxy.lies = [
        { when: /GET \S+containers\/json/, status: 200, afterwards: true, body: (listed) => listed.map(asEarlierVersion) },
        { when: start, status: 404, body: { message: 'could not find a network matching network mode' } },
      ]
      const { status } = await cli('run -- true')
      expect([status, (await json('status .')).id === id]).toEqual(outcome === 'kept' ? [125, true] : [0, false])
    })

    it("does not take a user's copy of its container for its own", async () => {
      const { cloudID, ok, docker, pass } = await open()
      await pass(40)
      const [{ Config, Mounts }] = JSON.parse(await docker('inspect', cloudID))
      const labels = Object.entries(Config.Labels).flatMap((label) => ['--label', label.join('=')])
      const { Name } = Mounts.find(({ Destination }) => Destination === '/work')
      await docker('rm', cloudID)
      const copy = await docker('create', ...labels, '--network', Name, '--volume', `${Name}:/work`, clientImage, 'true')
      expect((await ok('run -- true')).err).toContain('recreated by hand')
      expect(await docker('inspect', '--format', '{{.State.Running}}', copy)).toBe('false')
    })

    it('can be read, and is deleted on time, after a kill between a create and its record', async () => {
      const { id, ok, json, pass, read, parts, sleepAndPrune, killRunAt, expectVerifiedDeletion } = await open({ services })
      await ok('run -- echo mine > notes')
      await sleepAndPrune('system')
      const { expired } = await json('status .')
      expect(await killRunAt(1, /POST \S+containers\/create\?name=\S+\.db/)).toBe(true)
      expect([(await json('status .')).expired, await read(id, 'notes'), await parts()]).toEqual([expired, 'mine\n', [1, 3, 1]])
      await pass((Date.parse(expired.cleanupAt) - Date.now()) / 60_000 - 60)
      await ok('run -- true', 'b')
      expect(await read(id, 'notes')).toBe('mine\n')
      await pass(60)
      await expectVerifiedDeletion('run -- true', 'b')
    })

    const long = { timeout: 1_800_000 * patience }
    /** Every call before this one only reads. */
    const firstCall = /POST \S+networks\/create/
    it.for(killedAfter)('keeps its rows when the client is killed at each call after a %s prune', long, async (what) => {
      const { id, ok, json, sleepAndPrune, killRunAt, parts, expectVerifiedDeletion } = await openWithRow()
      const whole = await parts()
      let count = 0
      for (let wasKilled = true; wasKilled;) {
        count += 1
        await sleepAndPrune(what)
        wasKilled = await killRunAt(count, firstCall)
        expect([count, (await ok(select)).out, (await json('status .')).id]).toEqual([count, '42\n', id])
        // A reader that a kill has left stays until the next prune or the deletion.
        expect([count, ...(await parts()).slice(1)]).toEqual([count, ...whole.slice(1)])
      }
      expect(count).toBeGreaterThan(15)
      await expectVerifiedDeletion()
    })

    it.each([/networks\/create/, /containers\/create\?name/, /containers\/create\?name=\S+\.db/, /PUT \S+archive/, /\/start/, /\/exec/])(
      'leaves nothing when it is deleted after a kill just past %s',
      async (call) => {
        const { sleepAndPrune, killRunAt, expectVerifiedDeletion } = await open({ services })
        await sleepAndPrune('system')
        expect(await killRunAt(2, call)).toBe(true)
        await expectVerifiedDeletion()
      },
    )
  })

withOwnDocker('repair on Docker', () => suite(['network', 'system']))
if (tier === 'release') {
  withOwnDocker(
    'repair on Engine 26',
    () => suite([]),
    () => startDocker('own', '26'),
  )
  // Podman prunes no network that a stopped container uses.
  withOwnDocker('repair on Podman', () => suite(['system']), startPodman)
}
