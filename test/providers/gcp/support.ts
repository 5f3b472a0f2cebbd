/** The `gcp` provider on a new fake project. */
import { onTestFinished, vi } from 'vitest'
import { createGcpProvider } from '../../../src/providers/gcp/index.ts'
import { context, createRequest, created } from '../../../src/plugin/conformance/request.ts'
import { guardAccount, startGcp } from '../../support/gcp/server.ts'

export const gcpWorld = async (settings = {}) => {
  const gcp = await startGcp()
  for (const [name, value] of Object.entries(gcp.env)) vi.stubEnv(name, value)
  vi.stubEnv('CLOUDSDK_COMPUTE_REGION', undefined)
  const provider = createGcpProvider()
  const config = await provider.completeConfig({ ...gcp.settings, guardServiceAccount: guardAccount, ...settings }, context())
  const request = (changes = {}) => createRequest(provider, config, changes)
  return {
    gcp,
    provider,
    config,
    request,
    make: async (changes = {}) => {
      const asked = request(changes)
      const resource = created(await provider.create(asked, context()))
      return { request: asked, resource, instance: gcp.instances.get(resource.immutableId) }
    },
    /** Adds an instance and its boot disk as the console would. */
    launch: (name, labels, zone = 'us-central1-a') =>
      gcp.add(zone, { name, labels, disks: [{ boot: true, autoDelete: true, initializeParams: { labels, diskName: `${name}-boot` } }] }),
  }
}

/** Stopped at the end of the test. */
export const testWorld = async (settings = {}) => {
  const world = await gcpWorld(settings)
  onTestFinished(() => world.gcp.stop())
  return world
}
