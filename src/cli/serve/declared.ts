/** Applies the declared projects, backends and fleets when `serve` starts, and retries those that fail. */
import { setTimeout as sleep } from 'node:timers/promises'
import { configActor, readLimitGaps } from '../../engine/admin/access/limit-gaps.ts'
import { createDeclarations } from '../../engine/admin/backends/declared.ts'
import type { EngineContext } from '../../engine/context.ts'
import { errorText } from '../../lib/redact.ts'
import type { AtEnd } from '../../lib/teardown.ts'
import { warningOf, type Gap } from '../../model/lease/limit-gaps.ts'
import type { Settings } from '../../model/settings/config.ts'
import { parseBackends, parseFleets, parseProjects } from '../../model/settings/declared.ts'
import { ineffectiveSettings } from '../../model/settings/ineffective.ts'
import { findBackend } from '../../store/backends.ts'
import { checkDeclared } from '../settings/declared.ts'

const longestWaitMs = 10_000
const retryEveryMs = 30_000

const leftoverLocalBackend = async ({ store }: EngineContext, { localBackend, backends }: Settings): Promise<Gap[]> => {
  if (localBackend.value || parseBackends(backends.value).some(({ project, name }) => project === 'default' && name === 'local')) return []
  const local = await store.read((session) => findBackend(session, 'default', 'local'))
  if (local?.provider !== 'process' || local.deleted_at !== null) return []
  const message = `localBackend (${localBackend.origin}) applies only to the first start, so the backend "local" still exists`
  return [{ message, remedy: 'run "leasehold backend remove local"' }]
}

const warnOfGaps = async (context: EngineContext, settings: Settings): Promise<void> => {
  context.ineffective = [...ineffectiveSettings(settings), ...(await leftoverLocalBackend(context, settings))]
  for (const gap of [...context.ineffective, ...(await readLimitGaps(context, configActor, null))]) context.log.warn({}, warningOf(gap))
}

/**
 * An invalid backend stops the start. An unreachable one does not, because the other backends still need their cleanup.
 * @throws CliError exit 2
 */
export const applyDeclared = async (context: EngineContext, settings: Settings, atEnd: AtEnd): Promise<void> => {
  checkDeclared(settings, [...context.providers.values()])
  const apply = createDeclarations(
    context,
    parseBackends(settings.backends.value),
    parseFleets(settings.fleets.value),
    parseProjects(settings.projects.value),
  )
  const timer = setInterval(() => void apply(), retryEveryMs)
  atEnd(() => clearInterval(timer))
  const applied = apply().then(() => warnOfGaps(context, settings))
  const reported = applied.catch((error: unknown) => context.log.warn({ error: errorText(error) }, 'could not check the limits'))
  await Promise.race([reported, sleep(longestWaitMs, undefined, { ref: false })])
}
