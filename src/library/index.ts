/** The export `leasehold/box`: `src/box` behind the settings and the direct mode of the command line. */
import { connect } from '../box/connection.ts'
import { BoxError, invalidInput } from '../box/errors.ts'
import { getLease } from '../box/lease/get.ts'
import { createLease } from '../cli/leasing/create-lease.ts'
import { beat } from '../client/heartbeat.ts'
import { patiently } from '../client/index.ts'
import type { LeaseView } from '../model/wire/index.ts'
import type * as api from './api.ts'
import { boxOf } from './box.ts'
import { checkKeys, checkRequest, requestTypes } from './checks.ts'
import { publicError } from './errors.ts'
import { deleteBox, type Holder, openHolder } from './holder.ts'

export * from './api.ts'

const attachKeys = ['provider', 'url', 'token', 'environment', 'onWarning', 'signal'] satisfies (keyof api.AttachOptions)[]

const refuseUnnamedProcess = (lease: LeaseView, { provider }: api.AttachOptions): void => {
  if (lease.provider !== 'process' || provider === 'process') return
  throw invalidInput(
    `backend ${lease.backend} has process boxes, which run commands on this machine as your user, without a sandbox. ` +
      "Choose another, as with provider: 'docker', or accept that with provider: 'process'",
  )
}

const withHolder = async (
  options: api.AttachOptions,
  open: (holder: Holder, signal: AbortSignal) => Promise<api.Box>,
): Promise<api.Box> => {
  const { signal = new AbortController().signal } = options
  signal.throwIfAborted()
  let holder: Holder | undefined
  try {
    holder = await openHolder(options)
    return await open(holder, signal)
  } catch (error) {
    await holder?.close()
    signal.throwIfAborted()
    throw publicError(error, holder ? 'create_failed' : 'invalid_input')
  }
}

export const openBox: typeof api.openBox = async (options = {}) => {
  checkKeys(options, [...Object.keys(requestTypes), ...attachKeys])
  const given = checkRequest(options)
  return await withHolder(options, async (holder, signal) => {
    const { cli, session, keeper, context } = holder
    const project = session.settings.project.value
    const request = { ...(project && { project }), ...given, withholdToken: true }
    const { lease } = await createLease({ quiet: true }, { cli, ...session, keeper, request, fixedID: null, signal })
    try {
      refuseUnnamedProcess(lease, options)
      return await boxOf(holder, lease, 'release', (ended) =>
        connect(context, lease, { signal: AbortSignal.any([signal, ended]), isNew: true }),
      )
    } catch (error) {
      await deleteBox(holder, lease).catch((failure: Error) => cli.warn(`failed to release lease ${lease.id}: ${failure.message}`))
      throw error
    }
  })
}

export const attachBox: typeof api.attachBox = async (id, options = {}) => {
  checkKeys(options, attachKeys)
  if (typeof id !== 'string' || id === '') throw invalidInput('attachBox needs the id or slug of a lease')
  return await withHolder(options, async (holder, signal) => {
    const { client, claims } = holder.context
    const found = await getLease(client, id, claims, signal)
    if (found.state === 'provisioning') throw new BoxError('box_unreachable', `lease ${found.id} is not ready yet; retry when it is active`)
    if (found.state !== 'active') throw new BoxError('lease_ended', `lease ${found.id} is ${found.state}; open a new box`)
    refuseUnnamedProcess(found, options)
    const expected = options.provider === undefined ? {} : { expectedProvider: options.provider }
    const lease = await beat(client, found.id, expected, { ...patiently, signal })
    return boxOf(holder, lease, 'detach', (ended) => connect(holder.context, lease, { signal: AbortSignal.any([signal, ended]) }))
  })
}
