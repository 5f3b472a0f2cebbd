/** Files that the real sops program encrypted with age, deployed to a fake Swarm. */
import { execFileSync, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { createServer } from 'node:net'
import { join } from 'node:path'
import { gunzipSync } from 'node:zlib'
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest'
import { sopsDecrypter } from '../../../src/swarm/sops.ts'
import { readEvents } from '../../../src/store/events.ts'
import { scratchFolder } from '../../support/git.ts'
import { pruneWorld } from '../../support/prune-sweeps.ts'
import { renderFaults } from '../../support/releases.ts'
import { serviceOr } from '../../support/services/skip.ts'

const available = spawnSync('sh', ['-c', 'command -v sops && command -v age-keygen']).status === 0

serviceOr(
  'sops and age',
  available,
  'apt-get install age, and put sops on the PATH',
)('SOPS files', () => {
  let scratch
  const keyFile = (name = 'key') => join(scratch.folder, name)
  beforeAll(() => {
    scratch = scratchFolder()
    for (const name of ['key', 'other']) execFileSync('age-keygen', ['-o', keyFile(name)], { stdio: 'ignore' })
  })
  afterAll(() => scratch.remove())
  const encrypt = (name, input) => {
    const recipient = execFileSync('age-keygen', ['-y', keyFile()]).toString().trim()
    return execFileSync('sops', ['encrypt', '--age', recipient, '--filename-override', name], { input }).toString()
  }
  const decrypt = (name, text, key = 'key') => sopsDecrypter(keyFile(key), process.env.PATH)(name, text)
  const compose = (more = {}) =>
    JSON.stringify({
      services: {
        app: { image: 'app:${TAG_unencrypted}', environment: { URL: 'db://${WORD}/x' }, env_file: 'app.env', secrets: ['key'], ...more },
      },
      secrets: { key: { file: 'key.txt' } },
    })
  const files = (word) => ({
    'shop.releases.yaml': JSON.stringify({ releases: [{ name: 'shop', compose: ['shop.yml'], values: ['values.yml'] }] }),
    'shop.yml': compose(),
    'values.yml': encrypt('values.yml', `WORD: ${word}-1\nTAG_unencrypted: "7"\n`),
    'app.env': encrypt('app.env', `COLOUR=${word}-2\n`),
    'key.txt': encrypt('key.txt', `${word}-3`),
  })

  it('are deployed as plain text, which reaches no plan, record, event or log', { timeout: 120_000 }, async () => {
    const said = []
    const log = Object.fromEntries(['debug', 'info', 'warn', 'error'].map((level) => [level, (...words) => said.push(words)]))
    const w = await pruneWorld({ files: files('quince'), controller: { ageKeyFile: keyFile(), log } })
    const container = () => w.service('shop_app').spec.TaskTemplate.ContainerSpec
    expect(container()).toMatchObject({ Image: 'app:7', Env: ['COLOUR=quince-2', 'URL=db://quince-1/x'] })
    expect(Buffer.from(w.fake.objects('secret')[0].spec.Data, 'base64').toString()).toBe('quince-3')
    const step = async (changes) => {
      w.repo.commit(changes)
      said.push(await w.prune().service.plan('shop'))
      await w.pass(1, 1_800_000)
      said.push(await w.prune().service.status(), await w.prune().service.diff('shop'))
    }
    await step(files('medlar'))
    expect(container().Env).toEqual(['COLOUR=medlar-2', 'URL=db://medlar-1/x'])
    expect(await w.prune().service.application('shop')).toMatchObject({ sync: 'synced', drift: 'none' })
    await step({ 'shop.yml': compose({ command: ['echo', '${WORD}'] }) })
    expect((await w.prune().service.application('shop')).faults).toMatchObject([
      { message: expect.stringContaining('WORD is used outside') },
    ])
    await step({ 'shop.yml': compose({ user: '${WORD}', ports: ['${WORD}'] }) })
    await step({ 'shop.yml': compose({ environment: {}, env_file: [] }) })
    expect(container().Env).toEqual([])
    const records = w.fake
      .objects('config')
      .filter(({ name }) => name.startsWith('leasehold.rev.'))
      .map(({ spec }) => gunzipSync(Buffer.from(spec.Data, 'base64')).toString())
    const all = JSON.stringify([said, records, await readEvents(w.store, { project: null, target: null, after: 0, limit: 500 })])
    expect(all).toContain('Env.URL: *** -> ***')
    expect(records.join()).toContain('COLOUR=')
    expect(all).not.toMatch(/quince|medlar/)
  })

  it('are refused without a key, and validated offline without one', { timeout: 120_000 }, async () => {
    const given = files('quince')
    const w = await pruneWorld({ files: given })
    expect(w.names()).toEqual([])
    expect((await w.prune().service.application('shop')).faults).toMatchObject([
      { message: expect.stringContaining('SOPS'), fix: 'Set sopsAgeKeyFile' },
    ])
    expect(await renderFaults([compose()], { values: given['values.yml'], files: given })).toEqual([])
  })

  it.each([
    ['a.yml', 'a: b\n'],
    ['a.json', '{\n\t"data": "b"\n}\n'],
    ['a.env', 'A=b c\n'],
    ['a.pem', 'line\0\n\nend'],
  ])('keep the content of %s', async (name, text) => {
    expect((await decrypt(name, encrypt(name, text))).bytes.toString()).toBe(text)
  })

  it('are refused with the wrong key, after tampering, and without the program', async () => {
    const text = encrypt('a.yml', 'a: b\nc_unencrypted: d\n')
    expect(await decrypt('a.yml', text, 'other')).toMatchObject({ ok: false, message: expect.stringContaining('cannot decrypt') })
    expect(await decrypt('a.yml', text.replace(': d', ': e'))).toMatchObject({ ok: false, message: expect.stringContaining('integrity') })
    expect(await sopsDecrypter(keyFile(), scratch.folder)('a.yml', text)).toMatchObject({ message: expect.stringContaining('not found') })
  })

  it('cannot make sops contact a key service', async () => {
    let connections = 0
    const server = createServer((socket) => (connections++, socket.end('HTTP/1.1 403 Forbidden\r\ncontent-length: 0\r\n\r\n')))
    onTestFinished(() => void server.close())
    await once(server.listen(0, '127.0.0.1'), 'listening')
    const vault = {
      vault_address: `http://127.0.0.1:${server.address().port}`,
      engine_path: 'e',
      key_name: 'k',
      created_at: '2026-01-01T00:00:00Z',
      enc: 'x',
    }
    const text = encrypt('a.yml', 'a: b\n').replace('sops:\n', `sops:\n    hc_vault: ${JSON.stringify([vault])}\n`)
    expect(await decrypt('a.yml', text, 'other')).toMatchObject({ ok: false })
    expect(connections).toBe(0)
    expect((await decrypt('a.yml', text)).bytes.toString()).toBe('a: b\n')
  })
})
