/** Untracked secrets, and a box on another computer. A folder of this machine stands in for it. */
import { generateKeyPairSync } from 'node:crypto'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { beforeEach, expect, it } from 'vitest'
import { checkSync } from '../../src/box/transfer/sync-options.ts'
import { scratchFolder } from '../support/git.ts'
import { sh } from './boxes/checkout.ts'
import { localBox } from './boxes/local.ts'
import { runnerAt, standInLease } from './boxes/runner.ts'

let home, there, runner
beforeEach(() => {
  const { folder, remove } = scratchFolder()
  ;[home, there] = [join(folder, 'home'), join(folder, 'there')]
  mkdirSync(there)
  sh(folder, 'git init -q home; cd home; mkdir app; echo a > app/a')
  runner = runnerAt(home, standInLease(), localBox(there))
  return remove
})
const plant = (path) => sh(home, `echo planted > ${path}`)
const arrived = () => sh(there, 'grep -rl planted . || :').trim()
const check = (provider) => checkSync({ folder: home, environment: { PATH: process.env.PATH } }, { git: false }, async () => provider)

it('refuses before it sends anything, also in the library and in a nested repository, and says what to do', async () => {
  sh(home, 'git init -q nested')
  plant('nested/.env')
  await expect(runner.run(':')).rejects.toThrow(/untracked nested\/\.env.*\.gitignore.*--env-from.*leasehold cp.*no secrets, "git add"/)
  await expect(runner.library().sync({})).rejects.toMatchObject({ code: 'invalid_input' })
  expect(arrived()).toBe('')
})

it.each([
  ['tracked', 'git add .env', {}, './.env'],
  ['ignored', 'echo .env > .gitignore', {}, ''],
  ['excluded', ':', { excludes: ['.env'] }, ''],
])('syncs if the file is %s', async (_state, script, sync, sent) => {
  plant('.env')
  sh(home, script)
  expect([(await runner.run(':', { sync })).status, arrived()]).toEqual([0, sent])
})

const envFiles = ['.env', 'app/.env.local', '.env.test.local', '.env.production', '.env.development', '.env.tests', 'app/.envrc']

it.each([...envFiles, 'app/id_rsa', 'id_ecdsa', 'id_ed25519'])('refuses %s before a remote box is leased', async (path) => {
  plant(path)
  await expect(check('aws')).rejects.toThrow(`untracked ${path},`)
})

it('accepts similar names, and a provider whose box may be on this computer or is unknown', async () => {
  for (const path of ['.env.example', '.env.prod.sample', '.env.template', '.env.dist', '.env.d.ts', 'env.js', 'app.env', 'id_rsa.pub'])
    plant(path)
  expect((await check('aws')).tree.files.size).toBe(9)
  plant('.env')
  for (const provider of ['process', 'docker', undefined]) expect((await check(provider)).tree.files.has('.env')).toBe(true)
})

const { privateKey, publicKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' })
const publicPem = publicKey.export({ type: 'spki', format: 'pem' })

it.each([
  ['.npmrc', 'registry=https://example.test\n//example.test/:_authToken=abc123\n'],
  ['app/.npmrc', '\uFEFF_auth = "abc123"\r\n'],
  ['.npmrc', Buffer.from('\uFEFF//example.test/:_password=abc123\r\n', 'utf16le')],
  ['deploy.pem', [publicPem, privateKey.export({ type: 'pkcs8', format: 'pem' })].join('')],
  ['app/tls.key', privateKey.export({ type: 'sec1', format: 'pem' })],
])('refuses %s for its content, unless it is tracked or the box is local', async (path, content) => {
  writeFileSync(join(home, path), content)
  await expect(check('aws')).rejects.toThrow(`untracked ${path},`)
  await expect(runner.run(':')).rejects.toThrow(`untracked ${path},`)
  expect((await check('docker')).tree.files.has(path)).toBe(true)
  sh(home, `git add ${path}`)
  expect([(await runner.run(':')).status, sh(there, `ls ${path}`)]).toEqual([0, `${path}\n`])
})

it.each([
  ['.npmrc', 'always-auth=true\r\n//a/:_authToken=${NPM_TOKEN}\r\n//b/:_authToken="${OTHER}"\r\n_auth=\r\nfund=false\r\n'],
  ['public.pem', publicPem],
  ['notes.txt', privateKey.export({ type: 'pkcs8', format: 'pem' })],
])('sends %s, which has no literal token or private key, or is never opened', async (path, content) => {
  writeFileSync(join(home, path), content)
  expect([(await runner.run(':')).status, sh(there, `ls ${path}`)]).toEqual([0, `${path}\n`])
})
