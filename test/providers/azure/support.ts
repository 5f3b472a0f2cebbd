/** The `azure` provider on a new fake, by itself or in an engine. */
import { randomBytes, randomUUID } from 'node:crypto'
import { mkdtempSync, realpathSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished } from 'vitest'
import { hex } from '../../../src/lib/ids.ts'
import { sshKeyPair } from '../../../src/lib/ssh-key.ts'
import { createAzureProvider } from '../../../src/providers/azure/index.ts'
import { context, createRequest, created } from '../../../src/plugin/conformance/request.ts'
import { cliInProcess, skipDirectWaits } from '../../cli/in-process.ts'
import { subscription } from '../../support/azure/fake.ts'
import { accessToken, dummyToken, startAzure } from '../../support/azure/server.ts'
import { cloudEngine } from '../../support/cloud-engine.ts'
import { addBackend } from '../../support/guest/cloud.ts'

export const sshPublicKey = sshKeyPair(randomBytes(32)).publicKey
export const group = `/subscriptions/${subscription}/resourceGroups/leasehold-leases`

export const azureWorld = async (settings = {}, options = {}) => {
  const azure = await startAzure(options)
  const { fake } = azure
  onTestFinished(azure.stop)
  fake.groups.add('leasehold-leases')
  const provider = createAzureProvider(dummyToken)
  const config = provider.parseConfig({ subscription, ...azure.settings, ...settings })
  const request = (changes = {}) => createRequest(provider, config, changes)
  return Object.assign(azure, {
    provider,
    config,
    request,
    make: async (changes = {}) => created(await provider.create(request(changes), context())),
    /** A VM that someone else made. */
    launch: (tags, name = `web-${hex(4)}`) => {
      const id = `${group}/providers/Microsoft.Compute/virtualMachines/${name}`
      const vm = { id, name, type: 'vm', location: 'eastus', tags, properties: { vmId: randomUUID(), provisioningState: 'Succeeded' } }
      fake.resources.set(id.toLowerCase(), vm)
      return vm
    },
  })
}

export const azureEngine = async (settings = {}) => {
  const world = await azureWorld({ marginSeconds: 120, ...settings })
  const engine = await cloudEngine(world.provider, 'az', { ...settings, ...world.config }, { input: { sshPublicKey } })
  const holdsOnly = (names) => world.leftovers().join() === names.toSorted().join()
  return Object.assign(world, engine, {
    /** Lets time pass until exactly these resources exist. */
    leaves: (names = []) => engine.eventually(`only [${names.join()}] exist`, async () => holdsOnly(names), 30_000),
  })
}

/** The commands in direct mode, with a stand-in for `az`. The SDK would keep a managed identity's address for later tests. */
export const azureDirect = async (w, settings = {}) => {
  const root = realpathSync(mkdtempSync(join(tmpdir(), 'lh-azure-new-')))
  onTestFinished(() => rmSync(root, { recursive: true }))
  writeFileSync(join(root, 'az'), `#!/bin/sh\necho '${JSON.stringify({ accessToken, expires_on: 4e9 })}'\n`, { mode: 0o755 })
  const cli = cliInProcess(root, { PATH: `${root}:${process.env.PATH}` })
  skipDirectWaits('client/removal.ts')
  expect(await cli(addBackend('azure', { ...w.settings, ...settings, subscription, credential: 'cli' }))).toMatchObject({
    status: 0,
  })
  return Object.assign(cli, { data: root })
}
