/**
 * A cloud in an SQLite file that shows the worst behaviour of real ones on demand, so users can see what Leasehold does before trusting it
 * with an account: late visibility, failed or repeated pages, creates that succeed but return an error, deletions that are accepted and
 * never happen, denied listings, hanging calls and copied tags.
 *
 * - A **machine** is the owner. A **disk**, a **nic** and an **ip** are created with it and attached to it. An attached resource cannot be
 * deleted before its target.
 * - Tags only select candidates. The immutable client token, which no copy has, is the second proof of ownership.
 * - An id is never reused, but a name may be.
 * - The clock and the sleep function are injected. Only hanging and slow calls wait.
 *
 * Nothing runs on a simulated machine, so it cannot be entered.
 */
import { errorText } from '../../lib/redact.ts'
import type { ScopeId } from '../../model/ids.ts'
import type { Provider } from '../contract.ts'
import { realSleep, request, type Client, type Sleep } from './api.ts'
import { type SimulatedConfig, parseSimulatedConfig, storedSimulatedConfig } from './config.ts'
import { createGroup } from './create.ts'
import { relabelMachine } from './direct.ts'
import { checkCloud } from './doctor.ts'
import { scopeOf, listedOf } from './found.ts'
import { inspectGroup, topologyOf } from './inspect.ts'
import { findMachines, listResources, mayListCell } from './list.ts'
import { createOpener } from './opener.ts'
import { named, readResource, removeResource } from './read.ts'
import { clearMachine, leftoversOf } from './wipe.ts'
import { defaultLocations, isKind, kinds, ownerKind, providerName } from './words.ts'

export interface SimulatedProviderOptions {
  /** The account is `<dataFolder>/simulated.db` where a backend names no other file. */
  dataFolder: string
  /** ms; the account's own by default. */
  now?: () => number
  /** How hanging and slow calls wait. */
  sleep?: Sleep
}

const callDeadlineSeconds = 30

export const createSimulatedProvider = ({ dataFolder, now, sleep = realSleep }: SimulatedProviderOptions): Provider => {
  const opener = createOpener(now)
  const configOf = (given: unknown): SimulatedConfig => parseSimulatedConfig(given, dataFolder)
  /** @throws when the account can't be opened */
  const open = (given: Record<string, unknown>): { config: SimulatedConfig; client: Client; scope: ScopeId } => {
    const config = configOf(given)
    const cloud = opener.at(config.path)
    return { config, client: { cloud, sleep, patienceMs: callDeadlineSeconds * 1000 }, scope: scopeOf(cloud.account()) }
  }
  return {
    name: providerName,
    ownerKind,
    kinds,
    locations: defaultLocations,
    locationsOf: (given) => configOf(given).locations,
    callDeadlineSeconds,
    marginSeconds: 5,
    backstop: 'destroys',
    writesMac: true,
    writesLabels: true,
    visibilitySeconds: 0,
    createDeadlineSeconds: 60,
    parseConfig: (given) => ({ ...storedSimulatedConfig(given, dataFolder) }),

    async scope(given) {
      try {
        const { scope, config } = open(given)
        return { kind: 'known', scope, description: `a simulated account (${config.path})` }
      } catch (error) {
        return { kind: 'unknown', error: errorText(error) }
      }
    },
    async create(wanted, { signal }) {
      let opened: ReturnType<typeof open>
      try {
        opened = open(wanted.config)
      } catch (error) {
        return { kind: 'rejected', code: 'account_unavailable', message: errorText(error) }
      }
      return createGroup(opened.client, opened.scope, wanted, opened.config, signal)
    },
    async find(ref, given, { signal }, attempt) {
      try {
        const { client, scope, config } = open(given)
        return await findMachines(client, scope, { ref, ...(attempt ? { token: attempt.attemptToken } : {}) }, config, signal)
      } catch (error) {
        return { kind: 'incomplete', why: errorText(error) }
      }
    },
    async read(resource, given, { signal }) {
      try {
        const { client, scope, config } = open(given)
        return await readResource(client, scope, resource, config, signal)
      } catch (error) {
        return { kind: 'unknown', error: errorText(error) }
      }
    },
    async remove(resource, given, { signal }, precondition) {
      try {
        const { client, scope, config } = open(given)
        return await removeResource(client, scope, resource, config, signal, precondition)
      } catch (error) {
        return { kind: 'unknown', error: errorText(error) }
      }
    },
    topology: (given) => topologyOf(configOf(given)),
    async inspect(group, given, { signal }) {
      try {
        const { client, scope, config } = open(given)
        return await inspectGroup(client, scope, group, config, signal)
      } catch (error) {
        return { kind: 'incomplete', why: errorText(error) }
      }
    },
    async *list(locations, given, { signal }) {
      const { client, scope, config } = open(given)
      yield* listResources(client, scope, locations, config, signal)
    },
    async mayList(location, kind, given, { signal }) {
      return isKind(kind) && mayListCell(open(given).client, { location, kind }, signal)
    },
    async rearm(resource, lifetimeSeconds, given, { signal, stands }) {
      const { client, scope } = open(given)
      // The cloud responds synchronously, so nothing can intervene.
      signal.throwIfAborted()
      if (!stands()) throw new Error(`the expiry of ${resource.nativeId} was not extended: the caller may no longer own it`)
      if (resource.scope !== scope || !client.cloud.rearm(resource.immutableId, lifetimeSeconds * 1000))
        throw new Error(`cannot extend the expiry of ${resource.nativeId}: the machine has ended`)
    },
    async relabel(resource, change, given, { signal }) {
      try {
        const { client, scope } = open(given)
        return await relabelMachine(client, scope, resource, change, signal)
      } catch (error) {
        return { kind: 'unknown', error: errorText(error) }
      }
    },
    async readDisk({ location }, id, given, { signal }) {
      const { client, scope, config } = open(given)
      const look = await request(client, { operation: 'get', location, kind: 'disk', page: null }, signal, () => client.cloud.look(id))
      return look?.resource.kind === 'disk' ? listedOf(look, scope, config) : null
    },
    async addLabels(resource, labels, given, { signal }) {
      const { client, scope } = open(given)
      const target = named(resource, scope)
      if (typeof target === 'string') throw new Error(target)
      const call = { operation: 'tag', location: target.location, kind: target.kind, page: null } as const
      await request(client, call, signal, () => client.cloud.addTags(target.id, labels))
    },
    wipe: {
      async clear(resource, given, wiping) {
        try {
          const { client, scope } = open(given)
          return await clearMachine(client, scope, resource, wiping)
        } catch (error) {
          return { kind: 'failed', why: errorText(error) }
        }
      },
      async leftovers(resource, given, { signal }) {
        try {
          const { client, scope } = open(given)
          return await leftoversOf(client, scope, resource, signal)
        } catch (error) {
          return { kind: 'incomplete', why: errorText(error) }
        }
      },
    },
    manualRemoval: (resource) => `leasehold admin simulate remove ${resource.immutableId}`,
    access: (resource) => ({ kind: 'none', why: `${resource.nativeId} is a simulated machine and cannot run commands` }),
    doctor: async (given) => {
      const { path } = configOf(given)
      return checkCloud(() => opener.at(path), path)
    },
  }
}
