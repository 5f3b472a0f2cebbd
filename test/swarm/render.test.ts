import { describe, expect, it } from 'vitest'
import { faultLine } from '../../src/lib/yaml/fault.ts'
import { mentions } from '../support/mentions.ts'
import { render, rendered, renderFaults, service } from '../support/releases.ts'

const web = (more: string): string => `services:\n  web:\n    image: web:1\n${more.replace(/^(?=.)/gm, '    ')}`
const said = (faults: readonly string[]): string[] => faults.map((one) => one.replace(/^[^ ]+ /, ''))

describe('a release from Compose files', () => {
  it.each([
    'credential_spec: {registry: x}',
    'devices: [/dev/x]',
    'external_links: ["x:other"]',
    'ipc: host',
    'links: ["x:other"]',
    'network_mode: host',
    'pid: host',
    'privileged: true',
    'security_opt: [x]',
    'userns_mode: host',
    'extends: {service: x}',
    'mem_limit: 5m',
    'cpus: 1',
    'networks: {default: {ipv4_address: 10.0.0.5}}',
    'volumes: [{type: volume, target: /b, volume: {subpath: x}}]',
    'deploy: {mode: global-job, update_config: {delay: 1s}}',
    'volumes: [{type: npipe, source: /a, target: /b}]',
    'ports: ["127.0.0.1:80:80"]',
    'volumes: ["data:/x:readonly"]',
    'volumes: ["./here:/x"]',
    'volumes: ["~/here:/x"]',
  ])('refuses "%s" by name, because Swarm cannot apply it as written', async (line) => {
    const faults = await renderFaults([web(`${line}\n`)])
    expect(faults).toHaveLength(1)
    expect(faults[0]).toMatch(/^a\.yml:4:\d+: .+\. .+/)
  })

  it.each([
    ['build: .', 'build'],
    ['depends_on: {db: {condition: service_started}}', 'depends_on'],
    ['expose: [80]', 'expose'],
    ['container_name: x', 'container_name'],
    ['links: [db]', 'links'],
    ['privileged: false', 'privileged'],
    ['tmpfs: /run', 'tmpfs'],
    ['restart: no', 'restart: no'],
    ['extra_hosts: [lonely]', 'lonely'],
    ['volumes: ["/a:/b:z"]', '"z"', 'volumes: ["/a:/b"]'],
    ['volumes: [{type: tmpfs, target: /b, tmpfs: {mode: 0700}}]', 'tmpfs.mode', 'volumes: [{type: tmpfs, target: /b}]'],
    ['volumes: [{type: volume, target: /b, volume: {nocopy: true}}]', 'nocopy', 'volumes: [/b]'],
    ['restart: always\ndeploy: {restart_policy: {delay: 1s}}', 'restart is ignored', 'deploy: {restart_policy: {delay: 1s}}'],
    ['environment: {V: 2.10}', 'not passed on as written', 'environment: {V: 2.1}'],
  ])('warns about "%s" and deploys without it', async (line, named, same = '') => {
    const result = await render([web(`${line}\n`)])
    const plain = await render([web(`${same}\n`)])
    if (!result.ok || !plain.ok) throw new Error('refused')
    expect(result.warnings.map(faultLine)).toEqual([expect.stringMatching(new RegExp(`^a\\.yml:4:.*${named}`))])
    expect(plain.warnings).toEqual([])
    expect(result.objects).toEqual(plain.objects)
  })

  it.each([
    ['restart: sometimes', 'restart must be no, always, unless-stopped, on-failure or on-failure:N'],
    ['oom_score_adj: 1001', 'oom_score_adj must be between -1000 and 1000'],
    ['ports: [{target: 1, protocol: http}]', 'ports[0].protocol must be one of tcp, udp, sctp'],
    ['ports: [80, 80]', 'ports must not have duplicate entries'],
    ['deploy: {replicas: -1}', 'deploy.replicas must not be negative'],
    ['stop_grace_period: soon', 'stop_grace_period must be a duration'],
    ['ulimits: {nofile: {soft: 1}}', 'ulimits.nofile must have soft and hard'],
    ['tty: yes', 'tty must be true or false, not a string'],
  ])('refuses the value in "%s"', async (line, message) => {
    expect(await renderFaults([web(`${line}\n`)])).toEqual([expect.stringContaining(`services.web.${message}`)])
  })

  it('refuses a node-local network, unless it is external or unused', async () => {
    const text = (uses: string, more = ''): string => `${web(uses)}networks: {lan: {driver: macvlan${more}}}\n`
    expect(await renderFaults([text('networks: [lan]\n')])).toEqual([
      expect.stringContaining('the macvlan driver creates a network on one node'),
    ])
    expect(await renderFaults([text('networks: [lan]\n', ', external: true')])).toEqual([])
    expect(await renderFaults([text('')])).toEqual([])
  })

  it('substitutes values as they are written', async () => {
    const text = `${web('environment: [A=$A, B=$B, C=$C, D=$D, E=$E]\nsecrets: [{source: s, mode: $B}]\n')}secrets: {s: {external: true}}\n`
    const { objects } = await rendered([text], { values: 'A: 2.10\nB: 0440\nC: 12e3\nD: off\nE: True\n' })
    expect(service(objects, 'app_web').TaskTemplate.ContainerSpec).toMatchObject({
      Env: ['A=2.10', 'B=0440', 'C=12e3', 'D=off', 'E=True'],
      Secrets: [{ File: { Mode: 0o440 } }],
    })
  })

  it('refuses a config that is encrypted with SOPS', async () => {
    const [file, content] = ['config', '{"sops": {"mac": "ENC[AES256_GCM,data:eA==]"}}']
    const text = `${web('env_file: env\n')}secrets: {s: {file: secret}}\nconfigs: {c: {file: config}}\n`
    const files = { secret: 'sops: is only mentioned', config: 'mac: 02:00', env: 'A=1' }
    expect(await renderFaults([text], { values: '', files })).toEqual([])
    expect(await renderFaults([text], { values: '', files: { ...files, [file]: content } })).toEqual([
      expect.stringContaining(`${file}: the file is encrypted with SOPS`),
    ])
  })

  it('reports every error of a file with its position and fix', async () => {
    const text = web(
      'imag: x\nports: [80, {target: x}]\ndeploy: {replicas: "${MANY}", resources: {limits: {memory: 5}}}\nhealthcheck: {interval: 5}\nnetworks: 5\n',
    )
    expect(await renderFaults([`${text}  "bad name": {image: x}\nnets: {}\n`], { values: 'MANY: many' })).toEqual([
      mentions('a.yml:4:5:', '"imag"', 'image?'),
      mentions('a.yml:5:26:', 'services.web.ports[1].target', 'integer'),
      mentions('a.yml:6:24:', 'services.web.deploy.replicas', 'integer', 'MANY'),
      mentions('a.yml:6:64:', 'services.web.deploy.resources.limits.memory', 'string'),
      mentions('a.yml:7:29:', 'services.web.healthcheck.interval', 'string'),
      mentions('a.yml:8:15:', 'services.web.networks', 'list'),
      mentions('a.yml:9:3:', '"bad name"'),
      mentions('a.yml:10:1:', '"nets"'),
    ])
  })

  it('refuses undefined references', async () => {
    const text = web('networks: [net]\nvolumes: ["vol:/v"]\nconfigs: [c]\nsecrets: [s]\n')
    expect(said(await renderFaults([text]))).toEqual([
      mentions('network "net"', 'networks'),
      mentions('volume "vol"', 'volumes'),
      mentions('config "c"', 'configs'),
      mentions('secret "s"', 'secrets'),
    ])
  })

  it('refuses names that a Swarm would reject midway', async () => {
    const long = 'x'.repeat(60)
    expect((await renderFaults([`services:\n  ${long}: {image: x}\n`])).join()).toMatch(/has 64 characters; .*at most 63/)
    expect(await renderFaults([`services:\n  ${long.slice(1)}: {image: x}\n`])).toEqual([])
    expect((await renderFaults(['services:\n  web: {image: x}\n  Web: {image: x}\n'])).join()).toMatch(/case-insensitive/)
    const twins = 'services:\n  web: {image: x}\nconfigs:\n  a: {file: ./f, name: same}\n  b: {file: ./f, name: SAME}\n'
    expect((await renderFaults([twins], { files: { f: 'x' } })).join()).toMatch(/case-insensitive/)
  })

  it('refuses reserved ownership labels', async () => {
    for (const label of ['leasehold.uid', 'Leasehold.claim', 'com.docker.stack.namespace', 'leasehold_ref']) {
      expect(await renderFaults([web(`deploy: {labels: {${label}: x}}\n`)]), label).toHaveLength(1)
      expect(await renderFaults([`${web('networks: [net]\n')}networks: {net: {labels: ["${label}=x"]}}\n`]), label).toHaveLength(1)
    }
    expect(await renderFaults([web('deploy: {labels: {leaseholder: x}}\n')])).toEqual([])
  })

  it('reads files relative to the first Compose file, never outside the repository, and names a missing one', async () => {
    const text = `${web('env_file: e.env\nconfigs: [c]\n')}configs: {c: {file: sub/c.txt}}\n`
    const { objects } = await rendered([text], { files: { 'e.env': 'A=1\nB=\nC\nD\n', 'sub/c.txt': 'hi' }, values: 'B: b\nC: c' })
    expect(service(objects, 'app_web').TaskTemplate.ContainerSpec.Env).toEqual(['A=1', 'B=b', 'C=c'])
    expect(Buffer.from(objects.configs[0]?.Data.reveal() ?? []).toString()).toBe('hi')
    expect(await renderFaults([text])).toEqual([mentions('a.yml:4:15:', 'e.env', 'not found')])
    expect((await renderFaults([text.replace('sub/c.txt', '../c.txt')], { files: { 'e.env': '' } })).join()).toMatch(
      /outside the repository/,
    )
    expect((await renderFaults([text.replace('sub/c.txt', '/etc/passwd')], { files: { 'e.env': '' } })).join()).toMatch(
      /outside the repository/,
    )
  })

  it('takes nothing from the environment, so a bare name stays without a value', async () => {
    const { objects } = await rendered([web('environment: [PATH, HOME=]\n')])
    expect(service(objects, 'app_web').TaskTemplate.ContainerSpec.Env).toEqual(['HOME=', 'PATH'])
  })

  it('shows the content of a secret in no text and no JSON', async () => {
    const text = `${web('secrets: [s]\n')}secrets: {s: {file: s.txt}}\n`
    const { objects } = await rendered([text], { files: { 's.txt': 'hunter22' } })
    expect(JSON.stringify(objects)).not.toMatch(/hunter22|aHVudGVyMjI/)
    expect(Buffer.from(objects.secrets[0]?.Data.reveal() ?? []).toString()).toBe('hunter22')
  })

  it('uses outside resources only if its application allows them', async () => {
    const text = `${web('networks: [pub]\nvolumes: [/srv/data:/d, "ext:/e"]\nsecrets: [s]\n')}networks: {pub: {external: true, name: public}}\nvolumes: {ext: {external: true}}\nsecrets: {s: {external: true}}\n`
    const none = { hostPaths: [], secrets: [], configs: [], volumes: [], networks: [] }
    expect(said(await renderFaults([text], { allow: none }))).toEqual([
      mentions('"/srv/data"', 'allow.hostPaths'),
      mentions('network "public"', 'allow.networks'),
      mentions('volume "ext"', 'allow.volumes'),
      mentions('secret "s"', 'allow.secrets'),
    ])
    const all = { ...none, hostPaths: ['/srv'], secrets: ['s'], volumes: ['ext'], networks: ['public'] }
    expect(await renderFaults([text], { allow: all })).toEqual([])
    for (const path of ['/srv2/data', '/srv/../etc', '/etc']) {
      expect(await renderFaults([text.replace('/srv/data', path)], { allow: all }), path).toHaveLength(1)
    }
  })

  it.each([
    ['{driver_opts: {type: none, o: bind, device: /etc}}', { hostPaths: ['/etc'] }],
    ['{driver: local, driver_opts: {type: ext4, device: /dev/sda1}}', { hostPaths: ['/dev/sda1'] }],
    ['{driver_opts: {type: nfs, o: "ro,rbind", device: //etc}}', { hostPaths: ['/etc'] }],
    ['{driver_opts: {type: overlay, o: "lowerdir=/etc:/root", device: /srv}}', { hostPaths: ['/'] }],
    ['{name: payroll_data}', { volumes: ['payroll_data'] }],
    ['{name: app_data2}', null],
    ['{driver_opts: {type: nfs, o: addr=10.0.0.1, device: ":/export"}}', null],
  ])('cannot bypass that with a volume %s', async (volume, needed) => {
    const text = `${web('volumes: ["data:/d"]\n')}volumes: {data: ${volume}}\n`
    const allow = { hostPaths: ['/srv'], secrets: [], configs: [], volumes: [], networks: [] }
    expect(await renderFaults([text], { allow })).toHaveLength(needed === null ? 0 : 1)
    expect(await renderFaults([text], { allow: { ...allow, ...needed } })).toEqual([])
  })

  it('gives every object ownership labels that are the same in every revision', async () => {
    const text = `${web('networks: [net]\nvolumes: ["data:/d"]\nconfigs: [c]\nsecrets: [s]\n')}networks: {net: }\nvolumes: {data: }\nconfigs: {c: {file: f}}\nsecrets: {s: {file: f}}\n`
    const options = { files: { f: 'x' }, stamp: { uid: 'u1' } }
    const { objects } = await rendered([text], options)
    const mount = service(objects, 'app_web').TaskTemplate.ContainerSpec.Mounts?.[0]
    const labels = {
      service: service(objects, 'app_web').Labels,
      network: objects.networks[0]?.Labels,
      config: objects.configs[0]?.Labels,
      secret: objects.secrets[0]?.Labels,
      volume: mount?.VolumeOptions?.Labels,
    }
    for (const [kind, found] of Object.entries(labels)) {
      expect(found, kind).toMatchObject({ 'com.docker.stack.namespace': 'app', 'leasehold.uid': 'u1' })
      expect(found?.['leasehold.claim'], kind).toMatch(/^[0-9a-f]{24}$/)
      expect('leasehold.created' in (found ?? {}), kind).toBe(kind === 'config' || kind === 'secret')
    }
    expect(new Set(Object.values(labels).map((one) => one?.['leasehold.claim'])).size).toBe(5)
    expect((await rendered([text.replace('web:1', 'web:2')], options)).objects.networks).toEqual(objects.networks)
  })

  it('creates only the networks that a service uses, and every config and secret', async () => {
    const text = `${web('')}networks: {unused: }\nconfigs: {c: {file: f}}\n`
    const { objects } = await rendered([text], { files: { f: 'x' } })
    expect(objects.networks.map((one) => one.Name)).toEqual(['app_default'])
    expect(objects.configs.map((one) => one.Name)).toEqual(['app_c'])
  })
})

describe('several Compose files', () => {
  const base = web(
    'command: one two\nlabels: {a: "1"}\nenvironment: {A: "1", B: "2"}\ndns: [1.1.1.1]\nports: ["80:80", "81:81"]\nvolumes: ["first:/v", "second:/w"]\nsecrets: [{source: s, target: t}]\n' +
      'tty: true\nhealthcheck: {test: "true", retries: 3}\nnetworks: {net: {aliases: [p]}}\nlogging: {driver: json-file, options: {max-size: 1m, max-file: "3"}}\n' +
      'deploy: {replicas: 3, labels: {q: "1"}, update_config: {parallelism: 2, delay: 5s}}\n',
  )
  const top = 'volumes: {first: {driver: x}, second: }\nsecrets: {s: {external: true}}\nnetworks: {net: {driver_opts: {a: b}}}\n'
  const merged = async (over: string, overTop = '') =>
    (await rendered([`${base}${top}`, `services:\n  web:\n${over.replace(/^(?=.)/gm, '    ')}${overTop}`])).compose

  it('merge maps, append lists, and replace entries with the same key, as docker stack deploy does', async () => {
    const { services } = await merged(
      'command: [three]\nlabels: {a: "", b: x}\nenvironment: [A=9, C=3]\ndns: 2.2.2.2\nports: ["79:79", "80:8080"]\nvolumes: ["third:/v"]\nsecrets: [{source: s, uid: "5"}]\n' +
        'networks: {net: {aliases: [z]}}\nlogging: {options: {max-size: 2m}}\ndeploy: {replicas: 0, labels: {r: "2"}, update_config: {parallelism: 0}}\n',
      'volumes: {third: }\n',
    )
    expect(services['web']).toMatchObject({
      command: ['three'],
      labels: { a: '', b: 'x' },
      environment: { A: '9', B: '2', C: '3' },
      dns: ['1.1.1.1', '2.2.2.2'],
      ports: [{ published: 79 }, { published: 80, target: 8080 }, { published: 81 }],
      volumes: [
        { source: 'third', target: '/v' },
        { source: 'second', target: '/w' },
      ],
      secrets: [{ source: 's', uid: '5' }],
      networks: { net: { aliases: ['z'] } },
      logging: { driver: 'json-file', options: { 'max-size': '2m', 'max-file': '3' } },
      deploy: { replicas: 0, labels: { q: '1', r: '2' }, update_config: { parallelism: 0, delay: 5_000_000_000 } },
    })
    expect(services['web']?.secrets?.[0]).not.toHaveProperty('target')
  })

  it('replace top-level objects as a whole', async () => {
    const { networks, volumes } = await merged('dns: 2.2.2.2\n', 'networks: {net: {internal: true}}\nvolumes: {first: }\n')
    expect(networks['net']).toEqual({ external: false, internal: true })
    expect(volumes['first']).toEqual({ external: false })
  })

  it.each([
    'tty: false',
    'environment: {A: ""}',
    'environment: [A]',
    'deploy: {update_config: {delay: 0s}}',
    'healthcheck: {test: "false"}',
  ])('refuse the override "%s", which docker stack deploy would silently drop or garble', async (line) => {
    const faults = await renderFaults([`${base}${top}`, `services:\n  web:\n    ${line}\n`])
    expect(faults).toHaveLength(1)
    expect(faults[0]).toMatch(/^b\.yml:3:\d+: docker stack deploy /)
  })
})
