/** A work tree keeps its database, or is told where it is and how to get it. */
import { execFile } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import { addressAdvice } from '../../src/providers/docker/network.ts'
import { sh } from '../cli/boxes/checkout.ts'
import { executable } from '../support/coordinator.ts'
import { startDockerProxy } from '../support/docker-proxy.ts'
import { dockerEngine, withOwnDocker } from '../support/services/docker-suite.ts'
import { cache, clientImage, db, importServiceImages } from '../support/services/service-images.ts'
import { tier } from '../support/tiers.ts'
import { openComputer, slow } from './world.ts'

const psql = (query) => `run -- PGPASSWORD=${db.env.POSTGRES_PASSWORD} psql -h db -U postgres -qAtc "${query}"`
const select = psql('select * from notes')
const services = { db: { ...db, ready: 'pg_isready -q' } }
const image = 'leasehold-test-rebuilt:1'
const nineDays = 9 * 24 * 60
const guide = readFileSync(join(import.meta.dirname, '../../docs/guide/docker.md'), 'utf8')
const [, retain, copy] = /## Carry a database over.*?```sh\n(.*?)```.*?```sh\n(.*?)```/s.exec(guide)

/** A work tree whose database, if it has one, has a row. @param changes Dockerfile lines of its image */
const open = async ({ mode = 'direct', changes = [], settings = { services } } = {}) => {
  const { host } = await dockerEngine()
  const computer = await openComputer(mode, { host, image })
  const { root, ok, json, docker, pass } = computer
  const build = async (...lines) => {
    const container = await docker('create', clientImage, 'true')
    await docker('commit', ...lines.flatMap((line) => ['--change', line]), container, image)
    await docker('rm', container)
  }
  const configure = (more) => writeFileSync(join(root, 'a/.leasehold.yml'), JSON.stringify({ reuse: true, ...more }))
  await build(...changes)
  configure(settings)
  sh(join(root, 'a'), 'git init -q -b main; git add .; git commit -qm one')
  expect((await ok('warmup --trust')).err).not.toContain('empty')
  if (settings.services) await ok(psql('create table notes as select 42'))
  const lease = await json('status .')
  const sleep = async (minutes = 40) => {
    await pass(minutes)
    await expect.poll(() => docker('ps', '--quiet')).toBe('')
  }
  const sleepAndPrune = async () => {
    await sleep()
    await docker('system', 'prune', '--force')
  }
  const expectCarriedOver = async (recipe = `${retain}${copy}leasehold stop $OLD`) => {
    const env = { ...computer.environment, DOCKER_HOST: host, OLD: lease.id, NEW: (await json('status .')).id }
    await promisify(execFile)('sh', ['-ec', `leasehold() { "$0" "$@" < /dev/null; }\n${recipe}`, executable], { env, cwd: join(root, 'a') })
    expect((await ok(select)).out).toBe('42\n')
  }
  const notice = `started empty. The earlier data stays in ${lease.id} (${lease.slug}) until `
  return { ...lease, ...computer, notice, build, configure, sleep, sleepAndPrune, expectCarriedOver }
}

const dockerWords = (text) => /"docker ([^"]+)"/.exec(text)[1].split(' ')

withOwnDocker('earlier data', () =>
  describe("a work tree's data", slow, () => {
    beforeAll(async () => importServiceImages((await dockerEngine()).host), slow.timeout)

    it('is named with its time when a service is added after its week, and can be carried over', async () => {
      const { id, notice, ok, json, configure, sleep, expectCarriedOver } = await open()
      await sleep(nineDays)
      configure({ services: { ...services, cache } })
      const { err } = await ok('run -q --trust -- true')
      expect(err).toContain(`${notice}${(await json(`status ${id}`)).expired.cleanupAt}. Undo the change`)
      await expectCarriedOver()
    })

    if (tier !== 'release') return

    it.each(['direct', 'coordinator'])('comes back when the renaming of a branch is undone: %s', async (mode) => {
      const { root, notice, ok, expectCarriedOver } = await open({ mode })
      sh(join(root, 'a'), 'git branch -m renamed')
      expect((await ok('run -- true')).err).toContain(notice)
      sh(join(root, 'a'), 'git branch -m main')
      expect(await ok(select)).toMatchObject({ out: '42\n', err: expect.not.stringContaining('empty') })
      sh(join(root, 'a'), 'git branch -m renamed')
      await expectCarriedOver()
    })

    it("can be copied from another branch's box, which keeps it", async () => {
      const { root, ok, sleep, expectCarriedOver } = await open()
      await sleep()
      sh(join(root, 'a'), 'git checkout -qb feature')
      await ok('run -- true')
      await expectCarriedOver(`git checkout -q main; leasehold warmup; ${copy}git checkout -q feature`)
      sh(join(root, 'a'), 'git checkout -q main')
      expect((await ok(select)).out).toBe('42\n')
    })

    it('wakes under a hold after two weeks, also after a prune, and no advice deletes it unsaid', async () => {
      const { id, ok, cli, json, sleep, sleepAndPrune } = await open()
      await ok('hold add . --for 21d --reason holiday')
      await sleep(14 * 24 * 60)
      expect(await ok(select)).toMatchObject({ out: '42\n', err: expect.stringMatching(/^leasehold: the box .* held by hd_/) })
      await sleepAndPrune()
      expect(await ok(select)).toMatchObject({ out: '42\n', err: expect.stringMatching(/warning: .*got new ones.* held by hd_/) })
      await ok('hold remove .')
      const said = [
        await ok('run --detach -- sleep 600'),
        await ok('kill .'),
        await cli('logs . --follow --stop'),
        await ok('warmup --slug other'),
      ]
      const text = said.map(({ err }) => err).join('')
      expect(text).toContain(`"leasehold kill ${id}"`)
      expect(text).toContain("deletes its services' data")
      expect(text).not.toMatch(/"leasehold stop [^"]+"(?! \(this also deletes)/)
      expect([(await ok(select)).out, (await json('status .')).id]).toEqual(['42\n', id])
    })

    it('is not promised for a hold that has ended, and the advice saves it', async () => {
      const { id, ok, cli, follow } = await open()
      await ok('hold add . --reason wanted')
      await cli('stop --reuse .')
      await ok('hold remove .')
      const err = /The earlier data.*/.exec((await ok('run -- true')).err)[0]
      expect(await follow({ out: '', err })).toBe('hold')
      await ok('run -- true')
      await ok(`stop ${id} --retain`)
      await ok(`hold remove ${id}`)
      expect((await ok(select.replace('run', `ssh ${id}`))).out).toBe('42\n')
    })

    it('survives a prune and a rebuilt image, and is named after a rebuild without a prune', async () => {
      const changes = ['VOLUME /a /b']
      const { notice, ok, build, sleep, sleepAndPrune, expectCarriedOver } = await open({ changes })
      await ok('run -- echo mine > /b/file')
      await sleepAndPrune()
      await build(...changes, 'ENV BUILD=2')
      expect((await ok('run -- echo $BUILD; cat /b/file')).out).toBe('2\nmine\n')
      // The same contents get a new id.
      await build(...changes, 'ENV BUILD=2')
      expect((await ok(select)).out).toBe('42\n')
      await sleep()
      await build(...changes)
      const { err } = await ok('run -- true')
      expect([err.includes(notice), err.includes('Undo')]).toEqual([true, false])
      await expectCarriedOver()
    })

    it.each([
      [['VOLUME /b /c'], 'with VOLUME folders'],
      [[], 'with VOLUME folders'],
      [['VOLUME /a /b', 'USER server'], 'with another user'],
    ])('is not given to an image with %j', async (lines, why) => {
      const { id, ok, json, build, sleepAndPrune } = await open({ changes: ['VOLUME /a /b'], settings: {} })
      await sleepAndPrune()
      await build(...lines)
      expect((await ok('run -- true')).err).toContain(why)
      expect((await json('status .')).id).not.toBe(id)
    })

    it('is not given to a changed image if an earlier version did not record the folders', async () => {
      const { host, ok, build, sleepAndPrune } = await open({ changes: ['VOLUME /a'], settings: {} })
      const proxy = await startDockerProxy(host)
      onTestFinished(() => proxy.close())
      await ok(`backend update boxes --set host=${proxy.host}`)
      await sleepAndPrune()
      await build('VOLUME /a', 'ENV BUILD=2')
      const body = (real) => JSON.parse(JSON.stringify(real, (key, value) => (key === 'leasehold.volume-folders' ? undefined : value)))
      proxy.lies = [{ when: /GET \S+volumes\?/, status: 200, afterwards: true, body }]
      expect((await ok('run -- true')).err).toContain('with VOLUME folders')
    })

    it("can be carried over after only the box's own container was removed", async () => {
      const { cloudID, notice, ok, docker, sleep, expectCarriedOver } = await open()
      await sleep()
      await docker('rm', cloudID)
      const { err } = await ok('run -- true')
      expect([err.includes(notice), err.includes('leasehold cp')]).toEqual([true, true])
      await docker(...dockerWords(err))
      await expectCarriedOver()
    })

    it('survives the advice for exhausted addresses, and is reported as deleted once its volumes are gone', async () => {
      const { id, slug, ok, cli, docker, sleep, sleepAndPrune } = await open()
      await sleep()
      expect(await docker(...dockerWords(addressAdvice), '--force')).toContain('leasehold-')
      expect((await ok(select)).out).toBe('42\n')
      await sleepAndPrune()
      await docker('volume', 'rm', ...(await docker('volume', 'ls', '--quiet', '--filter', `label=lease=${id}`)).split('\n'))
      expect((await cli(`run --id ${id} -- true`)).err).not.toContain('leasehold cp')
      const { err } = await ok('run -- true')
      expect(err).toContain(`db started empty. The earlier data, in ${id} (${slug}), was deleted`)
      expect(err).not.toContain('leasehold cp')
    })
  }),
)
