/** Creates an SSH key, a primary IP and a server. All three are named after the attempt token, so the call can be repeated. */
import { randomBytes } from 'node:crypto'
import { errorText } from '../../lib/redact.ts'
import { sshKeyPair } from '../../lib/ssh-key.ts'
import { labelValue } from '../../model/labels/index.ts'
import { fallbackKey, type MachineSpec, type Placement } from '../../model/provision/machine.ts'
import { withBackendTags } from '../cloud/backend-tags.ts'
import { hasCode, rejection, requireRegion, wasRefused } from '../cloud/errors.ts'
import { placementsIn } from '../cloud/machines.ts'
import { attemptTags } from '../cloud/tags.ts'
import { cloudInit } from '../cloud/user-data.ts'
import type { CreateContext, CreateOutcome, CreateRequest } from '../contract.ts'
import { creating, ensure } from './client.ts'
import type { HetznerConfig } from './config.ts'
import { markerOf, sshFirewall, type OpenProject } from './project.ts'
import { describe, locationLabel, nameLabel, nameOf, pathOf, type Action, type Item, type Kind } from './resources.ts'

/** A later type can cost three times as much, so each type is tried in every location first. */
export const placementsOf = (machine: MachineSpec, config: HetznerConfig): Placement[] =>
  (machine.type === undefined ? config.types : [machine.type]).flatMap((type, at, [first = type]) => {
    const placements = placementsIn({ ...machine, type }, { ...config, spot: false }, () => [])
    return at === 0 ? placements : placements.map((one) => ({ ...one, choice: { ...one.choice, [fallbackKey]: first } }))
  })

export const createServer = async (open: OpenProject, request: CreateRequest, given: CreateContext): Promise<CreateOutcome> => {
  const context = creating(given)
  const { location, machine } = request
  let isSent = false
  try {
    const project = await open(context, 'label')
    const { api } = project
    const { config } = api
    requireRegion(location, config.regions)
    const userData = cloudInit(request, { user: config.user })
    const cachedMarker = markerOf(project)
    const ssh = await sshFirewall(api, context)
    const labels = withBackendTags(config, { ...attemptTags(request), [nameLabel]: labelValue(request.name), [locationLabel]: location })
    const common = { name: nameOf(request.attemptToken), labels }
    const companion = async (kind: Kind, body: object): Promise<number> => {
      const { item } = await ensure<Item>(api, pathOf(kind), { ...common, ...body }, context)
      await context.record?.(describe(project, kind, item).resource)
      return item.id
    }
    context.signal.throwIfAborted()
    isSent = true
    // The key only keeps Hetzner from setting a root password, and its private half is discarded. The holder's key is in the user data:
    // a project can store each public key once, and leases may share one.
    await companion('ssh-key', { public_key: sshKeyPair(randomBytes(32)).publicKey })
    const ipv4 = await companion('primary-ip', { type: 'ipv4', location, auto_delete: true })
    project.lookups.addressNames.set(ipv4, common.name)
    const body = {
      ...common,
      location,
      server_type: request.choice['type'] ?? machine.type ?? config.types[0],
      image: machine.image ?? config.image,
      ssh_keys: [common.name],
      public_net: { enable_ipv4: true, enable_ipv6: false, ipv4 },
      user_data: userData,
    }
    const launch = (marker: number) => {
      const firewalls = [marker, ssh].map((firewall) => ({ firewall }))
      return ensure<Item, { action: Action; next_actions: Action[] }>(api, 'servers', { ...body, firewalls }, context)
    }
    const { item, answer } = await launch(cachedMarker).catch(async (error: unknown) => {
      if (!hasCode(error, /^not_found$/)) throw error
      // The marker may have been deleted or replaced since it was last read. One with another scope is another project's.
      const fresh = await open(context, 'fresh').catch(() => project)
      const marker = markerOf(fresh)
      if (marker === cachedMarker || fresh.scope !== project.scope) throw error
      return launch(marker)
    })
    const operation = answer ? { operation: [answer.action, ...answer.next_actions].map(({ id }) => id).join() } : {}
    return { kind: 'created', resource: describe(project, 'server', item).resource, ready: false, ...operation }
  } catch (error) {
    if (!isSent || wasRefused(error)) return rejection(error)
    return { kind: 'uncertain', message: errorText(error), resource: null }
  }
}
