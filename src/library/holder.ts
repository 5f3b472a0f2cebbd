/** The coordinator or direct mode behind a box, found as the command line finds it, and the release of a lease there. */
import { homedir } from 'node:os'
import type { BoxContext } from '../box/context.ts'
import { boxContext } from '../cli/leasing/box-context.ts'
import { type ClaimKeeper, keepClaims } from '../cli/leasing/claim-keeper.ts'
import { proofMs, releaseOptions } from '../cli/leasing/release-after-run.ts'
import { type Cli, createCli } from '../cli/support/cli.ts'
import type { Io } from '../cli/support/io.ts'
import { findCoordinator, type Session } from '../leasing/session.ts'
import { releaseLease } from '../client/leases.ts'
import { waitForRemoval } from '../client/removal.ts'
import { closeShared } from '../lib/remote/shared-ssh.ts'
import type { Settings } from '../model/settings/config.ts'
import type { LeaseView } from '../model/wire/index.ts'
import { isCloud } from '../providers/registry.ts'
import type { AttachOptions } from './api.ts'

export interface Holder {
  cli: Cli
  session: Session
  keeper: ClaimKeeper
  context: BoxContext
  close(): Promise<void>
}

const silentCli = (io: Io, warn: (text: string) => void): Cli => Object.assign(createCli(io), { say: warn, warn })

/** Node.js 22 prints a warning when this module is first loaded. */
const loadSqliteSilently = (): void => {
  const emitWarning: unknown = Reflect.get(process, 'emitWarning')
  process.emitWarning = () => {}
  try {
    process.getBuiltinModule('node:sqlite')
  } finally {
    Reflect.set(process, 'emitWarning', emitWarning)
  }
}

interface SharedDirect {
  cli: Cli
  opening: Promise<Session>
  users: Set<Cli>
}

/** By data folder. A second SQLite connection in this process would block the event loop that the first needs to commit. */
const directs = new Map<string, SharedDirect>()
let closing: Promise<unknown> = Promise.resolve()

const closeAll = async ({ atEnd }: Cli): Promise<void> => {
  for (const close of atEnd.toReversed()) await close()
}

const shareDirect = async (user: Cli, settings: Settings): Promise<Session> => {
  const data = settings.data.value
  const open = (): SharedDirect => {
    const users = new Set<Cli>()
    const cli = silentCli(user.io, (text) => users.forEach((one) => one.warn(text)))
    return { cli, users, opening: closing.then(() => cli.direct(settings)) }
  }
  const shared = directs.get(data) ?? open()
  directs.set(data, shared)
  shared.users.add(user)
  user.atEnd.push(async () => {
    shared.users.delete(user)
    if (shared.users.size > 0) return
    directs.delete(data)
    const closed = closeAll(shared.cli).catch((error: Error) => user.warn(`failed to close the database in ${data}: ${error.message}`))
    closing = Promise.all([closing, closed])
    await closed
  })
  return { ...(await shared.opening), settings }
}

export const openHolder = async ({ url, token, environment = process.env, onWarning = () => {} }: AttachOptions): Promise<Holder> => {
  loadSqliteSilently()
  const io: Io = {
    out() {},
    err() {},
    environment: { ...environment, ...(url && { LEASEHOLD_URL: url }), ...(token && { LEASEHOLD_TOKEN: token }) },
    folder: process.cwd(),
    home: environment['HOME'] || homedir(),
    colours: false,
    now: Date.now,
  }
  const cli = silentCli(io, onWarning)
  const close = (): Promise<void> => closeAll(cli)
  try {
    const settings = await cli.settings({ unapproved: 'skip' })
    const session = await (findCoordinator(settings) === null ? shareDirect(cli, settings) : cli.connect(settings))
    // A process box inherits this environment.
    const withoutTokens = { ...environment, LEASEHOLD_TOKEN: undefined, LEASEHOLD_LEASE_TOKEN: undefined }
    const context = { ...boxContext(cli, session, { quiet: true }), environment: withoutTokens }
    return { cli, session, keeper: keepClaims(cli, session), context, close }
  } catch (error) {
    await close()
    throw error
  }
}

/** A coordinator verifies the deletion of a cloud machine by itself, so that is not awaited. @returns whether the deletion is verified */
export const deleteBox = async ({ cli, session, keeper }: Holder, lease: LeaseView, signal?: AbortSignal): Promise<boolean> => {
  const { client, direct } = session
  closeShared(keeper.store.privateFiles(lease.id).folder, 'exit')
  const { lease: released, warnings = [] } = await releaseLease(client, lease.id, { delete: true }, releaseOptions(lease, true))
  for (const warning of warnings) cli.warn(warning)
  const isHandedOver = ({ cleanup }: LeaseView): boolean => !direct && isCloud(lease.provider) && cleanup.state === 'verifying'
  const { lease: latest, final } = await waitForRemoval(client, released, proofMs(lease.provider), signal, isHandedOver, { before: lease })
  if (final) return keeper.settle(latest)
  if (isHandedOver(latest)) {
    await keeper.forget(latest)
    return false
  }
  const why = latest.cleanup.error ?? latest.cleanup.heldBy ?? 'the wait ended first'
  const next = direct ? 'Finish it with "leasehold cleanup"' : `Check with "leasehold status ${lease.id}"`
  cli.warn(`released lease ${lease.id}, but its deletion is not verified: ${why}. ${next}`)
  return false
}
