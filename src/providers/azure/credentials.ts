/** Access tokens for Azure Resource Manager, from a service principal, a workload or managed identity or the `az` CLI. */
import type { ClientOptions } from '@azure-rest/core-client'
import type { Agent } from 'node:http'
import { withDeadline } from '../../lib/deadline.ts'
import { errorText } from '../../lib/redact.ts'
import { CloudError } from '../cloud/errors.ts'
import { directAgent, outboundAgent } from '../cloud/outbound.ts'
import { lazySdk } from '../cloud/sdk.ts'
import { isOutage, signInOutage } from '../cloud/sign-in.ts'
import { subscriptionOf, type AzureConfig } from './config.ts'
import { signInAdvice } from './errors.ts'

export const packages = ['@azure-rest/core-client', '@azure/identity']
const loadIdentity = lazySdk('Azure', packages, () => import('@azure/identity'))

interface Token {
  token: string
  expiresOnTimestamp: number
}
export type TokenSource = (config: AzureConfig, signal: AbortSignal) => Promise<Token>

/** Replaces the SDK's proxy support, which would send a managed identity's token through the proxy, and knows few forms of NO_PROXY. */
export const connectionOptions = (agent: Agent): Pick<ClientOptions, 'agent' | 'proxyOptions'> => ({
  agent,
  // The agent takes precedence. Without this the SDK would still parse the variables, and fail on a value without a scheme.
  proxyOptions: { host: 'http://127.0.0.1', port: 0 },
})

const principalVariables = ['AZURE_CLIENT_SECRET', 'AZURE_CLIENT_CERTIFICATE_PATH', 'AZURE_FEDERATED_TOKEN_FILE']

/** `auto` picks one source from the environment. It never probes the metadata service, and never falls back to a second identity. */
export const sourceOf = ({ credential }: AzureConfig): string => {
  if (credential !== 'auto') return credential
  return principalVariables.some((name) => process.env[name])
    ? 'environment'
    : process.env['IDENTITY_ENDPOINT']
      ? 'managed-identity'
      : 'cli'
}

const required = (name: string): string => {
  const value = process.env[name]
  if (!value) throw new Error(`${name} is not set`)
  return value
}

/** Reports each response or connection error, because the SDK's own errors keep only a text. */
const observing = (report: (outcome: unknown) => void): Pick<ClientOptions, 'additionalPolicies'> => ({
  additionalPolicies: [
    {
      position: 'perCall',
      policy: {
        name: 'observe',
        sendRequest(request, next) {
          const response = next(request)
          response.then(report, report)
          return response
        },
      },
    },
  ],
})

/** `az` has one exit status for every failure, so only the text of its HTTP library shows that it got no answer. */
const azOffline = /HTTPSConnectionPool|ConnectionError|Connection aborted|ProxyError|ensure you have network connection/

export const sdkToken: TokenSource = async (config, abortSignal) => {
  const sdk = await loadIdentity()
  const source = sourceOf(config)
  let lastOutcome: unknown
  const observed = observing((outcome) => (lastOutcome = outcome))
  const credential = () => {
    const subscription = subscriptionOf(config)
    // The subscription selects the tenant, whatever "az account set" has chosen since.
    if (source === 'cli') return new sdk.AzureCliCredential(subscription ? { subscription } : {})
    const { AZURE_CLIENT_ID: id, AZURE_CLIENT_SECRET: secret, AZURE_FEDERATED_TOKEN_FILE: tokenFilePath } = process.env
    const { AZURE_CLIENT_CERTIFICATE_PATH: certificatePath, AZURE_CLIENT_CERTIFICATE_PASSWORD: certificatePassword } = process.env
    const local = directAgent(process.env['IDENTITY_ENDPOINT']?.startsWith('https:') ? 'https:' : 'http:')
    const isFederated =
      source === 'managed-identity' ? Boolean(tokenFilePath && id && process.env['AZURE_TENANT_ID']) : !secret && !certificatePath
    if (source === 'managed-identity' && !isFederated)
      return new sdk.ManagedIdentityCredential({ ...(id ? { clientId: id } : {}), ...connectionOptions(local), ...observed })
    // Instance discovery would contact the public cloud, whatever AZURE_AUTHORITY_HOST says.
    const options = { disableInstanceDiscovery: true, ...connectionOptions(outboundAgent('https:')), ...observed }
    const [tenantId, clientId] = [required('AZURE_TENANT_ID'), required('AZURE_CLIENT_ID')]
    if (isFederated && tokenFilePath) return new sdk.WorkloadIdentityCredential({ ...options, tenantId, clientId, tokenFilePath })
    if (secret || !certificatePath) return new sdk.ClientSecretCredential(tenantId, clientId, required('AZURE_CLIENT_SECRET'), options)
    const certificate = { certificatePath, ...(certificatePassword ? { certificatePassword } : {}) }
    return new sdk.ClientCertificateCredential(tenantId, clientId, certificate, options)
  }
  try {
    return await credential().getToken(`${config.endpoint}/.default`, { abortSignal })
  } catch (error) {
    const cause = errorText(error).split('\n')[0]?.trim().replace(/\.$/, '')
    const isOffline = source === 'cli' && azOffline.test(errorText(error))
    if (isOffline || isOutage(lastOutcome)) throw signInOutage('Azure', `${source}: ${cause}`)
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
