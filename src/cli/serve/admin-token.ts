/** The first admin token of a new database. */
import { existsSync, readFileSync, renameSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { firstStart, needsAdminToken } from '../../engine/admin/index.ts'
import type { EngineContext } from '../../engine/context.ts'
import { secret } from '../../lib/ids.ts'
import { LeaseholdError } from '../../model/errors.ts'
import { isLinux } from '../../lib/host.ts'
import type { Settings } from '../../model/settings/config.ts'
import { messageOf, usageError } from '../support/errors.ts'

/**
 * The token is in its file before the database has it, so a crash in between loses nothing.
 * @returns the file, if this start generated the token
 */
export const ensureAdminToken = async (context: EngineContext, settings: Settings): Promise<string | null> => {
  const { data, adminTokenFile: named, localBackend } = settings
  const start = (token?: string): ReturnType<typeof firstStart> =>
    firstStart(context, token, localBackend.value && isLinux ? 'with-local' : 'empty')
  if (!(await needsAdminToken(context))) return start().then(() => null)
  if (localBackend.value && !isLinux)
    context.log.warn(
      {},
      'process boxes need Linux, so there is no backend yet; to use Docker, run "leasehold backend add docker --provider docker"',
    )
  if (named.value !== null) {
    let token: string | undefined
    try {
      token = readFileSync(named.value, 'utf8').trim()
      await start(token)
      return null
    } catch (error) {
      // A database failure is not the file's fault.
      if (token !== undefined && !(error instanceof LeaseholdError && error.code === 'bad_request')) throw error
      throw usageError(`${named.origin}: cannot use adminTokenFile: ${messageOf(error)}. Write "lhx_$(openssl rand -hex 32)" to the file`)
    }
  }
  const file = join(data.value, 'admin.token')
  if (!existsSync(file)) {
    const fresh = `${file}.${process.pid}`
    writeFileSync(fresh, `${secret('lhx_')}\n`, { mode: 0o600, flag: 'wx' })
    renameSync(fresh, file)
  }
  const { adminToken } = await start(readFileSync(file, 'utf8').trim())
  return adminToken === null ? null : file
}
