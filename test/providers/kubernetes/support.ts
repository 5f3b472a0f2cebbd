/** The `kubernetes` provider in a new namespace, with a service account that has only the Role from `backend policy`. */
import { mkdtempSync, realpathSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { onTestFinished } from 'vitest'
import { hex } from '../../../src/lib/ids.ts'
import { context, createRequest, created } from '../../../src/plugin/conformance/request.ts'
import { createKubernetesProvider } from '../../../src/providers/kubernetes/index.ts'
import { cloudEngine } from '../../support/cloud-engine.ts'
import { image } from '../../support/kubernetes/cluster.ts'
import { until } from '../../support/until.ts'

export const registryPassword = 'Y2FuYXJ5OmNhbmFyeQ=='
export const groupOf = (pod) => [`pod/${pod}`, `secret/${pod}-registry`, `service/${pod}-service`]

/** No node matches, so pods stay pending and are deleted at once. */
export const unscheduled = { nodeSelector: 'absent=true' }

/** @param full adds a service and a registry secret to each pod */
export const kubernetesWorld = async (cluster, { full = false, labels = {}, ...given } = {}, onEnd = onTestFinished) => {
  const { api } = cluster
  const root = realpathSync(mkdtempSync(join(tmpdir(), 'lh-kubernetes-')))
  const [namespace, proxy] = await Promise.all([cluster.namespace(undefined, labels), cluster.proxy()])
  const base = `/api/v1/namespaces/${namespace}`
  const rbac = `/apis/rbac.authorization.k8s.io/v1/namespaces/${namespace}`
  onEnd(async () => {
    await proxy.close()
    await api('DELETE', `${base}/pods?gracePeriodSeconds=0`)
    rmSync(root, { recursive: true })
  })
  const registryAuthFile = join(root, 'docker.json')
  writeFileSync(registryAuthFile, JSON.stringify({ auths: { 'leasehold.invalid': { auth: registryPassword } } }))
  const settings = { image, types: '0.01cpu-0.25gb', graceSeconds: 1, ...(full ? { ports: '8080', registryAuthFile } : {}), ...given }
  const provider = createKubernetesProvider()
  const [, { document: role }] = provider.policy(settings)

  /** @returns the token of a new service account with these rules, once they are in force */
  const account = async (rules = role.rules) => {
    const metadata = { name: `user-${hex(3)}` }
    await api('POST', `${base}/serviceaccounts`, { metadata })
    await api('POST', `${rbac}/roles`, { ...role, metadata, rules })
    const subjects = [{ kind: 'ServiceAccount', ...metadata }]
    await api('POST', `${rbac}/rolebindings`, { metadata, subjects, roleRef: { kind: 'Role', ...metadata } })
    const user = `system:serviceaccount:${namespace}:${metadata.name}`
    const spec = { user, resourceAttributes: { namespace, verb: 'get', resource: 'namespaces' } }
    const isAllowed = async () => (await api('POST', '/apis/authorization.k8s.io/v1/subjectaccessreviews', { spec })).status.allowed
    await until(isAllowed, 'the Role is in force')
    return (await api('POST', `${base}/serviceaccounts/${metadata.name}/token`, {})).status.token
  }
  const kubeconfigFor = async (rules?) => proxy.kubeconfig({ token: await account(rules), namespace })
  const kubeconfig = await kubeconfigFor()
  const config = provider.parseConfig({ ...settings, kubeconfig, namespace })
  const request = (changes = {}) => createRequest(provider, config, changes)
  const pod = (name) => api('GET', `${base}/pods/${name}`)
  return {
    root,
    namespace,
    base,
    proxy,
    provider,
    settings,
    config,
    kubeconfig,
    request,
    account,
    kubeconfigFor,
    pod,
    /** The rules of the Role without one permission. */
    without: (verb, resource) =>
      role.rules
        .map((rule) => (rule.resources[0] === resource ? { ...rule, verbs: rule.verbs.filter((one) => one !== verb) } : rule))
        .filter(({ verbs }) => verbs.length > 0),
    engineWith: (backend) => cloudEngine(provider, 'k8s', { ...backend, marginSeconds: 120 }, { pauseMs: 250 }),
    make: async (changes = {}) => created(await provider.create(request(changes), context())),
    reaches: (name, phase) => until(async () => (await pod(name)).status.phase === phase, `${name} is ${phase}`, 60_000),
    /** A pod that someone else made. */
    launch(podLabels, name = `web-${hex(4)}`) {
      const spec = { containers: [{ name: 'box', image }], nodeSelector: { absent: 'true' } }
      return api('POST', `${base}/pods`, { metadata: { name, labels: podLabels }, spec })
    },
    patch: (name, metadata) => api('PATCH', `${base}/pods/${name}`, { metadata }),
    destroy: (name) => api('DELETE', `${base}/pods/${name}?gracePeriodSeconds=0`),
    /** Everything in the namespace, as kubectl sees it. */
    objects: async () =>
      (await cluster.kubectl('get', 'pods,services,secrets', '-n', namespace, '-o', 'name')).split('\n').filter(Boolean).toSorted(),
    /** The real server's answers about a namespace that does not exist. */
    loseNamespace: () => proxy.inject(({ url }, forward) => forward(url.replace(namespace, 'missing'))),
    smallPages: () => proxy.inject(({ url }, forward) => url.includes('limit=') && forward(url.replace(/limit=\d+/, 'limit=3'))),
  }
}

export const kubernetesEngine = async (cluster, settings = {}) => {
  const world = await kubernetesWorld(cluster, settings)
  return { ...world, ...(await world.engineWith(world.config)) }
}
