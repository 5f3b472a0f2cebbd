/** The chart, installed with helm. The cluster has no DNS and no kube-proxy, so everything is reached by its pod's or node's address. */
import { chmodSync } from 'node:fs'
import { expect, it, onTestFinished } from 'vitest'
import { hex } from '../../src/lib/ids.ts'
import { helmValues, tool } from '../support/deploy/suite.ts'
import { scratchFolder } from '../support/git.ts'
import { image } from '../support/kubernetes/cluster.ts'
import { patience, until } from '../support/until.ts'

const timeout = 240_000 * patience
const variables = (values) => Object.entries(values).map(([name, value]) => ({ name, value }))

const openRelease = async ({ api, kubeconfig, kubectl, folder, namespace: create }) => {
  const namespace = await create(undefined, { 'pod-security.kubernetes.io/enforce': 'restricted' })
  const helm = (...words) => tool('helm', [...words, `--namespace=${namespace}`], { KUBECONFIG: kubeconfig, HOME: folder })
  onTestFinished(() => helm('uninstall', 'leasehold', '--ignore-not-found'))
  const pods = async () => (await api('GET', `/api/v1/namespaces/${namespace}/pods`)).items.filter((pod) => !pod.metadata.deletionTimestamp)
  const explain = async ({ stderr }) => {
    const read = (...words) => kubectl(`--namespace=${namespace}`, ...words).catch(String)
    throw new Error([stderr, await read('events'), await read('logs', 'deployment/leasehold')].join('\n'))
  }
  return {
    namespace,
    /** @returns the names of the release's pods */
    async install(values) {
      await helm('upgrade', '--install', 'leasehold', '--wait', `--timeout=${100 * patience}s`, ...helmValues(values)).catch(explain)
      return (await pods()).map((pod) => pod.metadata.name)
    },
    exec: (pod, ...words) => kubectl('exec', `--namespace=${namespace}`, pod, '--', ...words),
  }
}

/** @returns its URL */
const runPostgres = async ({ api, namespace }) => {
  const [pods, password] = [`/api/v1/namespaces/${await namespace()}/pods`, hex(16)]
  const env = variables({ POSTGRES_USER: 'leasehold', POSTGRES_PASSWORD: password })
  const readinessProbe = { exec: { command: ['pg_isready', '--host=127.0.0.1'] }, periodSeconds: 1, timeoutSeconds: 5 }
  const containers = [{ name: 'postgres', image: 'postgres:17', env, readinessProbe }]
  await api('POST', pods, { metadata: { name: 'postgres' }, spec: { containers } })
  onTestFinished(() => api('DELETE', `${pods}?gracePeriodSeconds=0`))
  const ready = async () => {
    const { status } = await api('GET', `${pods}/postgres`)
    return status.containerStatuses?.[0].ready && status.podIP
  }
  return `postgres://leasehold:${password}@${await until(ready, 'PostgreSQL is ready', 60_000)}/leasehold`
}

export const installsChart = (cluster) => {
  it('runs two replicas on PostgreSQL: one leases a pod, and the other enters and deletes it', { timeout }, async () => {
    const { api, kubectl } = cluster()
    const [release, leases, url] = await Promise.all([openRelease(cluster()), cluster().namespace(), runPostgres(cluster())])
    const token = `lhx_${hex(32)}`
    await api('POST', `/api/v1/namespaces/${release.namespace}/secrets`, { metadata: { name: 'given' }, stringData: { url, token } })
    const [{ addresses, ports }] = (await api('GET', '/api/v1/namespaces/default/endpoints/kubernetes')).subsets
    const config = { namespace: leases, image, types: '0.01cpu-0.25gb', graceSeconds: 1 }
    const replicas = await release.install({
      replicas: 2,
      database: { existingSecret: 'given' },
      adminToken: { existingSecret: 'given' },
      leaseNamespaces: [{ name: leases }],
      ingress: { host: 'leases.example.org', tlsSecret: 'tls' },
      config: { backends: { pods: { provider: 'kubernetes', config } } },
      env: variables({ KUBERNETES_SERVICE_HOST: addresses[0].ip, KUBERNETES_SERVICE_PORT: String(ports[0].port) }),
    })
    expect(replicas).toHaveLength(2)
    const [first, second] = replicas
    const cli = (pod, ...words) => release.exec(pod, 'env', `LEASEHOLD_TOKEN=${token}`, 'leasehold', ...words)
    const leased = async () => (await api('GET', `/api/v1/namespaces/${leases}/pods`)).items.map((pod) => pod.metadata.name)

    await cli(first, 'warmup', '--slug', 'shared')
    expect([(await cli(second, 'run', '--id', 'shared', '--', 'hostname')).trim()]).toEqual(await leased())
    expect(JSON.parse(await cli(second, 'stop', 'shared', '--json'))).toMatchObject({ cleanup: { state: 'gone' } })
    expect(await leased()).toEqual([])

    const get = async (kind) => JSON.parse(await kubectl('get', `--namespace=${release.namespace}`, kind, 'leasehold', '--output=json'))
    expect((await get('poddisruptionbudget')).status).toMatchObject({ currentHealthy: 2, disruptionsAllowed: 1 })
    expect((await get('endpoints')).subsets).toMatchObject([{ addresses: [{}, {}], ports: [{ port: 7400 }] }])
  })

  it('keeps SQLite on a volume, and deletes an older lease after an upgrade', { timeout }, async () => {
    const { api } = cluster()
    const { folder, remove } = scratchFolder()
    onTestFinished(remove)
    chmodSync(folder, 0o755)
    const nodeAffinity = { required: { nodeSelectorTerms: [{ matchExpressions: [{ key: 'kubernetes.io/os', operator: 'Exists' }] }] } }
    const spec = { capacity: { storage: '5Gi' }, accessModes: ['ReadWriteOnce'], local: { path: folder }, nodeAffinity }
    await api('POST', '/api/v1/persistentvolumes', { metadata: { name: `data-${hex(3)}` }, spec })
    const release = await openRelease(cluster())
    const config = { backends: { sim: { provider: 'simulated' } } }

    // As OpenShift assigns them.
    const podSecurityContext = { runAsUser: 1_000_680_000, runAsGroup: 0, fsGroup: 1_000_680_000 }
    const [before] = await release.install({ config, podSecurityContext })
    await release.exec(before, 'leasehold', 'warmup', '--slug', 'older')
    const [after] = await release.install({ config: { ...config, logLevel: 'debug' }, podSecurityContext })
    expect(after).not.toBe(before)
    expect(JSON.parse(await release.exec(after, 'leasehold', 'stop', 'older', '--json'))).toMatchObject({ cleanup: { state: 'gone' } })
  })
}
