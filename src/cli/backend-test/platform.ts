import { usageError } from '../support/errors.ts'

/** For a test whose boxes this computer creates. @throws CliError if they are process boxes, and this is not Linux */
export const requirePlatform = (backend: string, provider: string): void => {
  if (provider !== 'process' || process.platform === 'linux') return
  throw usageError(
    `the provider of backend ${backend}, process, needs Linux, and this platform is ${process.platform}. Start Docker, and run "leasehold backend test docker --full"`,
  )
}
