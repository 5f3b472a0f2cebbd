/**
 * Real boxes on this machine. A **box** is a PID namespace with its own folder. A process cannot leave it by changing its session, parent
 * or environment, and when the first process exits, the kernel kills the rest. That first process is a shell script that acts as the
 * backstop, so a box ends at its maximum lifetime even without a coordinator. In a direct box it runs the guard instead (`direct.ts`).
 *
 * - The immutable attributes are the boot id, the namespace's inode, the first process's pid and start time, and the attempt's token in
 * `box.json`. The environment variables are the tags, which only select candidates.
 * - A process with a ref outside every box is reported and never signalled.
 * - Without namespaces, a box is the sessions that were entered through it (`mode: session`). Processes that leave them are report-only.
 *
 * A box is a unit of cleanup, not a sandbox: it has no limits on memory, files or network, and runs as the coordinator's user.
 */
import { errorText } from '../../lib/redact.ts'
import type { InstallationId, ScopeId } from '../../model/ids.ts'
import { oneMember } from '../../model/removal/topology.ts'
import type { Access } from '../../model/wire/index.ts'
import type { Provider, ResourceIdentity } from '../contract.ts'
import { chooseMode, createNamespaceProbe, unsupportedHere } from './capability.ts'
import { type ProcessConfig, parseProcessConfig } from './config.ts'
import { moveClock } from './clock.ts'
import { createBox } from './create.ts'
import { relabelBox } from './direct.ts'
import { checkHost } from './doctor.ts'
import { boxFolder } from './folder.ts'
import { parseImmutableId } from './identity.ts'
import { initStateOf } from './inspect.ts'
import { listBoxResources } from './list.ts'
import { locate } from './locate.ts'
import { findBoxes, readBoxOf, withReported } from './look.ts'
import { ensureMachineId } from './machine.ts'
import { removeBox } from './remove.ts'
import { clearBox, leftoversOf } from './wipe.ts'
import { localLocation, ownerKind, providerName } from './words.ts'

export interface ProcessProviderOptions {
  /** Boxes live in `<dataFolder>/boxes`. */
  dataFolder: string
  /** If set, requests of another installation are refused. */
  installation?: InstallationId
  environment?: (() => NodeJS.ProcessEnv) | undefined
}

const configOf = (config: Record<string, unknown>): ProcessConfig => parseProcessConfig(config)

const access = (dataFolder: string, resource: ResourceIdentity): Access => {
  const identity = parseImmutableId(resource.immutableId)
  if (identity?.kind !== 'started') throw new Error(`cannot enter ${resource.nativeId}: it has not started`)
  const { boot, inode, pid } = identity.init
  const common = { folder: boxFolder(dataFolder, resource.nativeId), machineID: resource.scope.replace(/^machine:/, ''), bootID: boot }
  if (inode === null) return { kind: 'session', ...common }
  return { kind: 'namespace', ...common, pid, pidNamespaceInode: inode, userNamespace: resource.facts['userNamespace'] === 'true' }
}

/** A pid alone is no identity, so the start time stands beside it. */
const manualRemoval = (dataFolder: string, resource: ResourceIdentity): string => {
  const identity = parseImmutableId(resource.immutableId)
  const folder = `delete its directory ${boxFolder(dataFolder, resource.nativeId)}`
  if (identity?.kind !== 'started') return `on ${resource.scope}, ${folder}`
  const { pid, start } = identity.init
  return `on ${resource.scope}, kill -KILL ${pid} if that process started at tick ${start} of this boot, and ${folder}`
}

/** Boxes as PID namespaces of this machine, or as sessions where there can be none. */
export const createProcessProvider = ({ dataFolder, installation, environment }: ProcessProviderOptions): Provider => {
  const namespaces = createNamespaceProbe()
  const scopeHere = (): ScopeId => `machine:${ensureMachineId(dataFolder)}` as ScopeId
  /** @throws if that is unknown */
  const isRunning = async (resource: ResourceIdentity): Promise<boolean> => {
    const located = await locate(dataFolder, { scope: scopeHere() }, resource)
    if (located.kind === 'unknown') throw new Error(located.error)
    return located.kind === 'box' && located.box.init !== null && initStateOf(located.box) === 'alive'
  }
  return {
    name: providerName,
    ownerKind,
    visibilitySeconds: 0,
    marginSeconds: 5,
    backstop: 'stops',
    createDeadlineSeconds: 60,
    // The caller writes the box's folder before it starts anything.
    createEndsWithCaller: true,
    // The box is one resource, so its own end cannot disturb a removal.
    backstopSeconds: 1,
    callDeadlineSeconds: 30,
    locations: [localLocation],
    kinds: [ownerKind],
    writesMac: true,
    writesLabels: true,
    hasFixedLabels: true,
    // One idempotent call deletes the whole box, so a crash during it needs no review.
    topology: () => oneMember(ownerKind),

    async scope() {
      try {
        const id = ensureMachineId(dataFolder)
        return { kind: 'known', scope: `machine:${id}` as ScopeId, description: `this machine (${id})` }
      } catch (error) {
        return { kind: 'unknown', error: errorText(error) }
      }
    },
    parseConfig: (config) => ({ ...parseProcessConfig(config, { ...process.env, ...environment?.() }) }),

    async create(request, context) {
      const unsupported = unsupportedHere()
      const choice =
        unsupported === null ? await chooseMode(configOf(request.config), namespaces) : ({ kind: 'unsupported', why: unsupported } as const)
      if (choice.kind === 'unsupported') return { kind: 'rejected', code: 'provider_unsupported', message: choice.why }
      if (installation !== undefined && request.installation !== installation) {
        return {
          kind: 'rejected',
          code: 'installation_mismatch',
          message: `this provider creates boxes only for installation ${installation}`,
        }
      }
      return createBox(request, { dataFolder, scope: scopeHere(), choice }, context)
    },
    async find(ref, _config, { signal }) {
      try {
        return await findBoxes(dataFolder, scopeHere(), ref, signal)
      } catch (error) {
        return { kind: 'incomplete', why: errorText(error) }
      }
    },
    async read(resource, _config, { signal, reported }) {
      try {
        return withReported(await readBoxOf(dataFolder, scopeHere(), resource, signal), reported)
      } catch (error) {
        return { kind: 'unknown', error: errorText(error) }
      }
    },
    async remove(resource, config, { signal }) {
      if (signal.aborted) return { kind: 'retryLater', why: 'the call was aborted before any change', afterSeconds: null }
      try {
        const located = await locate(dataFolder, { scope: scopeHere() }, resource)
        if (located.kind === 'absent') return { kind: 'gone', requestId: null, request: 'none' }
        if (located.kind === 'replaced') return { kind: 'blocked', by: located.why }
        if (located.kind === 'unknown') return located
        return await removeBox(dataFolder, located.box, configOf(config).graceSeconds, signal)
      } catch (error) {
        return { kind: 'unknown', error: errorText(error) }
      }
    },
    list: (_locations, _config, { signal }) => listBoxResources(dataFolder, scopeHere(), installation, signal),
    async rearm(resource, lifetimeSeconds, _config, context) {
      const located = await locate(dataFolder, { scope: scopeHere() }, resource)
      if (located.kind !== 'box' || located.box.init === null || initStateOf(located.box) !== 'alive') {
        throw new Error(`cannot extend the expiry of ${resource.nativeId}: the box is not running`)
      }
      moveClock(located.box, lifetimeSeconds, context)
      // Wakes the backstop, which would otherwise reread its deadline within a minute.
      if (initStateOf(located.box) === 'alive') process.kill(located.box.init.pid, 'SIGHUP')
    },
    async relabel(resource, request, _config, { signal }) {
      try {
        const located = await locate(dataFolder, { scope: scopeHere() }, resource)
        if (located.kind === 'absent') return { kind: 'ended', why: located.proof }
        if (located.kind !== 'box') return located
        const { box } = located
        if (!located.folder) return { kind: 'unknown', error: `the directory of ${box.nativeId} no longer exists, so its labels are lost` }
        if (box.record.guardFolder === undefined) return { kind: 'replaced', why: `${box.nativeId} is not a direct box` }
        return await relabelBox(box, request, () => initStateOf(box) === 'alive', signal)
      } catch (error) {
        return { kind: 'unknown', error: errorText(error) }
      }
    },
    wipe: {
      async clear(resource, config, wiping) {
        try {
          const located = await locate(dataFolder, { scope: scopeHere() }, resource)
          if (located.kind !== 'box' || !located.folder)
            return { kind: 'failed', why: `${resource.nativeId} is missing or has changed since it was created` }
          return await clearBox(located.box, configOf(config).graceSeconds, wiping)
        } catch (error) {
          return { kind: 'failed', why: errorText(error) }
        }
      },
      async leftovers(resource, _config, { signal }) {
        try {
          const located = await locate(dataFolder, { scope: scopeHere() }, resource)
          if (located.kind !== 'box' || !located.folder)
            return { kind: 'incomplete', why: `${resource.nativeId} is missing or has changed since it was created` }
          return await leftoversOf(located.box, signal)
        } catch (error) {
          return { kind: 'incomplete', why: errorText(error) }
        }
      },
    },
    manualRemoval: (resource) => manualRemoval(dataFolder, resource),
    access: (resource) => access(dataFolder, resource),
    stopped: {
      state: async (resource) => ((await isRunning(resource)) ? 'running' : 'lost'),
      files: (resource) => Promise.resolve(access(dataFolder, resource)),
    },
    async refreshAccess(resource) {
      const runs = await isRunning(resource)
      return {
        warning: runs ? null : `cannot enter box ${resource.nativeId}: it is no longer running, and its processes have exited`,
      }
    },
    doctor: (config, { signal }) => checkHost(dataFolder, configOf(config), namespaces, signal),
  }
}
