/** The services beside a Docker box, as its commands need them. */
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { ApiError, messageOf } from '../client/errors.ts'
import { leasePath } from '../client/leases.ts'
import { makeFolder } from '../lib/make-folder.ts'
import { stopAdvice } from '../model/lease/stopped.ts'
import type { Access, AccessAnswer, LeaseView } from '../model/wire/index.ts'
import type { ServicesState } from '../providers/docker/enter.ts'
import type { Connection } from './connection.ts'
import type { BoxContext } from './context.ts'
import { BoxError, invalidInput } from './errors.ts'

const docker = () => import('../providers/docker/enter.ts')
const hasServices = (access: Access): access is Access & { kind: 'docker'; services: Record<string, string> } =>
  access.kind === 'docker' && access.services !== undefined

/** In a box that existed before, a service may have died or been stopped by a reboot. @throws BoxError service_failed */
export const ensureServices = async (
  { claims, reporter }: BoxContext,
  { access, lease }: Pick<Connection, 'access' | 'lease'>,
  signal: AbortSignal,
): Promise<void> => {
  if (!hasServices(access)) return
  try {
    const onStart = (name: string): void => reporter.notice(`service ${name} had stopped; starting it again`)
    const { folder } = claims.privateFiles(lease.id)
    const note = join(folder, 'services-ready')
    const checked = existsSync(note) ? readFileSync(note, 'utf8') : ''
    const starting = (await docker()).startServices(access, { checked, onStart, signal })
    const startTimes = await reporter.during('services', starting, () => Object.keys(access.services).join(' and '))
    makeFolder(folder, 0o700)
    writeFileSync(note, startTimes)
  } catch (error) {
    signal.throwIfAborted()
    const why = messageOf(error)
    throw new BoxError('service_failed', `${why}. For a new box, delete this one with ${stopAdvice(lease)}`, { why })
  }
}

const accessOf = async ({ client }: BoxContext, { id }: LeaseView): Promise<Access> =>
  (await client.get<AccessAnswer>(`${leasePath(id)}/access`)).access

/** `ensureServices` for a caller that does not enter the box. */
export const ensureServicesOf = async (context: BoxContext, lease: LeaseView, signal: AbortSignal): Promise<void> => {
  if (lease.provider === 'docker') await ensureServices(context, { lease, access: await accessOf(context, lease) }, signal)
}

/** Waits for services that are starting, and starts none. Null if the box has none. */
export const awaitServicesOf = async (
  context: BoxContext,
  lease: LeaseView,
  waitMs: number,
): Promise<ServicesState | { kind: 'unknown'; why: string } | null> => {
  if (lease.provider !== 'docker') return null
  try {
    const access = await accessOf(context, lease)
    return hasServices(access) ? await (await docker()).readServices(access, waitMs, new AbortController().signal) : null
  } catch (error) {
    if (error instanceof ApiError && error.status === 403 && lease.services === undefined) return null
    return { kind: 'unknown', why: `its services could not be checked: ${messageOf(error)}` }
  }
}

const checkMs = 10_000

/** Never throws, so that the command's result is kept. */
export const warnOfStoppedServices = async ({ reporter }: BoxContext, { access }: Connection): Promise<void> => {
  if (!hasServices(access)) return
  const checking = (await docker()).stoppedServices(access, AbortSignal.timeout(checkMs))
  for (const text of await checking.catch((error: unknown) => [`could not check the services: ${messageOf(error)}`])) reporter.warn(text)
}

/** It also works while the box is stopped. */
export const readServiceLog = async (
  access: Access,
  name: string,
  options: { tail?: number | undefined; follow?: boolean | undefined; onLine: (line: string) => void; signal: AbortSignal },
): Promise<void> => {
  if (!hasServices(access)) throw invalidInput(access.kind === 'none' ? access.why : 'this box has no services; omit --service')
  const id = new Map(Object.entries(access.services)).get(name)
  if (id === undefined) throw invalidInput(`this box has no service "${name}"; it has ${Object.keys(access.services).join(', ')}`)
  const { readServiceLog: read } = await docker()
  const outcome = await read(access, id, options).catch((error: unknown) => {
    options.signal.throwIfAborted()
    throw new BoxError('box_unreachable', `cannot read the log of service ${name}: ${messageOf(error)}`)
  })
  if (outcome === 'removed')
    throw new BoxError(
      'service_failed',
      `service ${name} has no log: its container was removed, as by a prune. Repeat your run to start it again`,
    )
}
