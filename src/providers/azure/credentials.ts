/** Access tokens for Azure Resource Manager, from a service principal, a managed identity or the `az` CLI. */
import { withDeadline } from '../../lib/deadline.ts'
import { errorText } from '../../lib/redact.ts'
import { CloudError } from '../cloud/errors.ts'
import { lazySdk } from '../cloud/sdk.ts'
import type { AzureConfig } from './config.ts'
import { signInAdvice } from './errors.ts'

export const packages = ['@azure-rest/core-client', '@azure/identity']
const loadIdentity = lazySdk('Azure', packages, () => import('@azure/identity'))

interface Token {
  token: string
  expiresOnTimestamp: number
}
export type TokenSource = (config: AzureConfig, signal: AbortSignal) => Promise<Token>

/** `auto` picks one source from the environment. It never probes the metadata service, and never falls back to a second identity. */
export const sourceOf = ({ credential }: AzureConfig): string => {
  if (credential !== 'auto') return credential
  return process.env['AZURE_CLIENT_SECRET'] ? 'environment' : process.env['IDENTITY_ENDPOINT'] ? 'managed-identity' : 'cli'
}

const required = (name: string): string => {
  const value = process.env[name]
  if (!value) throw new Error(`${name} is not set`)
  return value
}

export const sdkToken: TokenSource = async (config, abortSignal) => {
  const { AzureCliCredential, ClientSecretCredential, ManagedIdentityCredential } = await loadIdentity()
  const source = sourceOf(config)
  const credential = () => {
    if (source === 'cli') return new AzureCliCredential()
    const clientId = process.env['AZURE_CLIENT_ID']
    if (source === 'managed-identity') return new ManagedIdentityCredential(clientId ? { clientId } : {})
    // Instance discovery would contact the public cloud, whatever AZURE_AUTHORITY_HOST says.
    const options = { disableInstanceDiscovery: true }
    return new ClientSecretCredential(required('AZURE_TENANT_ID'), required('AZURE_CLIENT_ID'), required('AZURE_CLIENT_SECRET'), options)
  }
  try {
    return await credential().getToken(`${config.endpoint}/.default`, { abortSignal })
  } catch (error) {
    const cause = errorText(error).split('\n')[0]?.trim().replace(/\.$/, '')
    throw new CloudError('credentials', 'NoCredentials', `no usable Azure credentials were found (${source}: ${cause}). ${signInAdvice}`)
  }
}

const renewEarlyMs = 120_000

export interface Tokens {
  get(signal: AbortSignal): Promise<string>
  forget(): void
}

/** Concurrent requests share one sign-in, and its token until shortly before it expires. */
export const cachedTokens = (config: AzureConfig, source: TokenSource): Tokens => {
  let known: Token | undefined
  let pending: Promise<Token> | undefined
  const within = (signal: AbortSignal, call: (signal: AbortSignal) => Promise<Token>): Promise<Token> =>
    withDeadline('signing in to Azure', config.callDeadlineSeconds * 1000, signal, call)
  const renew = (): Promise<Token> =>
    (pending ??= within(new AbortController().signal, (signal) => source(config, signal)).finally(() => (pending = undefined)))
  return {
    async get(signal) {
      if (!known || Date.now() >= known.expiresOnTimestamp - renewEarlyMs) known = await within(signal, renew)
      return known.token
    },
    forget: () => (known = undefined),
  }
}
