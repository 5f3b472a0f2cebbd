import { engineConfig } from '../../engine/admin/backends/backends.ts'
import type { Settings } from '../../model/settings/config.ts'
import { parseBackends } from '../../model/settings/declared.ts'
import { messageOf, usageError } from '../support/errors.ts'
import type { UntimedProvider } from '../../engine/backends/timing.ts'

/** Checks the provider and settings of each declared backend, without contacting its account. @throws CliError exit 2 */
export const checkDeclared = ({ backends }: Settings, providers: readonly UntimedProvider[]): void => {
  for (const { project, name, provider, config = {} } of parseBackends(backends.value)) {
    try {
      const found = providers.find((one) => one.name === provider)
      if (!found) throw new Error(`unknown provider "${provider}"; available: ${providers.map((one) => one.name).join(', ')}`)
      found.parseConfig(config)
      engineConfig(found, config)
    } catch (error) {
      const key = Object.entries(backends.lines ?? {}).find(
        ([one]) => (one.includes('/') ? one : `default/${one}`) === `${project}/${name}`,
      )
      const origin = key ? backends.origin.replace(/\d+$/, String(key[1])) : backends.origin
      throw usageError(`${origin}: backends has an invalid entry "${name}": ${messageOf(error)}`)
    }
  }
}
