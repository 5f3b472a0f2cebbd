/** Pods that wait or die on the real cluster, and what their user reads. */
import { rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { context, rearming } from '../../../src/plugin/conformance/request.ts'
import { image } from '../../support/kubernetes/cluster.ts'
import { until } from '../../support/until.ts'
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
