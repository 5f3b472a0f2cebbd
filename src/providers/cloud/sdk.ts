import { fileURLToPath } from 'node:url'
import { packageFile } from '../../lib/package.ts'
import { ConfigError } from '../contract.ts'
import { versionProblem } from './sdk-version.ts'

/**
 * By default V8 lets the heap grow to four times its live size. With an SDK's code and parsed pages, that costs a large sweep about 80 MB.
 * Call it before the SDK loads, because a collection during the load sets the heap's limit for the first sweep.
 */
const limitHeapGrowth = (): void => process.getBuiltinModule('node:v8').setFlagsFromString('--heap-growing-percent=50')

/**
 * Imports a cloud's SDK on first use. The SDKs are optional peer dependencies, so a missing one gets an error with the command to install it.
 * A clone, which runs the sources, does not find global packages.
 * @param packages every package that `load` imports
 */
export const lazySdk = <T>(cloud: string, packages: readonly string[], load: () => Promise<T>): (() => Promise<T>) => {
  let loaded: Promise<T> | undefined
  const loadChecked = async (): Promise<T> => {
    const problem = packages.map((spec) => versionProblem(spec)).find((one) => one !== null)
    if (problem !== undefined) throw new ConfigError(`${problem} (with --global if Leasehold is installed globally)`)
    limitHeapGrowth()
    return await load()
  }
  return () => {
    loaded ??= loadChecked().catch((error: NodeJS.ErrnoException) => {
      loaded = undefined
      if (error.code !== 'ERR_MODULE_NOT_FOUND' && error.code !== 'MODULE_NOT_FOUND') throw error
      const advice = import.meta.url.endsWith('.ts')
        ? `Run "npm run setup" in ${fileURLToPath(packageFile(''))}`
        : `Run "npm install --global ${packages.join(' ')}" (without --global if Leasehold is installed in a project)`
      throw new ConfigError(`the ${cloud} SDK is not installed. ${advice}, and restart the coordinator if one is running`)
    })
    return loaded
  }
}
