import { expect, it } from 'vitest'
import { createKubernetesProvider } from '../../../src/providers/kubernetes/index.ts'

const provider = createKubernetesProvider()

it.each([
  [{ types: 'large' }, '2cpu-4gb'],
  [{ types: '0cpu-1gb' }, '2cpu-4gb'],
  [{ namespace: '../kube-system' }, 'a namespace name'],
  [{ folder: '/etc/work' }, 'not a system directory'],
  [{ ports: 70_000 }, 'from 1 to 65535'],
  [{ kubeconfig: 'config' }, 'an absolute path'],
  [{ token: 'x' }, 'Credentials are never stored'],
])('rejects %j', (config, why) => {
  expect(() => provider.parseConfig(config)).toThrow(why)
})

const box = (fields) => ({ spec: { containers: [{ name: 'box', ...fields }] } })

it.each([
  [{ metadata: { name: 'x' } }, 'metadata.name'],
  [{ metadata: { ownerReferences: [] } }, 'metadata.ownerReferences'],
  [{ metadata: { labels: { leasehold_ref: 'x' } } }, "metadata.labels; use the backend's tags"],
  [{ metadata: { annotations: { leasehold_guard: 'x' } } }, 'metadata.annotations.leasehold_guard'],
  [{ metadata: { annotations: { leasehold_setup: 'x' } } }, 'metadata.annotations.leasehold_setup'],
  [{ metadata: { annotations: null } }, 'metadata.annotations'],
  [{ metadata: null }, 'metadata'],
  [{ tolerations: [] }, 'tolerations'],
  [{ spec: { restartPolicy: 'Always' } }, 'spec.restartPolicy'],
  [{ spec: { hostPID: true } }, 'spec.hostPID'],
  [{ spec: { containers: null } }, 'spec.containers.box'],
  [{ spec: { containers: [{ name: 'main' }] } }, 'spec.containers.main; the container is named box'],
  [{ spec: { volumes: [{ name: 'files', emptyDir: {} }] } }, 'spec.volumes.files'],
  [box({ command: ['sleep'] }), 'spec.containers.box.command'],
  [box({ args: ['1'] }), 'spec.containers.box.args'],
  [box({ env: [{ name: '_lh_pod_uid', value: 'x' }] }), 'spec.containers.box.env._lh_pod_uid'],
])('rejects the overlay %j', (podOverlay, path) => {
  expect(() => provider.parseConfig({ podOverlay })).toThrow(`podOverlay cannot change ${path}`)
})

it('lets the overlay allow evictions', () => {
  const podOverlay = {
    metadata: { annotations: { 'cluster-autoscaler.kubernetes.io/safe-to-evict': 'true', 'karpenter.sh/do-not-disrupt': null } },
  }
  expect(provider.parseConfig({ podOverlay })).toMatchObject({ podOverlay })
})

it('accepts one port as a number', () => {
  expect(provider.parseConfig({ ports: 8080, types: '0.5cpu-1gb' })).toMatchObject({ ports: ['8080'], types: ['0.5cpu-1gb'] })
})

it('accepts only valid Kubernetes labels', () => {
  expect(provider.labelProblem({ 'example.com/team': 'web', empty: '' })).toBeNull()
  expect(provider.labelProblem({ team: 'two words' })).toContain('the value of "team"')
  expect(provider.labelProblem({ 'a/b/c': 'x' })).toContain('the key "a/b/c"')
})

it('grants more than list on secrets only with a registry file', () => {
  const verbs = (config) =>
    provider.policy(config).map(({ document }) => document.rules.find(({ resources }) => resources[0] === 'secrets').verbs)
  expect(verbs({})).toEqual([['list'], ['list']])
  expect(verbs({ registryAuthFile: '/auth.json' })).toEqual([['list'], ['get', 'list', 'create', 'patch', 'delete']])
})
