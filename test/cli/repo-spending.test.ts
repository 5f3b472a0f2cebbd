/** An unapproved `.leasehold.yml` spends no money, and its code gets no secret of a typed command. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it, onTestFinished, vi } from 'vitest'
import { applyRepoFile } from '../../src/cli/repo/defaults.ts'
import { addBackend } from '../support/guest/cloud.ts'
import { startHetzner } from '../support/hetzner/server.ts'
import { directWorld } from './direct-world.ts'
import { skipDirectWaits } from './in-process.ts'

const clone = () => {
  const world = directWorld()
  const folder = world.elsewhere
  const questions = []
  const ask = async (question) => {
    questions.push(question)
    return 'y'
  }
  return {
    folder,
    questions,
    ask,
    environment: world.environment,
    write: (text) => writeFileSync(join(folder, '.leasehold.yml'), text),
    run: (line, { variables, ...more } = {}) => world.run(line, { folder, environment: { ...world.environment, ...variables }, ...more }),
  }
}

const cloneWithCloud = async () => {
  const cloud = await startHetzner()
  onTestFinished(() => cloud.stop())
  for (const [name, value] of Object.entries(cloud.env)) vi.stubEnv(name, value)
  skipDirectWaits('client/removal.ts')
  const repository = clone()
  // With this setting, no watcher outlives the test.
  const run = (line, more = {}) => repository.run(line, { ...more, variables: { LEASEHOLD_AUTO_CLEANUP: 'off', ...more.variables } })
  const hasBackend = async () => (await run('backend list --json')).out.includes('hetzner')
  return { ...repository, run, cloud, hasBackend }
}

it('asks once before the file chooses a cloud without a backend, and again for another type', async () => {
  const { write, run, cloud, hasBackend, ask, questions } = await cloneWithCloud()
  write('provider: hetzner\ntype: cpx51\nttl: 24h\nidle: 24h')
  expect(await run('warmup')).toMatchObject({ status: 2, err: expect.stringContaining('leases a billed machine on hetzner') })
  expect([cloud.fake.servers.size, await hasBackend()]).toEqual([0, false])
  await run('warmup', { ask })
  await run('warmup', { ask })
  expect([questions.length, await hasBackend()]).toEqual([1, true])
  write('provider: hetzner\ntype: ccx63')
  expect(await run('warmup')).toMatchObject({ status: 2, err: expect.stringContaining('the type ccx63 on hetzner, beyond') })
})

it.each([
  ['provider: hetzner', 'warmup', { CI: 'true' }],
  ['provider: hetzner', 'warmup --trust', {}],
  ['provider: hetzner', 'warmup --provider hetzner', {}],
])('leases without a question for "%s" and "%s" with %j', async (file, line, variables) => {
  const { write, run, cloud } = await cloneWithCloud()
  write(file)
  expect(await run(line, { variables })).toMatchObject({ status: 0 })
  expect(cloud.fake.servers.size).toBe(1)
})

it("asks about an existing backend only beyond its limits, also if it is the user's default", async () => {
  const { write, run, cloud } = await cloneWithCloud()
  await run([...addBackend('hetzner', { ...cloud.settings, allowedTypes: '["cx33"]' }), '--default'])
  const isAsked = async (file, flags = '') => {
    write(file)
    return (await run(`warmup ${flags}`.trim())).err.includes('needs approval')
  }
  expect([await isAsked('type: ccx63'), await isAsked('backend: hetzner\ntype: ccx63')]).toEqual([true, true])
  expect(cloud.fake.servers.size).toBe(0)
  expect([await isAsked('provider: hetzner'), await isAsked('type: cx33'), await isAsked('type: ccx63', '--type ccx63')]).toEqual([
    false,
    false,
    false,
  ])
})

/** What the approval says to a command, with a coordinator that has this backend. Null: nothing. */
const refusalOf = async (file, flags, { variables, lease, role = 'admin', backend = { provider: 'docker', config: {} } } = {}) => {
  const { folder, write, environment } = clone()
  write(file)
  const cli = { io: { folder, environment: { ...environment, HOME: folder, ...variables } }, warn: () => {}, say: () => {} }
  const answers = { backends: [{ name: 'a', project: 'default', isDefault: true, deletedAt: null, ...backend }], session: { role } }
  const session = { client: { get: async () => answers }, settings: { project: {} } }
  const { approve } = await applyRepoFile(cli, 'run', flags, flags.job ? [] : ['true'])
  return approve(session, lease).then(
    () => null,
    (error) => error.message,
  )
}

it.each([
  ['admin', 'disk: 4000', expect.stringContaining('a disk of 4000 GB on aws')],
  ['admin', 'disk: 30', null],
  ['user', 'disk: 4000', null],
])('with a coordinator, asks the role %s about "%s" only if the backend would grant more than its limit', async (role, file, expected) => {
  expect(await refusalOf(file, {}, { role, backend: { provider: 'aws', config: { regions: ['eu-west-1'] } } })).toEqual(expected)
})

const install = 'sync: true\ninstall: { run: npm ci, files: [package-lock.json] }'
const services = 'services: { db: { image: postgres, port: 5432 } }'
const job = `image: theirs\n${install}\njobs: { test: { run: npm test } }`

it.each([
  [install, { env: ['TOKEN'] }, 'supplies the install command of a box that gets TOKEN from you'],
  ['image: theirs', { env: ['TOKEN'] }, 'supplies the image'],
  [services, { env: ['TOKEN'] }, 'supplies the services'],
  ['image: theirs', { envFrom: ['.env'] }, 'gets the variables of .env from you'],
])('asks before "%s" meets %j, except in CI', async (file, flags, text) => {
  expect(await refusalOf(file, flags)).toContain(text)
  expect(await refusalOf(file, flags, { variables: { CI: 'true' } })).toBeNull()
})

it.each([
  [job, { job: 'test' }],
  [job, { job: 'test', env: ['TOKEN'] }],
  [job, { env: ['DEBUG=1'] }],
  [job, { env: ['TOKEN'], image: 'mine', install: false }],
  ['ttl: 1h', { env: ['TOKEN'] }],
])('asks nothing for "%s" with %j', async (file, flags) => {
  expect(await refusalOf(file, flags)).toBeNull()
})

it("asks about an existing box only if it has the file's image", async () => {
  const inBox = (image) => refusalOf('image: theirs', { id: 'box', env: ['TOKEN'] }, { lease: { provider: 'docker', machine: { image } } })
  expect([await inBox('theirs'), await inBox('mine')]).toEqual([expect.stringContaining('supplies the image'), null])
})

it('still asks in CI before the file itself forwards a variable', async () => {
  expect(await refusalOf('env: [TOKEN]', {}, { variables: { CI: 'true', TOKEN: 'x' } })).toContain('forwards your TOKEN')
})
