/** The limits on calls to each provider. */
import type { Setting } from '../../model/settings/config.ts'
import { rateSetting } from '../../model/settings/rate.ts'
import type { Environment } from '../../model/settings/sweep.ts'
import { providerRegistry } from '../../providers/registry.ts'
import { invalidInput } from '../../box/errors.ts'

/** @throws BoxError invalid_input with the variable, its value and what would be right */
export const readRateSettings = (environment: Environment): Map<string, Setting<number | null>> =>
  new Map(
    providerRegistry.map((provider) => {
      const result = rateSetting(environment, provider)
      if (!result.ok) throw invalidInput(result.problem)
      return [provider.name, result.rate]
    }),
  )
