/** Finds the coordinator or direct mode for a program that may hold many leases at once. */
import type { Settings } from '../model/settings/config.ts'
import type { Caller, Surroundings } from './caller.ts'
import { connect, findCoordinator, type Session } from './session.ts'
import { loadSettings } from './settings/load.ts'

const callerOf = (io: Surroundings, warn: Caller['warn']): Caller => {
  const warned = new Set<string>()
  const warnOnce = (text: string): void => {
    if (!warned.has(text)) warn(text)
    warned.add(text)
  }
  return { io, warn, warnOnce, atEnd: [] }
}

const closeAll = async ({ atEnd }: Caller): Promise<void> => {
  for (const close of atEnd.splice(0).toReversed()) await close()
}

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
  owner: Caller
  opening: Promise<Session>
  users: Set<Caller>
}

/** By data folder. A second SQLite connection in this process would block the event loop that the first needs to commit. */
const directs = new Map<string, SharedDirect>()
let closing: Promise<unknown> = Promise.resolve()

const shareDirect = async (user: Caller, settings: Settings): Promise<Session> => {
  const data = settings.data.value
  const open = (): SharedDirect => {
    const users = new Set<Caller>()
    const owner = callerOf(user.io, (text) => users.forEach((one) => one.warn(text)))
    return { owner, users, opening: closing.then(async () => (await import('./direct/open.ts')).openDirect(owner, settings)) }
  }
  const shared = directs.get(data) ?? open()
  directs.set(data, shared)
  shared.users.add(user)
  // A backend that is added next takes its defaults from this caller.
  shared.owner.io = user.io
  user.atEnd.push(async () => {
    shared.users.delete(user)
    if (shared.users.size > 0) return
    directs.delete(data)
    const closed = closeAll(shared.owner).catch((error: Error) => user.warn(`failed to close the database in ${data}: ${error.message}`))
    closing = Promise.all([closing, closed])
    await closed
  })
  return { ...(await shared.opening), settings }
}

/** It does not read a `leasehold.yml` in the working folder, because it cannot ask for approval. */
export const openSharedSession = async (
  io: Surroundings,
  warn: Caller['warn'],
): Promise<{ session: Session; close: () => Promise<void> }> => {
  loadSqliteSilently()
  const caller = callerOf(io, warn)
  const close = (): Promise<void> => closeAll(caller)
  try {
    const settings = await loadSettings(caller, {}, 'skip')
    const session = findCoordinator(settings) === null ? await shareDirect(caller, settings) : connect(settings, io.environment)
    return { session, close }
  } catch (error) {
    await close()
    throw error
  }
}
