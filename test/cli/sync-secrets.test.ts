/** Untracked secrets, and a box on another computer. A folder of this machine stands in for it. */
import { mkdirSync } from 'node:fs'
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

it.each(['.env', 'app/.env.local', '.env.test.local', '.env.production', 'app/id_rsa', 'id_ecdsa', 'id_ed25519'])(
  'refuses %s before a remote box is leased',
  async (path) => {
    plant(path)
    await expect(check('aws')).rejects.toThrow(`untracked ${path},`)
  },
)

it('accepts similar names, and a provider whose box may be on this computer or is unknown', async () => {
  for (const path of ['.env.example', '.envrc', 'app.env', 'id_rsa.pub']) plant(path)
  expect((await check('aws')).tree.files.size).toBe(5)
  plant('.env')
  for (const provider of ['process', 'docker', undefined]) expect((await check(provider)).tree.files.has('.env')).toBe(true)
})
