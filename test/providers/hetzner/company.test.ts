/** Proxies, required labels, the marker firewall and the limits of a real project. */
import { expect, it } from 'vitest'
import { runDoctor } from '../../../src/engine/admin/index.ts'
import { context, deleteFully } from '../../../src/plugin/conformance/request.ts'
import { createHetznerProvider } from '../../../src/providers/hetzner/index.ts'
import { cloudEngine } from '../../support/cloud-engine.ts'
import { root } from '../../support/engine.ts'
import { useForwardProxy } from '../../support/forward-proxy.ts'
import { refusal } from '../../support/hetzner/fake.ts'
import { sshPublicKey } from '../azure/support.ts'
import { releaseLease } from '../../../src/engine/leases/index.ts'
import { discardNow } from '../../keeping/support.ts'
import { hetznerWorld } from './support.ts'

const markerOf = ({ fake }) => [...fake.firewalls.values()].find(({ labels }) => labels.leasehold_project)
const engineOf = (w, config = w.config) => cloudEngine(createHetznerProvider(), 'hz', config, { input: { sshPublicKey } })

it('creates and deletes a server through a proxy, with the tags on every resource', async () => {
  const [w, proxy] = [await hetznerWorld({ tags: 'team=web' }), await useForwardProxy()]
  const e = await engineOf(w, { ...w.config, ownerTag: false, endpoint: proxy.named(w.config.endpoint) })
  const lease = await e.lease()
  const { servers, primary_ips, ssh_keys, firewalls } = w.fake
  const labels = [servers, primary_ips, ssh_keys, firewalls].flatMap((all) => [...all.values()].map((one) => one.labels))
  expect(labels.map(({ team, owner }) => [team, owner])).toEqual(Array.from({ length: 5 }, () => ['web', undefined]))
  await e.release(lease.id)
  expect([w.fake.left(), proxy.tunnels.length > 0]).toEqual([[0, 0, 0], true])
})

it('checks tags', async () => {
  const { provider, config } = await hetznerWorld()
  expect(() => provider.parseConfig({ tags: 'team=two words' })).toThrow('invalid value')
  expect(await provider.doctor({ ...config, tags: 'retention=30d' }, context())).toContainEqual(
    expect.objectContaining({ name: 'hetzner: tags' }),
  )
})

it('retries a read, and no create', async () => {
  const w = await hetznerWorld()
  const resource = await w.make()
  const failing = new Set(['GET', 'POST'])
  w.inject(({ method, path }) => path.startsWith('servers') && failing.delete(method) && refusal(502, 'bad_gateway'))
  expect([(await w.read(resource)).kind, (await w.create()).kind]).toEqual(['present', 'uncertain'])
})

it('polls more than 25 actions', async () => {
  const w = await hetznerWorld()
  const made = await Promise.all(Array.from({ length: 20 }, () => w.create()))
  const polls = await Promise.all(made.map(({ resource, operation }) => w.provider.poll(resource, operation, w.config, context())))
  expect(new Set(polls.map(({ kind }) => kind))).toEqual(new Set(['done']))
})

it('labels the marker of an older version, and then survives its renaming', async () => {
  const w = await hetznerWorld()
  const marker = Object.assign(markerOf(w), { labels: { theirs: 'kept' } })
  const config = { ...w.config, user: 'other' }
  const resource = await w.make({ config })
  expect(marker.labels).toEqual({ theirs: 'kept', leasehold_project: 'do-not-delete' })
  marker.name = 'renamed'
  await deleteFully({ provider: createHetznerProvider(), config }, resource)
  expect(w.fake.servers.size).toBe(0)
})

it('names a deleted marker in doctor and creates, and works again once it is rebound', async () => {
  const w = await hetznerWorld()
  const e = await engineOf(w)
  const { id } = markerOf(w)
  const errors = async () =>
    (await runDoctor(e.engine.context, root, null)).filter(({ name, level }) => name.startsWith('hetzner') && level === 'error')
  expect(await errors()).toEqual([])
  w.fake.firewalls.delete(id)
  const command = `hcloud firewall create --name leasehold-project --label leasehold_project=${id}`
  expect(await errors()).toMatchObject([{ remedy: expect.stringContaining(command) }])
  expect(await w.create()).toMatchObject({ kind: 'rejected', message: expect.stringContaining('no firewall leasehold-project') })
  expect(await e.lease()).toMatchObject({ failureCode: 'account_changed', failureError: expect.stringContaining('hcloud firewall create') })

  w.fake.answer({ method: 'POST', path: 'firewalls', body: { name: 'leasehold-project' } })
  expect(await errors()).toMatchObject([{ remedy: expect.stringContaining('rebind') }, { name: 'hetzner: account changed' }])
  ;[...w.fake.firewalls.values()].at(-1).labels = { leasehold_project: `${id}` }
  expect(await errors()).toEqual([])
  const lease = await e.lease()
  expect(lease.state).toBe('active')
  await e.release(lease.id)
})

it.each([
  ['rebound to the same project', (id) => `${id}`, 'created'],
  ['of another project', () => '999', 'rejected'],
])('looks up a cached marker again that was replaced by one %s', async (_, labelOf, kind) => {
  const w = await hetznerWorld()
  const { id } = markerOf(w)
  w.fake.firewalls.delete(id)
  w.fake.answer({ method: 'POST', path: 'firewalls', body: { name: 'leasehold-project', labels: { leasehold_project: labelOf(id) } } })
  expect([(await w.create()).kind, w.fake.servers.size]).toEqual([kind, kind === 'created' ? 1 : 0])
})

it('deletes a server that lost its attempt label after a discard', async () => {
  const w = await hetznerWorld()
  const e = await engineOf(w)
  const { id } = await e.lease()
  delete [...w.fake.servers.values()][0].labels.leasehold_attempt
  await releaseLease(e.engine.context, root, id, {})
  await e.when(id, ({ cleanup }) => cleanup.state === 'failed')
  await discardNow(e, id)
  await e.when(id, ({ cleanup }) => cleanup.state === 'gone')
  expect(w.fake.servers.size).toBe(0)
})
