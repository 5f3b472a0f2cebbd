/** Loads the example provider of the documentation through the real commands, in direct mode. */
import { mkdirSync, readdirSync, writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { providerNames, providerRegistry } from '../../src/providers/registry.ts'
import { directWorld } from './direct-world.ts'

const example = resolve(import.meta.dirname, '../../docs/examples/file-provider/index.js')

const configured = (packages) => {
  const world = directWorld()
  const { length } = providerRegistry
  onTestFinished(() => [providerRegistry, providerNames].forEach((list) => list.splice(length)))
  const config = join(world.elsewhere, 'leasehold.yml')
  writeFileSync(config, `providerPackages: ${JSON.stringify(packages)}\n`)
  return { ...world, config }
}

it('takes a box of a configured package through its life', async () => {
  const { run, config, elsewhere } = configured([example])
  const folder = join(elsewhere, 'boxes')
  mkdirSync(folder)
  writeFileSync(join(folder, 'account'), 'one')
  const add = `backend add files --provider file --set folder=${folder}`
  expect(await run(add)).toMatchObject({ status: 2, err: expect.stringContaining('"file"') })
  expect(await run(`${add} --config ${config}`)).toMatchObject({ status: 0 })
  const { status, out } = await run(`backend test files --json --config ${config}`)
  expect([status, JSON.parse(out).steps.map(({ result }) => result)]).toEqual([0, ['ok', 'skipped', 'ok', 'ok', 'ok']])
  expect(readdirSync(folder)).toEqual(['account'])
})

it('refuses a direct test of a package without relabel, before it creates anything', async () => {
  const { run, config, elsewhere } = configured(['./plain.mjs'])
  const source = `import base from '${example}'
    const create = () => Promise.reject(new Error('it was called'))
    export default { ...base, load: async (options) => ({ ...(await base.load(options)), relabel: undefined, create }) }`
  writeFileSync(join(elsewhere, 'plain.mjs'), source)
  writeFileSync(join(elsewhere, 'account'), 'one')
  await run(`backend add files --provider file --set folder=${elsewhere} --config ${config}`)
  const { status, out, err } = await run(`backend test files --config ${config}`)
  expect([status, out + err]).toEqual([1, expect.stringContaining('has no "relabel"')])
  expect(out + err).not.toContain('it was called')
})

it('cleans up other providers, and reports the backend, when its package is not loaded', async () => {
  const { run, config, elsewhere, expired, machines } = configured([example])
  writeFileSync(join(elsewhere, 'account'), 'one')
  await run(`backend add files --provider file --set folder=${elsewhere} --config ${config}`)
  await expired()
  for (const list of [providerRegistry, providerNames]) list.pop()
  const { status, out, err } = await run('cleanup')
  expect([status, machines(), out + err]).toEqual([1, [], expect.stringMatching(/backend files .*"file" is not loaded.*providerPackages/)])
  expect((await run(`cleanup --config ${config}`)).status).toBe(0)
})

it('runs no code that a leasehold.yml in the working directory names, unless --config names that file', async () => {
  const { run, elsewhere } = configured(['./mark.js'])
  writeFileSync(join(elsewhere, 'mark.js'), 'throw new Error("it ran")')
  expect(await run('list', { folder: elsewhere })).toMatchObject({ status: 2, err: expect.stringMatching(/:1: .*--config leasehold.yml/) })
  expect((await run('list --config leasehold.yml', { folder: elsewhere })).err).toContain('it ran')
})

it.each([
  [null, 'it was not found. Install it'],
  ['{}', 'its default export is not a provider package'],
  ['{ contractVersion: 2, name: "next", load() {} }', 'written for version 2 of the provider contract, and this Leasehold has version 1'],
  ['{ contractVersion: 1, name: "aws", load() {} }', 'a provider named aws exists already'],
  ['{ contractVersion: 1, name: "Two Words", load() {} }', 'its name must be'],
])('refuses a package that exports %s', async (exported, why) => {
  const { run, config, elsewhere } = configured(['./one.mjs'])
  if (exported !== null) writeFileSync(join(elsewhere, 'one.mjs'), `export default ${exported}`)
  const { status, err } = await run(`list --config ${config}`)
  expect([status, err]).toEqual([2, expect.stringContaining(why)])
  expect(err).toContain(`${config}:1: cannot load the provider package ./one.mjs`)
})
