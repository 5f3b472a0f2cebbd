import { afterEach, beforeEach, expect, it } from 'vitest'
import type { ResourceIdentity } from '../../src/providers/contract.ts'
import { guardFolder } from '../../src/providers/docker/words.ts'
import { context } from '../../src/plugin/conformance/request.ts'
import { type Boxes, openBoxes } from '../providers/docker/support.ts'
import { type DirectBoxes, directBoxes } from '../../src/plugin/conformance/direct-boxes.ts'
import { withDocker } from '../support/services/docker-suite.ts'
import { guardSuite, stopped } from './suite.ts'

const containerOf = ({ facts }: ResourceIdentity): string => facts['container'] as string
const nothing = { containers: [], networks: [], volumes: [] }

withDocker('the guard of a container', () => {
  let boxes: Boxes
  let direct: DirectBoxes
  beforeEach(async () => {
    boxes = await openBoxes({ root: 'readonly' })
    direct = directBoxes(boxes)
  })
  afterEach(() => boxes.dispose())
  const tell = (resource: ResourceIdentity, what: string) => boxes.call('POST', `/containers/${containerOf(resource)}/${what}`)

  guardSuite(() => ({
    ...boxes,
    tamper: async (resource, script) => void (await boxes.sh(containerOf(resource), `cd ${guardFolder}; ${script}; kill -HUP 1`)),
    async pause(resource) {
      await tell(resource, 'pause')
      return () => tell(resource, 'unpause')
    },
  }))

  it('keeps its labels out of the working folder and through a restart, and never shows old ones for unreadable ones', async () => {
    const request = direct.request()
    const resource = await direct.make(request)
    await direct.move(resource, { keep: true })
    expect(await boxes.sh(containerOf(resource), 'ls -A /work')).toBe('')
    await tell(resource, 'restart')
    expect(await direct.read(resource)).toMatchObject({ labels: { keep: 'true' }, guard: { kind: 'armed' } })

    boxes.proxy.lies.push({ when: /archive/, status: 500, body: { message: 'broken' } })
    expect(await direct.read(resource)).toMatchObject({ existence: 'exists', labels: null })
    boxes.proxy.lies.length = 0

    await boxes.call('DELETE', `/containers/${containerOf(resource)}?force=1`)
    expect(await direct.read(resource)).toMatchObject({ providerState: 'remains', labels: null })
    expect((await boxes.ofRef(request.ref)).volumes).toHaveLength(2)
    expect(await boxes.provider.remove(resource, boxes.config, context())).toMatchObject({ kind: 'gone' })
    expect(await boxes.ofRef(request.ref)).toEqual(nothing)
  })

  it('ends on time after a reboot, if nothing follows its start', async () => {
    const resource = await direct.make()
    await boxes.sh(containerOf(resource), `cd ${guardFolder}; { read -r _; echo clock earlier-boot 1; cat; } < labels > old; mv old labels`)
    await tell(resource, 'kill')
    const labels = { ...(await direct.read(resource)).labels, state: 'ready' }
    const request = { secretEnvironment: {}, direct: { labels, nowMs: Number(labels.expires_at) * 1000 } }
    boxes.proxy.lies.push({ when: /exec/, status: 500, body: { message: 'the client died' } })
    await expect(boxes.provider.stopped.start(resource, request, boxes.config, context())).rejects.toThrow('the client died')
    expect((await stopped(direct, resource)).guard).toEqual({ kind: 'ended', why: 'its guard stopped it: it has expired' })
  })

  it('is not armed while it does not answer a heartbeat', async () => {
    const resource = await direct.make()
    await tell(resource, 'kill?signal=STOP')
    expect(await direct.move(resource, {})).toEqual({ kind: 'moved', guardIsArmed: false })
    expect((await direct.read(resource)).guard).toEqual({ kind: 'unarmed', why: 'its guard does not answer' })
    await tell(resource, 'kill?signal=CONT')
    await expect.poll(() => direct.move(resource, {})).toEqual({ kind: 'moved', guardIsArmed: true })
  })

  it('leaves no volume behind when the box does not start', async () => {
    boxes.proxy.lies.push({ when: /containers\/\w+\/start/, status: 500, body: { message: 'broken' } })
    const request = direct.request()
    expect(await boxes.provider.create(request, context())).toMatchObject({ kind: 'rejected', code: 'box_start_failed' })
    expect(await boxes.ofRef(request.ref)).toEqual(nothing)
  })

  it('reports no touch as done once it has decided', async () => {
    const resource = await direct.make()
    await boxes.sh(containerOf(resource), `cd ${guardFolder}; echo ended it has expired > status; : > ending`)
    expect(await direct.move(resource, { keep: true })).toMatchObject({ kind: 'ended' })
    expect((await direct.read(resource)).labels).toMatchObject({ keep: 'false' })
  })

  it('says so, and ends nothing, when a command has deleted sleep', async () => {
    direct = directBoxes({ ...boxes, config: { ...boxes.config, root: 'writable' } })
    const resource = await direct.make()
    await boxes.sh(containerOf(resource), 'rm -f /bin/sleep /usr/bin/sleep; kill -HUP 1')
    await expect
      .poll(() => direct.read(resource))
      .toMatchObject({ providerState: 'running', guard: { kind: 'unarmed', why: 'its guard cannot run sleep' } })
  })
})
