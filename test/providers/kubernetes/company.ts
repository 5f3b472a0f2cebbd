/** Proxies, policies and node pools of a company's cluster. */
import { execFile } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { expect, it } from 'vitest'
import { context } from '../../../src/plugin/conformance/request.ts'
import { loadCredentials } from '../../../src/providers/kubernetes/credentials.ts'
import { execIn } from '../../../src/providers/kubernetes/exec.ts'
import { boxAt } from '../../cli/boxes/box.ts'
import { firstRunOf } from '../../cli/boxes/guide.ts'
import { useForwardProxy } from '../../support/forward-proxy.ts'
import { addBackend } from '../../support/guest/cloud.ts'
import { until } from '../../support/until.ts'
import { kubernetesEngine, kubernetesWorld, unscheduled } from './support.ts'

export const meetsCompanyRules = (cluster) => {
  it('creates, enters and deletes a pod through a proxy', async () => {
    const [w, proxy] = [await kubernetesWorld(cluster()), await useForwardProxy()]
    const file = JSON.parse(readFileSync(w.kubeconfig, 'utf8'))
    const [{ cluster: server }] = file.clusters
    server.server = proxy.named(server.server)
    writeFileSync(w.kubeconfig, JSON.stringify(file))
    const e = await w.engineWith(w.config)
    const lease = await e.lease()
    const exec = await execIn(await loadCredentials(w.config), lease.cloudID, (await w.pod(lease.cloudID)).metadata.uid)
    const { stdout, stderr, closed } = await exec(['sh', '-c', 'exit 7'], false)
    for (const output of [stdout, stderr]) output.resume()
    expect(await closed).toBe(7)
    const pod = { nativeId: lease.cloudID, immutableId: lease.cloudImmutableID }
    expect(await w.provider.outputOf(pod, ['echo', 'ended 0'], w.config, context())).toBe('ended 0\n')
    await e.release(lease.id)
    expect([await w.objects(), proxy.tunnels.length > 0]).toEqual([[], true])
  })

  it('applies the tags and the overlay, and protects the pod from autoscalers', async () => {
    const tolerations = [{ key: 'ci', operator: 'Exists' }]
    const containers = [{ name: 'box', env: [{ name: 'A', value: '1' }], resources: { limits: { cpu: '2' } } }]
    const podOverlay = {
      metadata: { annotations: { team: 'web' } },
      spec: { tolerations, imagePullSecrets: [{ name: 'shared' }], containers },
    }
    const w = await kubernetesWorld(cluster(), { ...unscheduled, full: true, tags: 'example.com/cost=42', podOverlay })
    const { metadata, spec } = await w.pod((await w.make()).nativeId)
    expect(metadata.annotations).toMatchObject({ team: 'web', 'karpenter.sh/do-not-disrupt': 'true' })
    expect([spec.tolerations[0], spec.imagePullSecrets.length]).toEqual([tolerations[0], 2])
    expect(spec.containers).toMatchObject([
      { env: [{ name: '_lh_pod_uid' }, { name: 'A' }], resources: { limits: { cpu: '2', memory: '256Mi' } } },
    ])
    const tagged = await cluster().kubectl('get', 'pods,services,secrets', '-n', w.namespace, '-l', 'example.com/cost=42', '-o', 'name')
    expect(tagged.trim().split('\n')).toHaveLength(3)
  })

  it.each([
    ['resourcequotas', { hard: { 'limits.cpu': '4' } }, '10m'],
    ['limitranges', { limits: [{ type: 'Container', default: { cpu: '5m' } }] }, '10m'],
    ['resourcequotas', { hard: { pods: '4' } }, undefined],
  ])('sets a CPU limit only if the namespace needs one: %s %j', async (kind, spec, limit) => {
    const w = await kubernetesWorld(cluster(), unscheduled)
    await cluster().api('POST', `${w.base}/${kind}`, { metadata: { name: 'rule' }, spec })
    await until(async () => kind === 'limitranges' || (await cluster().api('GET', `${w.base}/${kind}/rule`)).status.used, 'it is in force')
    expect((await w.provider.doctor(w.config, context())).filter(({ level }) => level !== 'ok')).toEqual([])
    expect((await w.pod((await w.make()).nativeId)).spec.containers[0].resources.limits.cpu).toBe(limit)
  })

  it("shows the scheduler's reason while a pod waits, and fails with it after one attempt", async () => {
    const w = await kubernetesEngine(cluster(), unscheduled)
    const { id } = await w.start()
    await w.when(id, ({ progress }) => progress?.includes("didn't match Pod's node affinity"))
    const lease = await w.when(id, ({ state }) => state === 'failed', 300_000)
    expect([lease.failureCode, JSON.stringify(lease)]).toEqual(['capacity', expect.stringContaining('0/1 nodes are available')])
    expect(await w.store.read(({ db }) => db.selectFrom('attempts').select('id').execute())).toHaveLength(1)
  })
}

export const followsGuide = (cluster) => {
  it("runs the guide's first command after a setup script, also without root", async () => {
    const w = await kubernetesWorld(cluster(), { runAsUser: 1000 })
    const box = boxAt(w.root, null, { LEASEHOLD_DATA: w.root, KUBECONFIG: w.kubeconfig })
    box.write({ 'setup.sh': 'touch "/work/by-$(id -u)"' })
    const add = ['backend', 'add', 'k8s', ...addBackend('kubernetes', w.settings).slice(3), '--setup-file', 'setup.sh']
    expect(await box.cli(add)).toMatchObject({ status: 0 })
    expect(await box.cli(firstRunOf('kubernetes'))).toMatchObject({ status: 0, out: 'by-1000\nsetup.sh\n' })
  })

  it("explains the guide's practice orphan, and leaves no pod", async () => {
    const w = await kubernetesWorld(cluster())
    const root = join(import.meta.dirname, '../../..')
    const block = (page, heading) =>
      new RegExp(`${heading}.*?\`\`\`sh\n(.*?)\`\`\``, 's').exec(readFileSync(`${root}/docs/guide/${page}.md`, 'utf8'))[1]
    const drill = block('kubernetes', '## Practise')
      .replaceAll('leases', w.namespace)
      .replace('--set', `--set image=${w.settings.image} --set types=${w.settings.types} --set`)
    const env = { PATH: `${root}/.tmp/k8s/bin:${process.env.PATH}`, HOME: w.root, TMPDIR: w.root, KUBECONFIG: w.kubeconfig }
    const script = `trap 'kill $coordinator' ERR\n${block('tour', '# Tour')}${drill}wait`
    const { stdout } = await promisify(execFile)('bash', ['-ec', script], { cwd: root, env })
    expect(stdout).toContain('[orphan.owner-ended]')
    await expect.poll(() => w.objects()).toEqual([])
  })
}
