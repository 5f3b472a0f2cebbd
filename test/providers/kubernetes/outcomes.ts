/** What the provider and the engine make of a real cluster's refusals and of changes by others. */
import { writeFileSync } from 'node:fs'
import { expect, it } from 'vitest'
import { listAll } from '../../../src/plugin/conformance/listing.ts'
import { context, deleteFully, rearming } from '../../../src/plugin/conformance/request.ts'
import { deregister } from '../../simulation/cases/support.ts'
import { until } from '../../support/until.ts'
import { groupOf, kubernetesEngine, kubernetesWorld, registryPassword, unscheduled } from './support.ts'

const states = ({ coverage }) => Object.fromEntries(coverage.map(({ kind, state }) => [kind, state]))

export const hasOutcomes = (cluster) => {
  it('reports a missing namespace, whose listings are empty, as a failure', async () => {
    const w = await kubernetesWorld(cluster())
    const config = { ...w.config, kubeconfig: cluster().kubeconfig, namespace: 'misspelt' }
    const why = expect.stringContaining('namespace misspelt does not exist')
    await expect(w.provider.completeConfig(config, context())).rejects.toThrow('namespace misspelt does not exist')
    expect(await w.provider.create(w.request({ config }), context())).toEqual({ kind: 'rejected', code: 'namespace_missing', message: why })
    expect(await w.provider.scope(config, context())).toEqual({ kind: 'unknown', error: why, missing: 'namespace_missing' })
    expect(states(await listAll(w.provider, config)).pod).toEqual({ kind: 'partial', why })
  })

  it('never takes a not-found from a missing or different namespace as absence', async () => {
    const w = await kubernetesWorld(cluster(), unscheduled)
    const resource = await w.make()
    const readIn = (namespace) => w.provider.read(resource, { ...w.config, kubeconfig: cluster().kubeconfig, namespace }, context())
    expect(await readIn('misspelt')).toMatchObject({ kind: 'unknown', error: expect.stringContaining('does not exist') })
    expect(await readIn('default')).toMatchObject({ kind: 'unknown', error: expect.stringContaining('another cluster') })
    await w.destroy(resource.nativeId)
    expect(await readIn(w.namespace)).toMatchObject({ kind: 'absent' })
  })

  it('lists again after an expired continue token, and is partial if that expires too', async () => {
    const w = await kubernetesWorld(cluster(), unscheduled)
    for (let count = 0; count < 4; count++) await w.make()
    let expiries = 0
    w.proxy.inject(async ({ url }, forward) => {
      const [, token] = /continue=([\w-]+)/.exec(url) ?? []
      if (!token || expiries-- <= 0) return undefined
      const old = Buffer.from(JSON.stringify({ ...JSON.parse(Buffer.from(token, 'base64url').toString()), rv: 2 })).toString('base64url')
      const expired = () => forward(url.replace(token, old)).then((answer) => answer.status === 410 && answer)
      return until(expired, 'etcd has compacted its history', 60_000)
    })
    w.smallPages()
    expiries = 1
    const listing = await listAll(w.provider, w.config, context(90_000).signal)
    const ids = listing.resources.map(({ resource }) => resource.immutableId)
    expect([states(listing).pod, ids.length, new Set(ids).size]).toEqual([{ kind: 'complete' }, 7, 4])
    expiries = 2
    expect(states(await listAll(w.provider, w.config)).pod).toEqual({
      kind: 'partial',
      why: expect.stringContaining('continue token expired'),
    })
  })

  it('fails a lease at a full quota, and deletes its service and secret', async () => {
    const w = await kubernetesEngine(cluster(), { full: true })
    await cluster().api('POST', `${w.base}/resourcequotas`, { metadata: { name: 'none' }, spec: { hard: { pods: '0' } } })
    await until(async () => (await cluster().api('GET', `${w.base}/resourcequotas/none`)).status.hard, 'the quota is in force')
    const lease = await w.lease()
    expect([lease.state, JSON.stringify(lease)]).toEqual([
      'failed',
      expect.stringMatching(/"quota".*exceeded quota|exceeded quota.*"quota"/),
    ])
    await w.eventually('nothing is left', async () => (await w.objects()).length === 0)
  })

  it('fails a lease whose image cannot be pulled, and deletes its pods', async () => {
    const w = await kubernetesEngine(cluster(), { image: 'leasehold.invalid/missing:1' })
    const { id } = await w.start()
    await w.when(id, ({ progress, state }) => state === 'failed' || progress?.includes('cannot pull'))
    const lease = await w.when(id, ({ state }) => state === 'failed', 300_000)
    expect(JSON.stringify(lease)).toMatch(/"image_pull_failed"/)
    expect(JSON.stringify(lease)).toContain('cannot pull image leasehold.invalid/missing:1')
    await w.eventually('nothing is left', async () => (await w.objects()).length === 0)
  })

  it('names the finalizer of a stuck pod, leaves it in place, and finishes once it is removed', async () => {
    const w = await kubernetesEngine(cluster(), { stuckSeconds: 0 })
    const { id, cloudID } = await w.lease()
    await w.patch(cloudID, { finalizers: ['example.com/backup'] })
    await w.end(id)
    await w.when(id, (lease) => JSON.stringify(lease).includes('blocked by finalizer example.com/backup'))
    expect((await w.pod(cloudID)).metadata.finalizers).toEqual(['example.com/backup'])
    await w.patch(cloudID, { finalizers: null })
    await w.when(id, ({ cleanup }) => cleanup.state === 'gone')
  })

  it('reports secrets that it may not list, and still deletes an orphan unless its secret is marked keep', async () => {
    const w = await kubernetesWorld(cluster(), { full: true })
    const kubeconfig = await w.kubeconfigFor(w.without('list', 'secrets'))
    const config = { ...w.config, kubeconfig }
    const engine = await w.engineWith(config)
    const [orphan, kept] = [await engine.lease(), await engine.lease()]
    await cluster().api('PATCH', `${w.base}/secrets/${kept.cloudID}-registry`, { metadata: { labels: { keep: 'true' } } })
    for (const lease of [orphan, kept]) await deregister(engine.store, lease)
    await engine.sweep(5)
    await engine.eventually('the orphan is deleted', async () => (await w.objects()).join() === groupOf(kept.cloudID).join())
    await engine.sweep(5)
    expect((await w.pod(kept.cloudID)).metadata.deletionTimestamp).toBeUndefined()
    expect(await engine.findings()).toContainEqual(
      expect.objectContaining({ code: 'denied-kind', evidence: { permission: 'list secrets' } }),
    )
    const mayList = (kind) => w.provider.mayList('cluster', kind, config, context())
    expect([await mayList('secret'), await mayList('service')]).toEqual([false, true])
    const remedy = expect.stringContaining('backend policy')
    const warning = { name: 'kubernetes: permissions', level: 'warning', message: 'missing permissions: list secrets', remedy }
    expect((await w.provider.doctor(config, context())).filter(({ level }) => level !== 'ok')).toEqual([warning])
  })

  it('reports a pod that was recreated under the same name with copied labels, and never deletes it', async () => {
    const w = await kubernetesEngine(cluster())
    const [released, orphan, twin] = [await w.lease(), await w.lease(), await w.lease()]
    for (const { cloudID } of [released, orphan]) await w.launch((await w.destroy(cloudID)).metadata.labels, cloudID)
    const deletes = []
    w.proxy.inject(({ line }) => void (line.startsWith('DELETE') && deletes.push(line.split('/').at(-1))))
    await w.end(released.id)
    for (const lease of [orphan, twin]) await deregister(w.store, lease)
    await w.sweep(5)
    const kept = [released, orphan].map(({ cloudID }) => `pod/${cloudID}`).toSorted()
    await w.eventually('the twin is deleted', async () => (await w.objects()).join() === kept.join())
    await w.sweep(5)
    expect([[...new Set(deletes)], await w.objects()]).toEqual([[twin.cloudID], kept])
    const findings = JSON.stringify(await w.findings())
    for (const { ref } of [released, orphan]) expect(findings).toContain(ref)
  })

  it.each([
    ['is replaced', async (w, name) => w.launch((await w.destroy(name)).metadata.labels, name), 'blocked'],
    ['is marked keep', (w, name) => w.patch(name, { labels: { keep: 'true' } }), 'changed'],
    ['is annotated', (w, name) => w.patch(name, { annotations: { note: 'x' } }), 'accepted'],
  ])('sends preconditions: a pod that %s just before the delete', async (_, change, outcome) => {
    const w = await kubernetesWorld(cluster(), unscheduled)
    const resource = await w.make()
    const { version } = (await w.provider.read(resource, w.config, context())).found
    const stop = w.proxy.inject(async ({ line, body }) => {
      if (!line.startsWith('DELETE')) return
      expect(JSON.parse(body).preconditions.uid).toBe(resource.immutableId)
      await stop()
      await change(w, resource.nativeId)
    })
    expect((await w.provider.remove(resource, w.config, context(), { version })).kind).toBe(outcome)
    expect(await w.objects()).toHaveLength(outcome === 'accepted' ? 0 : 1)
  })

  it('does not label a pod that is replaced just before the patch', async () => {
    const w = await kubernetesWorld(cluster(), unscheduled)
    const resource = await w.make()
    const { nativeId } = resource
    w.proxy.inject(async ({ line }) => void (line.startsWith('PATCH') && (await w.destroy(nativeId), await w.launch({}, nativeId))))
    // The API server may not see the new pod yet.
    await expect(w.provider.rearm(resource, 1, w.config, rearming())).rejects.toThrow(/^patch pods failed: .*(uid|not found)/i)
    expect((await w.pod(nativeId)).metadata.labels).toBeUndefined()
  })

  it('stops a pod at its backstop, unless that was postponed', async () => {
    const w = await kubernetesWorld(cluster(), { pollSeconds: 1 })
    const postponed = await w.make({ maximumLifetimeSeconds: 1 })
    await w.provider.rearm(postponed, 600, w.config, rearming(2))
    await w.provider.rearm(postponed, 0, w.config, rearming(1))
    await w.reaches(postponed.nativeId, 'Running')
    const due = await w.make({ maximumLifetimeSeconds: 1 })
    await w.reaches(due.nativeId, 'Succeeded')
    expect((await w.pod(postponed.nativeId)).status.phase).toBe('Running')
    expect((await w.provider.refreshAccess(due, w.config, context())).warning).toContain('its guard or backstop ended it')
    await deleteFully(w, due)
  })

  it('builds the pod, the service and the secret from the settings and the machine', async () => {
    const labels = { 'pod-security.kubernetes.io/enforce': 'restricted' }
    const w = await kubernetesWorld(cluster(), { full: true, labels, runAsUser: 1000 })
    const asRoot = await w.provider.create(w.request({ config: { ...w.config, runAsUser: null } }), context())
    expect(asRoot).toMatchObject({ kind: 'rejected', code: 'admission_denied', message: expect.stringContaining('runAsUser') })
    const answers = []
    w.proxy.inject(async (_, forward) => (answers.push(await forward()), answers.at(-1)))
    const { nativeId } = await w.make({ machine: { type: '0.05cpu-0.5gb', diskGB: 1 } })
    await w.reaches(nativeId, 'Running')
    const { spec, status } = await w.pod(nativeId)
    const limits = { memory: '512Mi', 'ephemeral-storage': '1Gi' }
    expect([spec.containers[0].resources, spec.imagePullSecrets]).toEqual([
      { limits, requests: { cpu: '50m', ...limits } },
      [{ name: `${nativeId}-registry` }],
    ])
    const kubectl = (...words) => cluster().kubectl('-n', w.namespace, ...words)
    expect(await kubectl('exec', nativeId, '--', 'sh', '-c', 'touch a; id -u; ls /var/run/secrets || echo none')).toBe('1000\nnone\n')
    await expect.poll(() => kubectl('get', 'endpoints', `${nativeId}-service`)).toContain(`${status.podIP}:8080`)
    const secret = await kubectl('get', 'secret', `${nativeId}-registry`, '-o', String.raw`jsonpath={.data.\.dockerconfigjson}`)
    expect(Buffer.from(secret, 'base64').toString()).toContain(registryPassword)
    expect(JSON.stringify(answers)).not.toContain(secret)
    await w.destroy(nativeId)
    await expect.poll(async () => (await w.objects()).filter((name) => name.includes(nativeId))).toEqual([])
  })

  it('keeps secrets out of its errors', async () => {
    const w = await kubernetesWorld(cluster(), { full: true })
    const failure = async (changes) => (await w.provider.create(w.request({ config: { ...w.config, ...changes } }), context())).message
    const broken = `${w.root}/broken`
    writeFileSync(broken, '{ "token": canary: ]')
    const exec = { command: 'echo', args: ['canary'] }
    const messages = [
      await failure({ kubeconfig: broken }),
      await failure({ registryAuthFile: broken }),
      await failure({ kubeconfig: w.proxy.kubeconfig({ token: 'canary' }) }),
      await failure({ kubeconfig: w.proxy.kubeconfig({ user: { exec } }) }),
      await failure({ context: 'staging' }),
    ]
    const causes = ['not a valid kubeconfig', 'not a JSON object', 'rejected the credentials', 'printed no JSON', 'no context "staging"']
    expect(messages).toEqual(causes.map((cause) => expect.stringContaining(cause)))
    expect(messages.join()).not.toContain('canary')
  })
}
