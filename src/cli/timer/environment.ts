/** The variables of a scheduled cleanup. Only listed ones are copied, so that no secret reaches its files. */
import { delimiter, isAbsolute } from 'node:path'
import type { Settings } from '../../model/settings/config.ts'
import { environmentOf } from '../../model/settings/definitions.ts'
import type { Io } from '../support/io.ts'
import { absolutePaths } from '../../leasing/direct/unattended.ts'

const accountVariable = /^(AWS_(PROFILE|REGION|DEFAULT_REGION)|AZURE_(SUBSCRIPTION|TENANT|CLIENT)_ID|(GOOGLE_CLOUD|CLOUDSDK_CORE)_PROJECT)$/
const endpointVariable = /^(AWS_ENDPOINT_URL\w*|AZURE_AUTHORITY_HOST|CLOUDSDK_API_ENDPOINT_OVERRIDES_\w+|DAYTONA_API_URL|HCLOUD_ENDPOINT)$/
const networkVariable = /^((HTTPS?|ALL|NO)_PROXY|AWS_EC2_METADATA_DISABLED|METADATA_SERVER_DETECTION)$/i

/** The settings that decide what a cleanup deletes. */
const cleanupSettings = ['autoCleanup', 'sweeps', 'providerPackages'] as const

export const timerEnvironment = (io: Io, settings: Settings): Record<string, string> => {
  const { environment, home } = io
  const searched = (environment['PATH'] ?? '').split(delimiter).filter(isAbsolute)
  const variables: Record<string, string> = {
    HOME: home,
    PATH: [...new Set([...searched, '/usr/bin', '/bin'])].join(delimiter),
    LEASEHOLD_NODE: process.execPath,
    ...absolutePaths(io),
  }
  for (const [name, value] of Object.entries(environment)) {
    if (!value) continue
    const isListed = [accountVariable, endpointVariable, networkVariable].some((pattern) => pattern.test(name))
    // A URL with `@` may contain a password.
    if (isListed && !value.includes('@')) variables[name] = value
  }
  for (const name of cleanupSettings) {
    const { from, value } = settings[name]
    if (from === 'environment' && value !== null) variables[environmentOf(name)] = value
  }
  return variables
}
