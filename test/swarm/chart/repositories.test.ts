import { readFileSync, writeFileSync } from 'node:fs'
import { gunzipSync, gzipSync } from 'node:zlib'
import { describe, expect, it } from 'vitest'
import { unpackChart } from '../../../src/swarm/chart/archive.ts'
import { createChartRepositories } from '../../../src/swarm/chart/repositories.ts'
import { archiveOf, chartRepository, helmPath, siteChart, under, withHelm } from '../../support/charts.ts'
import { mentions } from '../../support/mentions.ts'
import { pruneWorld, wholeShop } from '../../support/prune-sweeps.ts'
import { imagesOn } from '../../support/prune-world.ts'

describe('an archive', () => {
  it.each([
    ['outside its one top folder', () => archiveOf({ 'a/x': '', 'b/x': '' })],
    ['a/../../x outside', () => archiveOf({ 'a/../../x': '' })],
    ['not a regular file', () => archiveOf({ 'a/x': { type: 'SymbolicLink', linkpath: 'y' } })],
    ['more than 4096 files', () => archiveOf(Object.fromEntries(Array.from({ length: 4097 }, (_, index) => [`a/${index}`, ''])))],
    ['larger than 4 MiB', () => archiveOf({ 'a/x': ' '.repeat(2 ** 22 + 1) })],
    ['more than 64 MiB', () => Buffer.concat(Array(65).fill(gzipSync(Buffer.alloc(2 ** 20))))],
    ['not a gzipped tar file', () => Buffer.from('<html>')],
    ['Truncated', () => gzipSync(gunzipSync(archiveOf({ 'a/x': ' '.repeat(2000) })).subarray(0, 1024))],
  ])('is refused: %s', async (message, packed) => {
    await expect(unpackChart('a', packed())).rejects.toThrow(message)
  })
})

const index = '/charts/index.yaml'
const redirect = (location: string) => (response) => response.writeHead(302, { location }).end()

withHelm('a chart repository', () => {
  const fetchAfter = async (change, options = {}) => {
    const charts = await chartRepository()
    charts.publish('v1')
    change(charts)
    const open = createChartRepositories({ caFile: charts.environment.SSL_CERT_FILE, pin: async (_, digest) => digest, ...options })
    return open(new AbortController().signal)({ repository: charts.url, name: 'site', version: '1' })
  }

  it('may redirect, and may omit the digest', async () => {
    const { tree, hasDigest } = await fetchAfter(({ publish, files, url }) => {
      publish('v1', undefined, { digest: undefined, urls: [`${url}/moved`] })
      files.set('/charts/moved', redirect('site-v1.tgz'))
    })
    expect([String((await tree.read('files/page.txt')).bytes), hasDigest]).toEqual(['page v1', false])
  })

  it.each([
    ['but the index says 00', ({ publish }) => publish('v1', undefined, { digest: '00' }), {}],
    ['does not have this version', ({ publish }) => publish('v1', undefined, { version: '1.1' }), {}],
    ['has no chart of this name', ({ files }) => files.set(index, '<html>'), {}],
    ['only from HTTPS', ({ files, url }) => files.set(index, redirect(url.replace('https', 'http'))), {}],
    ['more than 10 redirects', ({ files }) => files.set(index, redirect(index)), {}],
    ['authenticated chart repositories', ({ files }) => files.set(index, (response) => response.writeHead(401).end()), {}],
    ['larger than 20 MiB', ({ files }) => files.set('/charts/site-v1.tgz', Buffer.alloc(21 * 2 ** 20)), {}],
    ['took more than 0.1 s', ({ files }) => files.set(index, (response) => response.write('entries:')), { timeoutMs: 100 }],
    ['self-signed certificate', () => {}, { caFile: undefined }],
  ])('fails a download: %s', async (message, change, options) => {
    await expect(fetchAfter(change, options)).rejects.toThrow(message)
  })

  it('blocks its application and prune while it is down or has changed a version, also after a restart', async () => {
    const charts = await chartRepository()
    const w = await pruneWorld({ apps: [{ name: 'shop', policy: { prune: true } }], controller: { environment: charts.environment } })
    const declare = (version: string) => {
      const file = { repositories: [{ name: 'ops', url: charts.url }], releases: [{ name: 'site', chart: 'ops/site', version }] }
      w.repo.commit({ 'shop.releases.yaml': JSON.stringify(file) })
    }
    const expectBlocked = async (cause: string) => {
      await w.pass(3)
      expect((await w.prune().service.application('shop')).faults).toMatchObject([{ message: mentions('chart site 1.0.0', cause) }])
      expect([(await w.sweep()).gate, w.names(), w.replicas('shop_app')]).toEqual(['held', wholeShop, 2])
    }
    declare('1.0.0')
    await expectBlocked('HTTP 404')
    charts.publish('1.0.0')
    await w.pass()
    charts.publish('1.0.0', siteChart('1.0.0', 'changed:1'))
    declare('v1.0.0')
    await w.restart()
    await expectBlocked('its digest changed')
    expect(imagesOn(w.fake)).toContain('site_app app:1')
    charts.publish('1.0.1')
    declare('1.0.1')
    await w.pass()
    const requests = charts.requests().length
    await w.pass(3)
    expect([w.names(), charts.requests().length]).toEqual([[], requests])
  })

  it('is not needed for a cached chart, but a stored plan does not open prune after a restart', async () => {
    const charts = await chartRepository()
    // With a volume, the renamed release would wait for an approval.
    const chart = { ...siteChart('1.0.0'), 'templates/stack.yaml': 'services: {app: {image: "app:1"}}' }
    charts.publish('1.0.0', chart)
    const file = (name: string) =>
      JSON.stringify({ repositories: [{ name: 'ops', url: charts.url }], releases: [{ name, chart: 'ops/site', version: '1.0.0' }] })
    const apps = [{ name: 'blog' }, { name: 'shop' }]
    const w = await pruneWorld({ apps, files: { 'blog.releases.yaml': file('site') }, controller: { environment: charts.environment } })
    charts.files.delete(index)
    w.repo.commit({ 'blog.releases.yaml': file('next') })
    await w.pass()
    expect(imagesOn(w.fake)).toContain('next_app app:1')
    w.declare({ name: 'blog' })
    await w.restart()
    await w.pass(3)
    expect([w.names(), (await w.prune().service.status()).pruneHeldBy]).toMatchObject([wholeShop, [{ why: mentions('could not be read') }]])
    charts.publish('1.0.0', chart)
    await w.pass(3)
    expect(w.names()).toEqual([])
  })
})

withHelm('source.chart', () => {
  it('starts Helm once for each change of the chart or its values, also if it fails', async () => {
    const w = await pruneWorld({ apps: [], files: { ...under('site', siteChart('1')), 'own.yaml': 'app: {replicas: 2}' } })
    const log = `${w.scratch.folder}/starts`
    writeFileSync(`${w.scratch.folder}/helm`, `#!/bin/sh\nprintf . >>'${log}'\nPATH='${helmPath}' exec helm "$@"\n`, { mode: 0o755 })
    await w.restart({}, { environment: { PATH: w.scratch.folder } })
    w.declare({
      name: 'blog',
      more: { source: { repoURL: w.repo.folder, revision: 'main', chart: { path: 'site', values: ['own.yaml'] } } },
    })
    const startsAfter = async (files) => {
      w.repo.commit(files)
      await w.pass(2)
      await w.prune().service.plan('blog')
      return readFileSync(log, 'utf8').length
    }
    expect([await startsAfter({}), await startsAfter({ README: 'text' }), await startsAfter({ 'own.yaml': 'app: null' })]).toEqual([
      1, 1, 2,
    ])
    expect([w.replicas('blog_app'), (await w.prune().service.application('blog')).faults.length]).toEqual([2, 1])
  })
})
