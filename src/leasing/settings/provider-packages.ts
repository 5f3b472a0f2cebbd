/** Loads the packages that the setting `providerPackages` names, and adds their providers to the registry. */
import { createRequire } from 'node:module'
import { pathToFileURL } from 'node:url'
import { registerProvider } from '../../providers/registry.ts'
import { invalidInput } from '../../box/errors.ts'
import { messageOf } from '../../client/errors.ts'

/** Looks beside the configuration file first, then beside Leasehold, where a global install puts packages. */
const locate = (name: string, configFile: string | null): string => {
  for (const from of [configFile, name.startsWith('.') ? null : import.meta.url]) {
    try {
      if (from !== null) return createRequire(from).resolve(name)
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'MODULE_NOT_FOUND') throw error
    }
  }
  throw new Error('it was not found. Install it with npm beside the configuration file or beside Leasehold')
}

/** @param configFile the file that named the packages, if one did */
export const loadProviderPackages = async (names: readonly string[], origin: string, configFile: string | null): Promise<void> => {
  for (const name of names) {
    try {
      const loaded = (await import(pathToFileURL(locate(name, configFile)).href)) as { default?: unknown }
      registerProvider(loaded.default)
    } catch (error) {
      throw invalidInput(`${origin}: cannot load the provider package ${name}: ${messageOf(error)}`)
    }
  }
}
