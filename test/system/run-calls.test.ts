/** What a direct `run` asks of the Engine. An exec or an archive read costs it as much as a whole `docker exec`. */
import { execFileSync } from 'node:child_process'
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest'
import { openBox } from '../../src/library/index.ts'
import { openWorld } from '../library/world.ts'
import { type Boxes, openBoxes } from '../providers/docker/support.ts'
import { withDocker } from '../support/services/docker-suite.ts'
import { until } from '../support/until.ts'

const labels = '/.leasehold-guard/labels'

withDocker('the Engine calls of a direct run', () => {
  let boxes: Boxes
  let world
  beforeAll(async () => {
    boxes = await openBoxes()
    const settings = { host: boxes.proxy.host, image: boxes.engine.image, pull: 'never' }
    world = await openWorld('direct', () => ({ provider: 'docker', settings }))
  })
  afterAll(async () => {
    await world.close()
    await boxes.dispose()
  })
  const count = (pattern) => boxes.proxy.seen.filter((call) => pattern.test(call)).length
  const run = async (flags, script) => {
    boxes.proxy.seen.length = 0
    const { status, out, err } = await world.cli(['run', '--quiet', ...flags, '--', 'sh', '-c', script])
    expect([status, err]).toEqual([0, ''])
    // A removal inspects every other container that could have joined the box, and other tests share the Engine.
    const own = boxes.proxy.seen.map((call) => /containers\/(\w{64})\/exec/.exec(call)?.[1]).find(Boolean)
    const others = count(new RegExp(`GET .*/containers/(?!${own})\\w{64}/json`))
    return { out, calls: count(/./) - others, execs: count(/\/exec$/), archives: count(/\/archive/), infos: count(/\/info/) }
  }
  const docker = (...words) => execFileSync('docker', ['--host', boxes.engine.host, ...words], { encoding: 'utf8' })
  const stateIn = (container) => /^state=(.*)/m.exec(docker('exec', container, 'cat', labels))?.[1]

  it('are few for a new box, whose deletion is still verified through the Engine', async () => {
    world.write({ edited: 'first\n' })
    const { out, calls, ...costly } = await run(['--sync'], `cat edited ${labels}`)
    expect(out).toMatch(/^first\n.*^state=running$/ms)
    expect(costly).toEqual({ execs: 3, archives: 1, infos: 8 })
    expect(calls).toBeLessThanOrEqual(68)
  })

  it('are few for a reused box, which is running during the command and ready afterwards', async () => {
    const reuse = ['--reuse', 'counted', '--sync']
    // Their listing is so long that its wrapper waits until the client has confirmed it.
    world.write(Object.fromEntries(Array.from({ length: 1000 }, (_, n) => [`many/${String(n).padStart(220, '0')}`, ''])))
    await run(reuse, ':')
    world.write({ edited: 'second\n' })
    const { out, calls, ...costly } = await run(reuse, `cat edited ${labels}`)
    expect(out).toMatch(/^second\n.*^state=running$/ms)
    expect(costly).toEqual({ execs: 3, archives: 0, infos: 1 })
    expect(calls).toBeLessThanOrEqual(18)
    const [{ id, cloudID }] = await world.json('list')
    expect(stateIn(cloudID)).toBe('ready')
    await until(() => !docker('top', cloudID).includes('_lh_'), 'the wrappers have exited')

    // The command kills the shell that writes the labels, and then marks its box as kept.
    const killShell =
      'for one in /proc/[0-9]*; do [ "$(tr -d "\\0" < $one/cmdline)" != /bin/sh ] || kill -9 ${one#/proc/}; done 2> /dev/null'
    const keep = `while read -r line; do [ "$line" = keep=false ] && echo keep=true || echo "$line"; done < ${labels} > /new; cat /new > ${labels}`
    expect(await run(reuse, `${killShell}; ${keep}`)).toMatchObject({ execs: 4, archives: 0 })
    expect(stateIn(cloudID)).toBe('ready')
    expect((await world.json('list'))[0]).toMatchObject({ id, keep: true })
    await world.json('stop', id)
  })

  it("are one exec for each of the library's commands in a shared box with synced files", async () => {
    const box = await openBox({ ...world.options, reuse: 'library' })
    onTestFinished(async () => void (await box.release()))
    await box.sync(world.folder, { exclude: ['many'] })
    await box.exec(['true'])
    boxes.proxy.seen.length = 0
    expect(await box.exec(['true'])).not.toHaveProperty('filesReplaced')
    expect(count(/\/exec$/)).toBe(1)
  })
})
