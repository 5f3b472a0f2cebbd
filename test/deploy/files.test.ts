/** Checks of the chart and the systemd unit that start nothing. */
import { spawnSync } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { parse, parseAllDocuments } from 'yaml'
import { createKubernetesProvider } from '../../src/providers/kubernetes/index.ts'
import { root } from '../support/deploy/image.ts'
import { helmValues, tool, toolSuite } from '../support/deploy/suite.ts'
import { scratchFolder } from '../support/git.ts'
import { serviceOr } from '../support/services/skip.ts'

toolSuite('the chart', () => {
  const postgres = { database: { existingSecret: 'database' }, adminToken: { existingSecret: 'admin' } }
  const render = async (values, ...more) => {
    const text = await tool('helm', ['template', 'leasehold', '--namespace=tools', ...helmValues(values), ...more])
    return Object.fromEntries(parseAllDocuments(text).map((document) => [document.get('kind'), document.toJS()]))
  }

  it.each([
    [{ replicas: 2 }, 'SQLite allows only one'],
    [{ database: postgres.database }, 'adminToken.existingSecret is required'],
    [{ image: { repository: '' } }, 'image.repository is required'],
    [{ config: { databaseUrl: 'postgres://db/leasehold' } }, 'config.databaseUrl is a secret'],
    [{ leaseNamespaces: [{ name: 'tools' }] }, 'Use a separate namespace'],
    [{ runners: { enabled: true } }, 'runners.token.existingSecret is required'],
    [{ runners: { enabled: true, token: { existingSecret: 'token' } } }, 'config.runners declares no set'],
    [{ replicaCount: 2 }, 'replicaCount'],
  ])('refuses %j', async (values, message) => {
    await expect(render(values)).rejects.toMatchObject({ stderr: expect.stringContaining(message) })
  })

  it('by default runs one replica on a claim that it keeps, without access to the cluster', async () => {
    const objects = await render({})
    expect(Object.keys(objects).toSorted()).toEqual(['ConfigMap', 'Deployment', 'PersistentVolumeClaim', 'Service', 'ServiceAccount'])
    expect(objects.PersistentVolumeClaim.metadata.annotations).toEqual({ 'helm.sh/resource-policy': 'keep' })
    const template = { spec: { automountServiceAccountToken: false } }
    expect(objects.Deployment.spec).toMatchObject({ replicas: 1, strategy: { type: 'Recreate' }, template })
  })

  it("runs the runners' controller outside the coordinator's Service, with its own credentials", async () => {
    const values = {
      runners: { enabled: true, token: { existingSecret: 'token' }, githubSecret: 'app' },
      config: { runners: { leasehold: { github: 'https://git.example.org/acme', tokenFile: '/run/github/token' } } },
      leaseNamespaces: [{ name: 'leases' }],
    }
    const [{ Service }, { Deployment, Role }] = [await render(values), await render(values, '--show-only=templates/runners.yaml')]
    const { metadata, spec } = Deployment.spec.template
    expect(metadata.labels).not.toMatchObject(Service.spec.selector)
    expect(spec).toMatchObject({ serviceAccountName: 'leasehold-runners', securityContext: { runAsUser: 10_001 } })
    expect(spec.containers[0].env).toContainEqual({ name: 'LEASEHOLD_URL', value: `http://${Service.metadata.name}:7400` })
    expect(spec.volumes.at(-1)).toMatchObject({ secret: { secretName: 'app' } })
    expect(Role.rules.flatMap(({ resources }) => resources)).toEqual(['pods', 'pods/exec'])
  })

  it('leaves the user and group ids to OpenShift, unless they were changed', async () => {
    const idsOf = async (...given) => {
      const { runAsNonRoot, runAsUser, runAsGroup, fsGroup } = (await render(...given)).Deployment.spec.template.spec.securityContext
      return [runAsNonRoot, runAsUser, runAsGroup, fsGroup]
    }
    const openShift = '--api-versions=security.openshift.io/v1'
    expect(await idsOf({})).toEqual([true, 10_001, 10_001, 10_001])
    expect(await idsOf({}, openShift)).toEqual([true, undefined, undefined, undefined])
    expect(await idsOf({ podSecurityContext: { fsGroup: 1_000_680_000 } }, openShift)).toEqual([true, undefined, undefined, 1_000_680_000])
  })

  it('passes the configuration through, derives publicUrl from the Ingress, and restarts pods when it changes', async () => {
    const config = { eventsTtlSeconds: 25_920_000, backends: { 'web/sim': { provider: 'simulated' } } }
    const [plain, exposed] = await Promise.all([render({ config }), render({ config, ingress: { host: 'leases.example.org' } })])
    expect(parse(plain.ConfigMap.data['leasehold.yml'])).toEqual(config)
    expect(parse(exposed.ConfigMap.data['leasehold.yml'])).toEqual({ ...config, publicUrl: 'https://leases.example.org' })
    expect(exposed.Deployment.spec.template.metadata).not.toEqual(plain.Deployment.spec.template.metadata)
  })

  it.each([
    [{}, {}],
    [{ ports: true }, { ports: '80' }],
    [{ registryAuth: true }, { registryAuthFile: '/auth.json' }],
  ])('grants exactly the Role of "backend policy" for %j', async (options, settings) => {
    const { Role } = await render({ leaseNamespaces: [{ name: 'leases', ...options }] })
    const [, { document }] = createKubernetesProvider().policy(settings)
    expect(new Set(Role.rules)).toEqual(new Set(document.rules))
  })
})

toolSuite('the Compose file', () => {
  it("has the runners' controller only with its profile, and outside the database's network", async () => {
    const variables = { IMAGE: 'leasehold', DOMAIN: 'localhost', POSTGRES_PASSWORD: 'dummy' }
    const services = async (...words) =>
      parse(await tool('docker-compose', ['--project-directory', join(root, 'deploy/compose'), ...words, 'config'], variables)).services
    expect(await services()).not.toHaveProperty('runners')
    const { command, networks } = (await services('--profile=runners')).runners
    expect([command[0], Object.keys(networks)]).toEqual(['runners', ['default']])
  })
})

const hasSystemd = spawnSync('systemd-analyze', ['--version']).status === 0
const systemdSuite = serviceOr('systemd-analyze', hasSystemd, 'apt-get install systemd')

systemdSuite('the systemd unit', () => {
  const unit = readFileSync(join(root, 'deploy/leasehold.service'), 'utf8')
  const verify = (text) => {
    const { folder, remove } = scratchFolder()
    onTestFinished(remove)
    const file = join(folder, 'leasehold.service')
    // systemd looks for the program only in the system's folders.
    writeFileSync(file, text.replace('ExecStart=leasehold ', `ExecStart=${root}/bin/leasehold `))
    return spawnSync('systemd-analyze', ['verify', '--recursive-errors=no', file], { encoding: 'utf8' })
  }

  it('passes systemd-analyze verify', () => {
    expect(verify(unit)).toMatchObject({ status: 0, stderr: '' })
  })

  it("passes it for the runners' controller too", () => {
    expect(verify(readFileSync(join(root, 'deploy/leasehold-runners.service'), 'utf8'))).toMatchObject({ status: 0, stderr: '' })
  })

  it('has no start limit', () => {
    expect(unit.split('[Service]')[0]).toContain('\nStartLimitIntervalSec=0\n')
  })

  it('would fail it with a misspelled key', () => {
    expect(verify(unit.replace('KillMode=', 'KilMode='))).toMatchObject({ status: 1, stderr: expect.stringContaining('KilMode') })
  })
})
