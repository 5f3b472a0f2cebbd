/** Services and work trees' boxes, with the real command, PostgreSQL and Redis. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { createEngineClient } from '../../../src/lib/docker/client.ts'
import { parseAddress } from '../../../src/lib/docker/address.ts'
import { openBox } from '../../../src/library/index.ts'
import { serviceStartMs } from '../../../src/model/provision/services.ts'
import { apiOf } from '../../../src/providers/docker/api.ts'
import { checkServices } from '../../../src/providers/docker/services/state.ts'
import { openWorld } from '../../library/world.ts'
import { dockerAt } from '../../support/services/docker-command.ts'
import { dockerEngine, withEachEngine } from '../../support/services/docker-suite.ts'
import { cache, clientImage, db, importServiceImages } from '../../support/services/service-images.ts'
import { tier } from '../../support/tiers.ts'

withEachEngine('services beside a box', () => {
  let host
  const docker = (...words) => dockerAt(host)(...words)
  const stop = (container) => docker('stop', container)
  const partsOf = async (id, kind = 'container', ...labels) => {
    const filters = [`lease=${id}`, ...labels].flatMap((label) => ['--filter', `label=${label}`])
    return (await docker(kind, 'ls', '-q', ...(kind === 'container' ? ['--all', '--no-trunc'] : []), ...filters))
      .split('\n')
      .filter(Boolean)
  }
  const leftOf = async (id) => (await Promise.all(['container', 'volume', 'network'].map((kind) => partsOf(id, kind)))).flat()
  const serviceOf = async (id) => (await partsOf(id, 'container', 'leasehold.service=cache'))[0]
  beforeAll(async () => {
    ;({ host } = await dockerEngine())
    importServiceImages(host)
  })

  describe.each(['direct', 'coordinator'])('in mode %s', (mode) => {
    let world
    const cli = (...given) => world.inProcess.cli(...given)
    const configure = (file, folder = world.folder) => writeFileSync(join(folder, '.leasehold.yml'), JSON.stringify(file))
    const run = async (script, flags = [], cwd = world.folder) => {
      const ran = await world.cli(['run', ...flags, '--', 'sh', '-ec', script], { cwd })
      return { ...ran, id: /(?:^leasehold: (?:reusing )?lease )(lh_\w+)/m.exec(ran.err)?.[1] ?? /lh_\w{12}/.exec(ran.err)?.[0] }
    }
    const runsAll = mode === 'direct' || tier === 'release'
    beforeAll(async () => {
      const settings = { host, image: clientImage, pull: 'never', network: mode === 'direct' ? 'own' : 'internal' }
      world = await openWorld(mode, () => ({ provider: 'docker', settings }))
    })
    afterAll(async () => {
      await cli(['stop', '--mine', '--yes', '--reclaim'])
      await world.close()
    })

    it('answer by name and on localhost before the install, and are deleted with a receipt', async () => {
      const install = { run: 'psql -h db -U postgres -c "create table t as select 7"', files: [] }
      configure({ sync: true, install, services: { db: { ...db, ready: ['pg_isready'] }, cache } })
      const { id, ...ran } = await run('psql -At -h localhost -U postgres -c "table t"; redis-cli -h cache ping')
      expect(ran).toMatchObject({ status: 0, out: '7\nPONG\n' })
      expect(await leftOf(id)).toEqual([])
      const views = JSON.stringify([await world.json('receipt', id), await world.json('status', id)])
      expect(views).toMatch(/container \S+\.cache, container \S+\.db, volume \S+\.data-cache-0, volume \S+\.data-db-0/)
      expect(views).not.toContain('canary')
    })

    it("fail the create with the end of a service's log, without its secrets", async () => {
      configure({ services: { cache: { ...cache, env: { KEY: 'canary' }, args: ['sh', '-c', 'echo cannot use $KEY; exit 3'] } } })
      const { id, ...ran } = await run('echo ran')
      expect(ran).toMatchObject({
        status: 125,
        out: '',
        err: expect.stringContaining('exited with status 3. Its log ends: cannot use ***'),
      })
      await expect.poll(() => leftOf(id)).toEqual([])
    })

    it.runIf(runsAll)("belong to one work tree, keep their data, and start again after their own end or the box's", async () => {
      const other = join(world.root, 'other')
      world.git('commit', '-qm', 'one', '--allow-empty')
      world.git('worktree', 'add', '-q', '--detach', other)
      for (const folder of [world.folder, other]) configure({ reuse: true, services: { cache } }, folder)
      const [first, second] = await Promise.all([run('redis-cli incr n; redis-cli save'), run('redis-cli incr n', [], other)])
      expect([first.out, second.out]).toEqual(['1\nOK\n', '1\n'])
      await stop(await serviceOf(first.id))
      expect(await run('redis-cli get n')).toMatchObject({ id: first.id, out: '1\n', err: expect.stringContaining('starting it again') })
      const service = await serviceOf(first.id)
      await stop((await partsOf(first.id)).find((one) => one !== service))
      expect((await cli(['logs', first.id, '--service', 'cache'])).out).toContain('Ready to accept')
      expect(await run('redis-cli get n')).toMatchObject({ id: first.id, out: '1\n' })
      expect(await cli(['stop', '--reuse', '.'])).toMatchObject({ status: 0 })
      expect([await leftOf(first.id), (await partsOf(second.id)).length]).toEqual([[], 2])
    })

    it.runIf(runsAll)("are ready after a hard stop, even if a stale pid file names another service's process", async () => {
      configure({ reuse: true, services: { db: { ...db, ready: ['pg_isready'] }, cache } })
      const { id, cloudID } = await world.json('warmup')
      const [[database], service] = [await partsOf(id, 'container', 'leasehold.service=db'), await serviceOf(id)]
      await docker('kill', cloudID)
      expect(await cli(['cp', '.leasehold.yml', `${id}:`])).toMatchObject({ status: 0 })
      expect(await cli(['status', id, '--wait'])).toMatchObject({ status: 1, err: expect.stringContaining('service cache') })
      await docker('start', service)
      const pid = await docker('exec', cloudID, 'sh', '-c', 'until pidof redis-server; do sleep 0.05; done')
      const plant = `sed -i '1s/.*/${pid}/' /data/postmaster.pid`
      await docker('run', '--rm', '--network', 'none', '--user', '999', '--volumes-from', database, clientImage, 'sh', '-c', plant)
      expect((await world.json('warmup')).id).toBe(id)
      expect(await cli(['status', id, '--wait'])).toMatchObject({ status: 0 })
      expect((await cli(['logs', id, '--service', 'db'])).out).toContain('already exists')
      await world.json('stop', id)
    })

    it.runIf(mode === 'coordinator')('are not reported ready to a caller who may not check them', async () => {
      const { secret } = await world.json('admin', 'token', 'create', 'watcher', '--role', 'reader')
      const wait = ({ id }) => cli(['status', id, '--wait'], { env: { LEASEHOLD_TOKEN: secret } })
      configure({})
      expect(await wait(await world.json('warmup'))).toMatchObject({ status: 0, err: '' })
      configure({ services: { cache } })
      expect(await wait(await world.json('warmup'))).toMatchObject({ status: 1, err: expect.stringContaining('could not be checked') })
    })

    it('hold their box, and explain it, by any name that Docker shows for a part', async () => {
      configure({ services: { cache } })
      const { id, cloudID } = await world.json('warmup')
      const [parts, service] = [await leftOf(id), await serviceOf(id)]
      const name = (await docker('inspect', '--format', '{{.Name}}', service)).slice(1)
      const { ends } = (await world.json('explain', id)).forecast
      expect(await world.json('explain', name)).toMatchObject({ forecast: { ends }, files: expect.stringContaining("services' data") })
      const holds = []
      for (const target of [service.slice(0, 12), parts.at(-1), parts.at(-2)])
        holds.push(await world.json('hold', 'add', target, '--reason', 'data'))
      expect(new Set(holds.map(({ targetID }) => targetID))).toEqual(new Set([`docker/engine/${cloudID}`]))
      await world.json('hold', 'add', `docker/engine/${name}`, '--reason', 'by name')
      for (const hold of holds) await world.json('hold', 'remove', hold.id)
      expect([(await cli(['stop', id])).status, (await leftOf(id)).length]).toEqual([7, parts.length])
      await world.json('hold', 'remove', name)
      expect([(await cli(['stop', id])).status, await leftOf(id)]).toEqual([0, []])
    })

    it.runIf(runsAll)('stay while another container uses their data or copies one, and are deleted after a prune', async () => {
      configure({ services: { cache } })
      const { id } = await world.json('warmup')
      const [parts, service] = [await leftOf(id), await serviceOf(id)]
      const data = parts.find((name) => name.endsWith('.data-cache-0'))
      const labels = Object.entries(JSON.parse(await docker('inspect', '--format', '{{json .Config.Labels}}', service)))
      const copy = [...labels.flatMap((entry) => ['--label', entry.join('=')]), '--volumes-from', service]
      let foreign
      for (const flags of [['--volume', `${data}:/backup`], copy]) {
        const earlier = foreign
        foreign = await docker('create', '--network', 'none', ...flags, clientImage, 'true')
        if (earlier) await docker('rm', earlier)
        expect(await cli(['stop', id])).toMatchObject({ status: 7 })
        expect(await leftOf(id)).toEqual(expect.arrayContaining(parts))
      }
      await docker('rm', '--force', service)
      await docker('rm', '--force', ...(await partsOf(id)))
      expect(await cli(['stop', id])).toMatchObject({ status: 0 })
      expect(await leftOf(id)).toEqual([])
    })

    it.runIf(runsAll)(
      'work from the library, for another user, and report a service that listens only on loopback or has died',
      async () => {
        const warnings = []
        const box = await openBox({
          ...world.options,
          services: { cache },
          machine: { user: '1234:1234' },
          onWarning: (text) => warnings.push(text),
        })
        const { stdout } = await box.exec(['sh', '-ec', 'touch here ~/there; id -u; redis-cli config set bind 127.0.0.1'])
        expect([stdout, warnings]).toEqual(['1234\nOK\n', []])
        const service = await serviceOf(box.id)
        const parts = { container: (await partsOf(box.id)).find((one) => one !== service), services: { cache: service } }
        const client = createEngineClient(parseAddress(host, null))
        const check = (ageMs) => checkServices(apiOf(client), parts, ageMs, new AbortController().signal)
        expect(await Promise.all([0, serviceStartMs].map(check))).toMatchObject([
          { kind: 'starting' },
          { kind: 'failed', why: expect.stringContaining('Its log ends') },
        ])
        client.close()
        await stop(service)
        expect([(await box.exec(['true'])).exitCode, warnings]).toEqual([0, [expect.stringContaining('service cache exited')]])
        expect(await box.release()).toEqual({ deleted: true })
      },
    )

    it.runIf(tier === 'release')("outlive a command's timeout, and add no route to the box", async () => {
      const routes = 'n=0; while read -r _ to _; do [ $to != 00000000 ] || n=$((n + 1)); done < /proc/net/route; echo $n'
      configure({})
      const before = await run(routes)
      configure({ services: { cache } })
      const { id } = await world.json('warmup')
      expect(await run('redis-cli set n 1; sleep 600', ['--id', id, '--timeout', '2s'])).toMatchObject({ status: 124 })
      expect([(await run(`redis-cli get n; ${routes}`, ['--id', id])).out, before.out]).toEqual([
        `1\n${before.out}`,
        mode === 'direct' ? '1\n' : '0\n',
      ])
    })

    it.runIf(tier === 'release')('stop with the box when no client is left, and keep their data under a hold', async () => {
      configure({ services: { cache } })
      const { id, cloudID } = await world.json('warmup')
      const [parts, service] = [await leftOf(id), await serviceOf(id)]
      await world.json('hold', 'add', id, '--reason', 'evidence')
      // The guard's or the backstop's deadline passes.
      if (mode === 'direct') await world.json('heartbeat', id, '--idle', '1s')
      const isStopped = async () => {
        if (mode !== 'direct')
          await docker('exec', '--user', '0', cloudID, 'sh', '-c', 'echo 1 > /.leasehold/deadline; kill -HUP 1').catch(() => {})
        return (await docker('inspect', '--format', '{{.State.Running}}', service)) === 'false'
      }
      await expect.poll(isStopped, { interval: 500 }).toBe(true)
      expect(await cli(['stop', id])).toMatchObject({ status: 7 })
      expect(await leftOf(id)).toEqual(parts)
      await world.json('hold', 'remove', id)
      await world.json('stop', id)
      expect(await leftOf(id)).toEqual([])
    })

    it.runIf(tier === 'release' && mode === 'direct')('are awaited beyond the deadline of a create', async () => {
      configure({ services: { cache: { ...cache, args: ['sh', '-c', 'sleep 65; exec entrypoint redis-server'] } } })
      expect(await run('redis-cli ping')).toMatchObject({ status: 0, out: 'PONG\n' })
    })
  })
})
