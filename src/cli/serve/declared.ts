/** Applies the declared projects, backends and fleets when `serve` starts, and retries those that fail. */
import { setTimeout as sleep } from 'node:timers/promises'
import { createDeclarations } from '../../engine/admin/backends/declared.ts'
import type { EngineContext } from '../../engine/context.ts'
import type { AtEnd } from '../../lib/teardown.ts'
import type { Settings } from '../../model/settings/config.ts'
import { parseBackends, parseFleets, parseProjects } from '../../model/settings/declared.ts'
import { checkDeclared } from '../settings/declared.ts'

const longestWaitMs = 10_000
const retryEveryMs = 30_000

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
  await Promise.race([apply(), sleep(longestWaitMs, undefined, { ref: false })])
}
