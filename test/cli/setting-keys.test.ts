/** Rules that hold for every key of the configuration's schema. */
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { keyTrust } from '../../src/model/settings/trust.ts'
import { sandbox } from './run-cli.ts'

const schema = JSON.parse(readFileSync(join(import.meta.dirname, '../../docs/reference/leasehold.schema.json'), 'utf8'))

/** Each key that has a value, as its path and its schema. `*` stands for a name and `0` for an item. */
const leaves = (node, path = []) => {
  const inner = Object.entries({ ...node.properties, '*': node.additionalProperties, 0: node.items?.properties && node.items })
  const children = inner.filter(([, child]) => child)
  return children.length === 0 ? [[path, node]] : children.flatMap(([key, child]) => leaves(child, [...path, key]))
}
const keys = leaves(schema).map(([path, node]) => ({ name: path.join('.'), path, node }))

let box
beforeAll(() => void (box = sandbox('none')))
afterAll(() => box.remove())
const run = (text, ...words) => {
  writeFileSync(join(box.root, 'repository/leasehold.yml'), text)
  return box.run(words, { environment: {} })
}

it('classes every key as harmless or as needing approval', () => {
  expect(Object.keys(keyTrust).toSorted()).toEqual(Object.keys(schema.properties).toSorted())
  // Free text could name an address or a file, so each harmless key of that type is listed here.
  const isText = ({ name, node }) =>
    !node.enum && !name.endsWith('Seconds') && [node.type].flat().some((type) => /string|object|array/.test(type))
  expect(keys.filter((key) => keyTrust[key.path[0]] !== 'approval' && isText(key)).map(({ name }) => name)).toEqual([
    'projects.*.currency',
    'projects.*.maxTtl',
    'sweeps.interval',
    'sweeps.grace',
    'sweeps.providers.*.interval',
    'sweeps.providers.*.grace',
    // It needs approval by its value, which direct-status.test.ts shows.
    'sweeps.policyLabels',
    'controllerId',
    'abandon',
    'controllerStack',
  ])
})

const github = 'https://github.com/acme'
/** A valid entry of each mapping. */
const entries = {
  backends: { provider: 'simulated' },
  fleets: { size: 1 },
  projects: { monthlyCap: 1, currency: 'USD' },
  runners: { github, max: 100, app: { clientId: 'c', installationId: 1, keyFile: '/k' } },
  notifications: { type: 'webhook', url: 'https://hooks.invalid/canary', secretFile: '/s' },
  oidc: { type: 'github', rules: [{ claims: { repository_id: '1' }, project: 'web' }] },
}
const entryFor = {
  'runners.*.tokenFile': { github },
  'notifications.*.urlFile': { type: 'slack' },
  'oidc.*.clientSecretFile': { type: 'dashboard', issuer: 'https://id.invalid', clientId: 'c', rules: [] },
}

/** What `admin config` shows for a file in which the key has this YAML value. */
const shown = async ({ name, path }, yaml) => {
  const config = entries[path[0]] ? { [path[0]]: { aws: structuredClone(entryFor[name] ?? entries[path[0]]) } } : {}
  const steps = path.map((key) => (key === '*' ? 'aws' : key))
  let parent = config
  for (const key of steps.slice(0, -1)) {
    parent[key] ??= {}
    parent = parent[key]
  }
  parent[steps.at(-1)] = '@'
  const { status, out, err } = await run(JSON.stringify(config, null, 1).replace('"@"', yaml), 'admin', 'config', '--json')
  expect(status, `${name}: ${yaml}: ${err}`).toBe(0)
  return JSON.parse(out).find((row) => row.name === path[0]).value
}

const spellingsOf = ({ name, node }) => {
  const types = [node.type].flat()
  if (node.type === 'boolean' || node.enum?.includes(true))
    return [
      ['true', 'yes', '"On"', 'TRUE', '1'],
      ['false', 'no', '"OFF"', '0'],
    ]
  const word = node.enum?.[0] ?? { 'backends.*.provider': 'simulated' }[name]
  if (word) return [[word, word.toUpperCase()]]
  if (name.endsWith('currency')) return [['USD', 'usd']]
  if (/File$|^(data|appsetDir|appsetRepo|gitCredentials|gitKnownHosts)$/.test(name))
    return [
      [join(box.root, 'repository/x'), './x'],
      [join(box.root, 'x'), '~/x', '../x'],
    ]
  const takesDigits = /\.(labels\.\*|type|image|region|group|backend)$/.test(name)
  return takesDigits || types.includes('integer') || types.includes('number') ? [['90', '"90"']] : []
}

it('reads every spelling of a value alike, under every key', async () => {
  const spelt = keys.flatMap((key) => spellingsOf(key).map((spellings) => [key, spellings]))
  expect(spelt.length).toBeGreaterThan(90)
  for (const [key, [usual, ...others]] of spelt) {
    const expected = await shown(key, usual)
    for (const other of others) expect(await shown(key, other), `${key.name}: ${other}`).toEqual(expected)
  }
})

it("reads a provider's settings and a Swarm's files in the same way, and keeps text as it is written", async () => {
  const text = `
backends:
  a: { provider: simulated, config: { pageSize: "5", cascade: Keep, currency: usd, prices: { default: "0.5" } } }
fleets:
  f: { size: 1, labels: { version: 1.30, code: 010, beta: no } }
swarms:
  west: { host: "tcp://west.invalid:2376", tlsCa: ./ca, tlsCert: /cert, tlsKey: /key }`
  const rows = JSON.parse((await run(text, 'admin', 'config', '--json')).out)
  const [backends, fleets, swarms] = ['backends', 'fleets', 'swarms'].map((name) => JSON.parse(rows.find((row) => row.name === name).value))
  expect(backends.a.config).toEqual({ pageSize: '5', cascade: 'Keep', currency: 'USD', prices: { default: 0.5 } })
  expect([fleets.f.labels, swarms.west.tlsCa]).toEqual([{ version: '1.30', code: '010', beta: 'no' }, join(box.root, 'repository/ca')])
})

it.each([
  ['projects: { web: { allowRetain: maybe } }', 'allowRetain must be true or false'],
  ['projects: { web: { monthlyCap: "5 USD", currency: USD } }', 'monthlyCap must be a number'],
  ['ttl: 2h', "it belongs in the repository's .leasehold.yml"],
  ['backend: { a: { provider: process } }', 'did you mean "backends"'],
  ['```yaml\nport: 1\n```', ':1: found a Markdown code fence'],
])('refuses %j', async (text, message) => {
  expect(await run(text, 'admin', 'config')).toMatchObject({ status: 2, err: expect.stringContaining(message) })
})

it.each([[[]], [['--json']]])('admin config %j masks only the secrets of a mapping', async (flags) => {
  const backends = { a: { provider: 'hetzner', config: { tokenFile: '/canary', batchMilliseconds: 77 } } }
  const text = JSON.stringify({ backends, notifications: { team: entries.notifications }, runners: { ci: entries.runners } })
  const { out } = await run(text, 'admin', 'config', ...flags)
  for (const part of ['77', 'webhook', github, '***']) expect(out).toContain(part)
  expect(out).not.toContain('canary')
})

it.each([
  ['maxLeasesPerOwner: 9\nmaxLeasesPerProject: 5', /maxLeasesPerOwner \(file .*:1\) is never reached/],
  ['limitPerSweep: 200', /limitPerSweep .* because limitPerDay is 100/],
  ['synchronousFailover: on', /no effect with SQLite/],
  ['projects: { default: { currency: USD } }', /has a currency, but no cap/],
  ['projects: { web: {} }', /no backend is declared for project "web".*backend add/],
  [
    'projects: { web: { monthlyCap: 1, currency: USD } }\noidc: { ci: { type: github, rules: [{ claims: { repository_id: 1 }, project: "*" }] } }',
    /issuer "ci" grants all projects/,
  ],
  ['maxLeasesPerOwner: 5\nmaxLeasesPerProject: 5\nprojects: { web: {} }\nbackends: { web/a: { provider: simulated } }', /^$/],
])('admin config says if a setting of %j cannot take effect', async (text, warning) => {
  expect(await run(text, 'admin', 'config')).toMatchObject({ status: 0, err: expect.stringMatching(warning) })
})

it('direct mode says that it ignores a cap, in doctor and at a new lease', async () => {
  const text = 'projects: { default: { monthlyCap: 1, currency: USD } }'
  expect((await run(text, 'doctor', '--provider', 'simulated')).out).toMatch(/^warning +limits +direct mode ignores projects/m)
  expect((await run(text, 'warmup', '--provider', 'simulated')).err).toContain('warning: direct mode ignores projects')
})
