/** The package accepts any version of an optional SDK, so that none fails an install. Its version is checked when it is loaded. */
import { existsSync, readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join } from 'node:path'

const oldest: Record<string, string> = {
  '@aws-sdk/client-ec2': '3.1184.0',
  '@aws-sdk/client-sts': '3.1193.0',
  '@aws-sdk/credential-provider-ini': '3.974.2',
  '@azure-rest/core-client': '2.9.0',
  '@azure/identity': '4.13.1',
  '@kubernetes/client-node': '2.0.2',
  '@sentry/core': '11.28.0',
  'google-auth-library': '10.5.0',
}

const installedVersion = (name: string): string | null => {
  const folders = createRequire(import.meta.url).resolve.paths(name) ?? []
  const file = folders.map((folder) => join(folder, name, 'package.json')).find((path) => existsSync(path))
  return file === undefined ? null : (JSON.parse(readFileSync(file, 'utf8')) as { version: string }).version
}

/** Null if the version fits, or the package is not found. @param spec a package's name, with `@VERSION` if only that version works */
export const versionProblem = (spec: string, versionOf = installedVersion): string | null => {
  const [name = '', exact] = spec.split(/(?!^)@/)
  const found = versionOf(name)
  const needed = exact ?? oldest[name]
  if (found === null || needed === undefined) return null
  const fits = exact === undefined ? found.localeCompare(needed, 'en', { numeric: true }) >= 0 : found === exact
  if (fits) return null
  return `${name} ${found} is installed, but Leasehold needs ${exact ?? `${needed} or later`}. Run "npm install ${name}@${exact ?? 'latest'}"`
}
