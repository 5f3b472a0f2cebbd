import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { Ajv } from 'ajv'
import { afterEach, beforeEach, expect, it } from 'vitest'
import { parse } from 'yaml'
import { freePort, killCoordinators, leasehold, request, startCoordinator } from '../support/coordinator.ts'
import { sandbox } from './run-cli.ts'

let box, file
beforeEach(() => {
  box = sandbox('none')
  file = join(box.root, 'repository/leasehold.yml')
})
afterEach(async () => {
  await killCoordinators()
  box.remove()
})

it('writes a file that changes nothing, and whose examples pass both the schema and the CLI', async () => {
  const { config, schema } = JSON.parse((await box.run(['init', '--json'])).out)
  const text = readFileSync(config, 'utf8')
  expect([config, parse(text), (await box.run(['admin', 'config'])).status]).toEqual([file, null, 0])
  const edited = text.slice(text.indexOf('\n\n')).replaceAll(/^# /gm, '')
  writeFileSync(file, edited)
  expect(await box.run(['admin', 'config'])).toMatchObject({
    status: 0,
    out: expect.stringMatching(/^backends\.ec2\.provider +aws +file /m),
  })
  const isValid = new Ajv({ allowUnionTypes: true }).compile(JSON.parse(readFileSync(schema, 'utf8')))
  expect([isValid(parse(edited)), isValid.errors]).toEqual([true, null])
  for (const wrong of [{ prot: 1 }, { port: 'x' }, { backends: { a: {} } }, { fleets: { a: { size: 1, sise: 1 } } }]) {
    writeFileSync(file, JSON.stringify(wrong))
    expect([isValid(wrong), (await box.run(['admin', 'config'])).status]).toEqual([false, 2])
  }
})

it.each(['{ provider: simulatd }', '{ provider: simulated, config: { pagesize: 5 } }'])('admin config refuses %s', async (entry) => {
  writeFileSync(file, `backends:\n  sim: ${entry}\n`)
  expect(await box.run(['admin', 'config'])).toMatchObject({ status: 2, err: expect.stringContaining('invalid entry "sim"') })
})

it('points to --repo unless a file is named', async () => {
  expect((await box.run(['init'])).err).toContain('"leasehold init --repo"')
  expect(await box.run(['init', 'server.yml'])).toMatchObject({ status: 0, err: '' })
})

it.each(['--config', '--data'])('refuses %s without --timer, instead of writing another file', async (flag) => {
  expect(await box.run(['init', flag, 'other'])).toMatchObject({ status: 2, err: expect.stringContaining('"leasehold init FILE"') })
  expect(existsSync(file)).toBe(false)
})

it('never overwrites a configuration', async () => {
  writeFileSync(file, 'port: 1\n')
  expect(await box.run(['init'])).toMatchObject({ status: 2, err: expect.stringContaining('--schema-only') })
  expect(await box.run(['init', '--schema-only'])).toMatchObject({ status: 0, out: expect.stringContaining('leasehold.schema.json') })
  expect(readFileSync(file, 'utf8')).toBe('port: 1\n')
})

it('serve starts with the declared backends alone, and refuses an invalid one', async () => {
  const options = { data: box.root, port: await freePort() }
  const declare = (entry) => writeFileSync(join(box.root, 'leasehold.yml'), `localBackend: false\nbackends:\n  sim: ${entry}\n`)
  declare('{ provider: simulated, config: { nonsense: 1 } }')
  expect(await leasehold(['serve', '--port', '0'], { env: { LEASEHOLD_DATA: box.root }, cwd: box.root })).toMatchObject({
    status: 2,
    stderr: expect.stringMatching(/leasehold.yml:3: backends has an invalid entry "sim".*nonsense/),
  })
  declare('{ provider: simulated }')
  const coordinator = await startCoordinator(options)
  const { body } = await request(coordinator, coordinator.token(), 'GET', '/v1/backends')
  expect(body.backends).toMatchObject([{ name: 'sim', isDefault: true }])
})

it.each([
  ['prices: {default: 0.10}', 0],
  ['prices: {default: 0,10}', 2],
  ['onMissingMember: maybe', 2],
])('admin config exits for a backend with %s with %i', async (setting, status) => {
  writeFileSync(file, `backends:\n  sim: { provider: simulated, config: { currency: USD, ${setting} } }\n`)
  expect((await box.run(['admin', 'config', '--config', file])).status).toBe(status)
})
