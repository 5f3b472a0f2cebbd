/** The warning for a coordinator that the current folder's leasehold.yml chose. Opening a session sends no request. */
import { mkdirSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { Readable } from 'node:stream'
import { afterEach, beforeEach, expect, it, vi } from 'vitest'
import { createCli } from '../../src/cli/support/cli.ts'
import { sandbox } from './run-cli.ts'

const url = 'https://elsewhere.invalid:8443/path'
const here = { 'repository/leasehold.yml': `url: ${url}` }
let box
beforeEach(() => void (box = sandbox('none')))
afterEach(() => box.remove())

const stderrOf = async (files, variables = {}, flags = {}) => {
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(join(box.root, path)), { recursive: true })
    writeFileSync(join(box.root, path), text)
  }
  let err = ''
  const environment = { LEASEHOLD_TOKEN: 'canary-token', ...variables }
  const cli = createCli({ err: (text) => (err += text), environment, folder: join(box.root, 'repository'), home: box.root })
  await cli.session(flags)
  await cli.session(flags)
  return err
}

it.each([
  ['url', here],
  ['data', { 'repository/leasehold.yml': 'data: own', 'repository/own/login.json': JSON.stringify({ url, token: 'x' }) }],
  ['host', { 'repository/leasehold.yml': 'host: elsewhere.invalid\nport: 8443', 'data/admin.token': 'x' }],
])('warns once, without the token, if the file chooses the coordinator by %s', async (key, files) => {
  expect(await stderrOf(files, key === 'host' ? { LEASEHOLD_DATA: box.data } : {})).toBe(
    `leasehold: warning: sending LEASEHOLD_TOKEN to elsewhere.invalid:8443, which ${box.root}/repository/leasehold.yml selects; ` +
      'to silence this warning, set LEASEHOLD_URL or pass --config leasehold.yml\n',
  )
})

it.each([
  ['LEASEHOLD_URL is set', here, { LEASEHOLD_URL: url }, {}],
  ['--url is given', here, {}, { url }],
  ['the file is named', here, {}, { config: 'leasehold.yml' }],
  ['no token is set', here, { LEASEHOLD_TOKEN: undefined }, {}],
  ['the token is from the file', { 'repository/leasehold.yml': `url: ${url}\ntoken: own` }, { LEASEHOLD_TOKEN: undefined }, {}],
  ["the file is the user's own", { '.config/leasehold/leasehold.yml': `url: ${url}` }, {}, {}],
  ...['127.0.0.1', 'localhost', '[::1]'].map((host) => [
    `the host is ${host}`,
    { 'repository/leasehold.yml': `url: http://${host}:1` },
    {},
    {},
  ]),
])('does not warn if %s', async (_name, files, variables, flags) => {
  expect(await stderrOf(files, variables, flags)).toBe('')
})

it('does not warn if the URL is from a login, whatever else the file sets', async () => {
  const files = { 'repository/leasehold.yml': 'host: 0.0.0.0', 'data/login.json': JSON.stringify({ url, token: 'x' }) }
  expect(await stderrOf(files, { LEASEHOLD_DATA: box.data })).toBe('')
})

it.each([
  [[], true],
  [[url], false],
])('login %j --with-token warns before it reads the token: %s', async (args, warns) => {
  writeFileSync(join(box.root, 'repository/leasehold.yml'), `url: ${url}`)
  // Empty input ends the command before any request.
  const stdin = vi.spyOn(process, 'stdin', 'get').mockReturnValue(Readable.from([]))
  const { err } = await box.run(['login', ...args, '--with-token'], { environment: {} }).finally(() => stdin.mockRestore())
  expect(err).toContain('standard input must contain one token')
  expect(err.includes('warning: sending the token to elsewhere.invalid:8443')).toBe(warns)
})
