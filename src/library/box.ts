/** The `Box` object. */
import { posix } from 'node:path'
import { BoxError } from '../box/errors.ts'
import { getLease, isGone } from '../box/lease/get.ts'
import { runScript } from '../box/script.ts'
import { ensureServices } from '../box/services.ts'
import { isProcessBox } from '../box/transport.ts'
import { watchReplacements } from '../box/tree/replacements.ts'
import { copyUnsavedAdvice, isEditsEntry } from '../box/tree/unsaved-edits.ts'
import { openTunnel } from '../box/tunnel/index.ts'
import { unsavedOf } from '../box/unsaved.ts'
import { messageOf } from '../client/errors.ts'
import { type LeaseHandle, leaveIdle } from '../leasing/handle.ts'
import type { ReleaseOptions } from '../leasing/release.ts'
import { isCi } from '../leasing/settings/load.ts'
import { fetchAdvice, unreturnedTexts, unsavedWarning } from '../leasing/unreturned.ts'
import type { UseOptions } from '../leasing/use.ts'
import { unlessAborted } from '../lib/deadline.ts'
import { decideEnd } from '../model/lease/end-of-use.ts'
import type { Box } from './api.ts'
import { checkKeys, checkNumber, checkSeconds } from './checks.ts'
import { exec, spawn } from './commands.ts'
import { detachedOf } from './detached.ts'
import { unsavedDownloads } from './downloads.ts'
import { publicError } from './errors.ts'
import { filesOf } from './files.ts'
import type { Use } from './use.ts'

export interface Opening extends Pick<Use, 'io' | 'variables'>, Pick<UseOptions, 'signal' | 'renewal'> {
  cwd?: string
  closeSession: () => Promise<void>
}

/** @returns whether the deletion is verified */
export const deleteBox = async (handle: LeaseHandle, options: Pick<ReleaseOptions, 'ifInUse' | 'signal'>): Promise<boolean> => {
  const unsaved = unsavedWarning(handle.holder, handle.lease)
  const outcome = await handle.release({ ...options, box: 'delete', wait: 'always' })
  if (unsaved !== null && outcome.code !== 'in_use') handle.holder.reporter.warn(unsaved)
  if (outcome.code === 'deleted' || outcome.code === 'handed_over') return outcome.code === 'deleted'
  const { id, cleanup } = outcome.lease
  const why = cleanup.error ?? cleanup.heldBy ?? 'the wait ended first'
  const next = handle.collector === 'cleanup' ? `Finish it with "leasehold stop ${id}"` : `Check with "leasehold status ${id}"`
  const unverified = `released lease ${id}, but its deletion is not verified: ${why}. ${next}`
  handle.holder.reporter.warn(outcome.code === 'in_use' ? `lease ${id} was not released: ${outcome.why}` : unverified)
  return false
}

const cwdOf = ({ connection: { access }, context, subfolder }: Use): string =>
  posix.resolve(isProcessBox(access) || !('folder' in access) ? context.folder : access.folder, subfolder)

/** This also shows that an existing box is alive. */
const requireFolder = async (use: Use, signal: AbortSignal): Promise<void> => {
  const folder = use.subfolder === '' ? '/' : cwdOf(use)
  const answer = await use.connection.retrying(signal, (shell) =>
    runScript({ ...shell, folder: null }, '[ -d "$1" ] || echo missing', [folder]),
  )
  if (answer !== '') throw new BoxError('file_not_found', `cwd: ${folder} is not a folder in the box`)
}

/** Says which edits may exist only in the box, and how to get them. A conflict has a copy at home. */
const describeUnreturned = async ({ handle: { holder, lease }, syncBackFailure }: Use): Promise<string[]> => {
  const entries = (await unsavedOf(holder, lease).abandoned()).filter(isEditsEntry)
  const edits = entries.map(({ result }) => result).filter(({ state }) => state !== 'conflict')
  if (edits.length === 0 && syncBackFailure === 'unrecorded') return [fetchAdvice(holder, lease)]
  return unreturnedTexts(holder, lease, edits)
}

/** Each text continues "because ...". Empty if the program has left nothing unsaved. */
const describeUnsaved = async (use: Use): Promise<string[]> => {
  try {
    const edits = await describeUnreturned(use)
    const downloads = unsavedDownloads(use)
    const texts = edits.length > 0 ? [`it may have unsaved edits. ${edits.join('. ')}`] : []
    if (downloads.length > 0)
      texts.push(`it may have results that a download did not save. ${copyUnsavedAdvice(use.handle.lease.id, downloads)}`)
    return texts
  } catch (error) {
    return [`it may have unsaved edits. Its record cannot be read: ${messageOf(error)}`]
  }
}

export const boxOf = async (handle: LeaseHandle, opening: Opening): Promise<Box> => {
  const inUse = await handle.use({ ...opening, as: 'session' })
  const { lease } = handle
  const use: Use = {
    handle,
    context: handle.holder,
    connection: inUse.connection,
    io: opening.io,
    subfolder: opening.cwd ?? '',
    variables: opening.variables,
    replacements: watchReplacements(inUse.connection, inUse.ended),
    calls: 0,
    syncBackFailure: 'none',
    failedDownloads: new Map(),
    call(signal, code, work) {
      use.calls += 1
      return inUse.call(signal, work).catch((error: unknown) => {
        throw error === signal?.reason ? error : publicError(error, code)
      })
    },
  }
  try {
    await use.call(opening.signal, 'login_failed', (signal) =>
      handle.origin === 'attached' ? requireFolder(use, signal) : use.connection.check(signal),
    )
    if (!handle.isOwn) await inUse.call(opening.signal, (signal) => ensureServices(use.context, use.connection, signal))
    use.calls = 0
  } catch (error) {
    await inUse.end()
    throw error
  }

  const tunnels = new Set<() => void>()
  let closed: 'released' | 'detached' | null = null
  let releasing: Promise<{ deleted: boolean }> | null = null
  let detaching: Promise<void> | null = null
  /** After a failure the session stays open for another try. */
  const close = async <T>(how: 'released' | 'detached', last: () => Promise<T>): Promise<T> => {
    closed = how
    for (const closeTunnel of tunnels) closeTunnel()
    await inUse.end(new BoxError('box_closed', `the box of lease ${lease.id} was ${how}`))
    const result = await last()
    await opening.closeSession()
    return result
  }
  const release = (options: Pick<ReleaseOptions, 'ifInUse' | 'signal'>): Promise<{ deleted: boolean }> => {
    releasing ??= close('released', async () => ({ deleted: await deleteBox(handle, options) })).catch((error: unknown) => {
      releasing = null
      throw error
    })
    return releasing
  }
  const box: Box = {
    id: lease.id,
    get cwd() {
      return cwdOf(use)
    },
    get endsAt() {
      return new Date(handle.endsAt())
    },
    async extend(seconds, options = {}) {
      checkKeys(options, ['idleTimeoutSeconds', 'signal'])
      if (options.idleTimeoutSeconds !== undefined) checkSeconds('idleTimeoutSeconds', options.idleTimeoutSeconds)
      inUse.ended.throwIfAborted()
      await handle.extend({ ...options, bySeconds: checkSeconds('the time to add', seconds) })
      return box.endsAt
    },
    exec: (command, options) => exec(use, command, options),
    spawn: (command, options) => spawn(use, command, options),
    ...detachedOf(use),
    ...filesOf(use),
    async tunnel(port, options = {}) {
      checkKeys(options, ['localPort', 'signal'])
      const wanted = {
        port: checkNumber('the port', port, 1, 65_535),
        localPort: checkNumber('localPort', options.localPort ?? 0, 0, 65_535),
      }
      const { reporter } = use.context
      const tunnel = await use.call(options.signal, 'tunnel_failed', (signal) => openTunnel(use.connection, [wanted], { reporter, signal }))
      const closeTunnel = (): void => {
        tunnels.delete(closeTunnel)
        tunnel.close()
      }
      tunnels.add(closeTunnel)
      const [{ localPort } = wanted] = tunnel.ports
      return { localPort, close: closeTunnel, [Symbol.asyncDispose]: () => Promise.resolve(closeTunnel()) }
    },
    async release(options = {}) {
      checkKeys(options, ['signal'])
      if (detaching) throw new BoxError('box_closed', `the box of lease ${lease.id} was detached; attach again to release it`)
      return release({ ...options, ifInUse: 'release' })
    },
    async detach(options = {}) {
      checkKeys(options, ['signal'])
      if (closed === 'released') return
      detaching ??= close('detached', () => leaveIdle(handle))
      await unlessAborted(detaching, options.signal)
    },
    async [Symbol.asyncDispose]() {
      if (closed !== null) return
      const { holder, isOwn } = handle
      const unsaved = isOwn ? await describeUnsaved(use) : []
      // A transfer also fails when the box has been deleted.
      const isLost =
        unsaved.length > 0 && (await getLease(holder.client, lease.id, undefined, AbortSignal.timeout(5000)).then(isGone, () => false))
      const end = decideEnd({
        isOwn,
        box: isLost ? 'lost' : 'usable',
        command: 'none',
        results: unsaved.length > 0 ? 'unsaved' : 'saved',
        keep: 'never',
        isCi: isCi(holder.environment),
      })
      if (end.action === 'release') {
        await release({ ifInUse: 'leave' })
        return
      }
      for (const why of unsaved) holder.reporter.warn(`lease ${lease.id} was not released, because ${why}`)
      await box.detach()
    },
  }
  return box
}
