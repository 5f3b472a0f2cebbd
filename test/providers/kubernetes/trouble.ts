/** Pods that wait or die on the real cluster, and what their user reads. */
import { rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { context, rearming } from '../../../src/plugin/conformance/request.ts'
import { executable } from '../../support/coordinator.ts'
import { addBackend } from '../../support/guest/cloud.ts'
import { image } from '../../support/kubernetes/cluster.ts'
import { until } from '../../support/until.ts'
import { open } from './commands.ts'
import { kubernetesEngine, kubernetesWorld } from './support.ts'

const missing = '127.0.0.1:5000/missing:1'
const withInit = (fields) => ({ podOverlay: { spec: { initContainers: [{ name: 'mesh', image, ...fields }] } } })

/** Reads until the readiness and its reason match. No earlier read may fail the pod. */
const shows = (w, resource, pattern, config = w.config) =>
  until(
    async () => {
      const { readiness, readinessReason = '' } = (await w.provider.read(resource, config, context())).found
      const text = `${readiness} ${readinessReason}`
      if (!pattern.test(text)) expect(text).toMatch(/^starting/)
      return pattern.test(text)
    },
    `the pod is ${pattern}`,
    60_000,
  )

export const explainsTrouble = (cluster) => {
  it('waits for a node that does not accept exec yet, and deletes the pod if it never does', { timeout: 180_000 }, async () => {
    const w = await open(cluster(), 'direct')
    const unblock = await cluster().blockKubelet()
    onTestFinished(() => unblock().catch(() => {}))
    const { status, err } = await w.box.cli(['run', '--connect-timeout', '1s', '--', 'true'])
    expect([status, err]).toEqual([125, expect.stringMatching(/no exec connection within 1s.*kubelet/)])
    expect(err).not.toMatch(/command=|may still be running/)
    await expect.poll(w.objects).toEqual([])
    const run = w.box.start([executable, 'run', '--', 'echo', 'once'])
    run.child.stdin.end()
    await until(() => run.said.err.includes('waiting for exec'), 'it waits', 60_000)
    await unblock()
    expect(await run.ended).toMatchObject({ status: 0, out: 'once\n' })
  })

  it.each([
    ['memory', 'dd if=/dev/zero of=/dev/null bs=400M count=1', /out of memory, with a limit of 256Mi/],
    ["child's memory", 'dd if=/dev/zero of=/dev/null bs=400M count=1; exit 1', /out of memory, with a limit of 256Mi/],
    ['disk', 'head -c 30000000 /dev/zero > big; sleep 170', /Evicted.*limit.*10Mi/],
  ])('names the %s limit that ended a command', { timeout: 180_000 }, async (_, script, cause) => {
    const podOverlay = JSON.stringify({ spec: { containers: [{ name: 'box', resources: { limits: { 'ephemeral-storage': '10Mi' } } }] } })
    const w = await open(cluster(), 'direct')
    await w.ok('backend', 'update', addBackend('kubernetes', {})[2], '--set', `podOverlay=${podOverlay}`)
    const { status, err } = await w.box.cli(['run', '--', 'sh', '-c', script])
    expect([status === 0, err]).toEqual([false, expect.stringMatching(cause)])
    await expect.poll(w.objects).toEqual([])
  })

  it('shows in the status why an idle pod has stopped', async () => {
    const w = await open(cluster(), 'direct')
    const { id, cloudID } = JSON.parse(await w.ok('warmup', '--json'))
    await cluster().api('PATCH', `${w.base}/pods/${cloudID}`, { spec: { activeDeadlineSeconds: 1 } })
    await w.reaches(cloudID, 'Failed')
    expect(await w.ok('status', id)).toContain('DeadlineExceeded')
  })

  it('gives a user that the image lacks a writable home, and blames no limit for its own kill', async () => {
    const w = await open(cluster(), 'direct', { runAsUser: 4321 })
    const result = await w.box.cli(['run', '--', 'sh', '-c', 'mkdir ~/.npm && kill -KILL $$'])
    expect(result).toMatchObject({ status: 137, err: expect.not.stringContaining('memory') })
  })

  it('gives the event of a RuntimeClass that the node lacks, and less detail under a Role without events', async () => {
    const runtimeClass = `absent-${Date.now()}`
    await cluster().api('POST', '/apis/node.k8s.io/v1/runtimeclasses', { metadata: { name: runtimeClass }, handler: 'absent' })
    const w = await kubernetesWorld(cluster(), { runtimeClass })
    const resource = await w.make()
    await shows(w, resource, /^starting FailedCreatePodSandBox.*no runtime for "absent"/)
    const older = { ...w.config, kubeconfig: await w.kubeconfigFor(w.without('list', 'events')) }
    await shows(w, resource, /^starting ContainerCreating.*"list events" is missing/, older)
    expect((await w.provider.doctor(older, context())).filter(({ level }) => level !== 'ok')).toMatchObject([{ level: 'warning' }])
    await shows(w, await w.make({ config: { ...older, runtimeClass: null } }), /^ready/, older)
  })

  it.each([
    ['cannot be pulled', { image: missing, restartPolicy: 'Always' }, /^failed cannot pull image .* of container mesh .*not found/],
    ['fails', { command: ['sh', '-c', 'exit 3'] }, /^failed .*container mesh exited with status 3/],
    ['hangs', {}, /^starting waiting for container mesh \(running/],
  ])('names an init container that %s', async (_, fields, pattern) => {
    const w = await kubernetesWorld(cluster(), withInit(fields))
    expect(await shows(w, await w.make(), pattern)).toBe(true)
  })

  it('waits for an injected container, and ends the whole pod at the backstop', { timeout: 180_000 }, async () => {
    const w = await kubernetesWorld(cluster(), { pollSeconds: 1 })
    // Stands in for a mutating webhook.
    w.proxy.inject(({ line, url, body }, forward) => {
      if (!/^POST .*\/pods$/.test(line)) return undefined
      const pod = JSON.parse(body)
      pod.spec.containers.push({ name: 'mesh', image, readinessProbe: { exec: { command: ['cat', '/tmp/up'] }, periodSeconds: 1 } })
      return forward(url, JSON.stringify(pod))
    })
    const resource = await w.make()
    await shows(w, resource, /^starting waiting for container mesh.*Readiness probe failed/)
    await cluster().kubectl('-n', w.namespace, 'exec', resource.nativeId, '-c', 'mesh', '--', 'touch', '/tmp/up')
    await shows(w, resource, /^ready/)
    await w.provider.rearm(resource, 1, w.config, rearming(2))
    await w.reaches(resource.nativeId, 'Failed')
    expect((await w.provider.refreshAccess(resource, w.config, context())).warning).toContain('its guard or backstop ended it')
  })

  it('lets the kubelet retry a registry that is down, and fails at once for a missing image', { timeout: 180_000 }, async () => {
    const flag = join(cluster().folder, 'registry-down')
    onTestFinished(() => rmSync(flag, { force: true }))
    writeFileSync(flag, '')
    const podOverlay = { spec: { containers: [{ name: 'box', imagePullPolicy: 'Always' }] } }
    const w = await kubernetesEngine(cluster(), { image: '127.0.0.1:5000/busybox:1', podOverlay })
    const resource = await w.make()
    await shows(w, resource, /^starting cannot pull image.*503/)
    rmSync(flag)
    await shows(w, resource, /^ready/)
    expect(await w.lease({ machine: { image: missing } })).toMatchObject({
      failureCode: 'image_pull_failed',
      failureError: expect.not.stringContaining('not ready within'),
    })
  })
}
