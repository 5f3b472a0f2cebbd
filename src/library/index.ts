/** The export `leasehold/box`: a lease handle and its box, with checked arguments and documented errors. */
import { homedir } from 'node:os'
import { silentReporter } from '../box/context.ts'
import { BoxError, invalidInput } from '../box/errors.ts'
import { acquireLease, attachLease, usability } from '../leasing/handle.ts'
import { createHolder, type Holder } from '../leasing/holder.ts'
import { noticeText } from '../leasing/notices.ts'
import { openSharedSession } from '../leasing/shared-session.ts'
import { branchLeases } from '../leasing/work-tree.ts'
import { windowsRefusal } from '../lib/host.ts'
import { tokenWithheld } from '../model/labels/index.ts'
import { thisTree } from '../model/lease/tree-name.ts'
import type { LeaseView } from '../model/wire/index.ts'
import type * as api from './api.ts'
import { boxOf, deleteBox, type Opening } from './box.ts'
import { checkKeys, checkPath, checkRequest, checkVariables, requestTypes } from './checks.ts'
import { publicError } from './errors.ts'

export * from './api.ts'

const sharedKeys = ['provider', 'url', 'token', 'env', 'environment', 'onWarning', 'signal'] satisfies (keyof api.AttachOptions)[]

const refuseUnnamedProcess = (lease: LeaseView, { provider }: api.AttachOptions): void => {
  if (lease.provider !== 'process' || provider === 'process') return
  throw invalidInput(
    `backend ${lease.backend} has process boxes, which run commands on this machine as your user, without a sandbox. ` +
      "Choose another, as with provider: 'docker', or accept that with provider: 'process'",
  )
}

/** The library's boxes have no lease token, so the command line's box of this branch can never be the same one. */
const refuseSecondBox = async (holder: Holder): Promise<void> => {
  const leases = await branchLeases(holder)
  const [existing] = leases
  if (existing === undefined || leases.some(({ labels }) => labels['lease_token'] === tokenWithheld.lease_token)) return
  throw invalidInput(
    `this work tree and branch already have a box of the command line, ${existing.slug}. Use it with attachBox('.'), or choose another reuse name`,
  )
}

const withHolder = async (options: api.AttachOptions, open: (holder: Holder, opening: Opening) => Promise<api.Box>): Promise<api.Box> => {
  const { url, token, environment = process.env, onWarning, signal = new AbortController().signal } = options
  const variables = checkVariables(options.env)
  signal.throwIfAborted()
  if (process.platform === 'win32') throw invalidInput(windowsRefusal)
  const warn = (text: string): void => (onWarning ? onWarning(text) : process.emitWarning(text, 'LeaseholdWarning'))
  const io = {
    environment: { ...environment, ...(url && { LEASEHOLD_URL: url }), ...(token && { LEASEHOLD_TOKEN: token }) },
    folder: process.cwd(),
    home: environment['HOME'] || homedir(),
  }
  const { session, close } = await openSharedSession(io, warn).catch((error: Error) => {
    throw Object.assign(invalidInput(error.message), { cause: error })
  })
  try {
    const holder = createHolder(session, {
      // A process box inherits this environment.
      environment: { ...environment, LEASEHOLD_TOKEN: undefined, LEASEHOLD_LEASE_TOKEN: undefined },
      folder: io.folder,
      now: Date.now,
      reporter: { ...silentReporter, notice: warn, warn },
      notify: (notice) => warn(noticeText(notice)),
    })
    return await open(holder, { io, variables, signal, closeSession: close })
  } catch (error) {
    await close()
    signal.throwIfAborted()
    throw publicError(error, 'create_failed')
  }
}

export const openBox: typeof api.openBox = async (options = {}) => {
  checkKeys(options, [...Object.keys(requestTypes), ...sharedKeys])
  const given = checkRequest(options)
  return await withHolder(options, async (holder, opening) => {
    if (given.reuse === thisTree) await refuseSecondBox(holder)
    const project = holder.settings.project.value
    const handle = await acquireLease(
      holder,
      { ...(project && { project }), ...given, withholdToken: true },
      { signal: opening.signal, usersImage: given.machine?.image },
    )
    try {
      refuseUnnamedProcess(handle.lease, options)
      return await boxOf(handle, opening)
    } catch (error) {
      const warn = ({ message }: Error): void => holder.reporter.warn(`failed to release lease ${handle.lease.id}: ${message}`)
      // Other callers may be using a box with a reuse name.
      if (handle.isOwn) await deleteBox(handle, { ifInUse: 'release' }).catch(warn)
      throw error
    }
  })
}

export const attachBox: typeof api.attachBox = async (id, options = {}) => {
  checkKeys(options, [...sharedKeys, 'cwd'])
  if (typeof id !== 'string' || id === '') throw invalidInput('attachBox needs the id or slug of a lease')
  const cwd = options.cwd === undefined ? '' : checkPath('cwd', options.cwd)
  return await withHolder(options, async (holder, opening) => {
    const handle = await attachLease(holder, id, opening.signal)
    const [{ lease }, found] = [handle, usability(handle)]
    if (found === 'not_ready') throw new BoxError('box_unreachable', `lease ${lease.id} is not ready yet; retry when it is active`)
    if (found !== 'active') throw new BoxError('lease_ended', `lease ${lease.id} is ${lease.state}; open a new box`)
    refuseUnnamedProcess(lease, options)
    return boxOf(handle, { ...opening, cwd, renewal: options.provider === undefined ? {} : { expectedProvider: options.provider } })
  })
}
