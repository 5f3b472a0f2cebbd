/** Finds a backend's credentials, in the order of the `aws` CLI. */
import type * as Ec2 from '@aws-sdk/client-ec2'
import type * as Sts from '@aws-sdk/client-sts'
import type * as Ini from '@aws-sdk/credential-provider-ini'
import { errorText } from '../../lib/redact.ts'
import { CloudError } from '../cloud/errors.ts'
import { outboundAgent } from '../cloud/outbound.ts'
import { lazySdk } from '../cloud/sdk.ts'
import { isOutage, signInOutage } from '../cloud/sign-in.ts'
import { fallbackRegion, type AwsConfig } from './config.ts'
import { signInAdvice } from './errors.ts'

/** An inferred type would list every export of the SDK in this module's declarations, which makes the build slow. */
interface Sdk {
  ec2: typeof Ec2
  sts: typeof Sts
  ini: typeof Ini
}

export const loadSdk = lazySdk(
  'AWS',
  ['@aws-sdk/client-ec2', '@aws-sdk/client-sts', '@aws-sdk/credential-provider-ini'],
  async (): Promise<Sdk> => ({
    ec2: await import('@aws-sdk/client-ec2'),
    sts: await import('@aws-sdk/client-sts'),
    ini: await import('@aws-sdk/credential-provider-ini'),
  }),
)

/** The SDK ignores the proxy variables. */
export const outboundHandler = (): object => ({ httpAgent: outboundAgent('http:'), httpsAgent: outboundAgent('https:') })

export interface Credentials {
  accessKeyId: string
  secretAccessKey: string
  sessionToken?: string
  expiration?: Date
}

const profileOf = ({ profile, credentialsFile }: AwsConfig): { profile?: string; filepath?: string } => ({
  ...(profile === null ? {} : { profile }),
  ...(credentialsFile === null ? {} : { filepath: credentialsFile, profile: profile ?? 'default' }),
})

/** The region of the environment or the profile. */
export const defaultRegion = async (config: AwsConfig): Promise<string> => {
  const client = new (await loadSdk()).ec2.EC2Client(profileOf(config))
  return process.env['AWS_REGION'] || process.env['AWS_DEFAULT_REGION'] || client.config.region().catch(() => fallbackRegion)
}

export const fromVariables = (prefix: string): Credentials => {
  const [accessKeyId, secretAccessKey, sessionToken] = ['ACCESS_KEY_ID', 'SECRET_ACCESS_KEY', 'SESSION_TOKEN'].map(
    (name) => process.env[`${prefix}_${name}`],
  )
  if (accessKeyId && secretAccessKey) return { accessKeyId, secretAccessKey, ...(sessionToken ? { sessionToken } : {}) }
  const advice = `Set ${prefix}_ACCESS_KEY_ID and ${prefix}_SECRET_ACCESS_KEY where the coordinator runs`
  throw new CloudError('credentials', 'NoCredentials', `no AWS credentials were found. ${advice}`)
}

/** A named profile or file never falls back to the default chain, which could belong to another account. */
const fromSdk = async (source: ReturnType<typeof profileOf>, region: string): Promise<Credentials> => {
  const { ec2, ini } = await loadSdk()
  // The SDK's SSO sources drop a request's status from their errors. Its logger still gets it.
  let requestError: unknown
  const ignore = (): void => {}
  const noteError = (entry?: { error?: unknown }): void => {
    requestError = entry?.error
  }
  const logger = { debug: ignore, info: ignore, warn: ignore, error: noteError }
  // `clientConfig` reaches the clients that exchange credentials. A region in it would override the profile's `sso_region`.
  const options = { ...source, ignoreCache: true, clientConfig: { requestHandler: outboundHandler(), logger } }
  const named = source.profile ? { credentials: ini.fromIni(options) } : {}
  try {
    return await new ec2.EC2Client({ ...options, ...options.clientConfig, ...named, region }).config.credentials()
  } catch (error) {
    const profile = source.profile ?? process.env['AWS_PROFILE']
    const cause = errorText(error).replace(/\.$/, '')
    if (isOutage(requestError) || isOutage(error)) throw signInOutage('AWS', cause)
    const mfa = `Leasehold cannot ask for the code: run 'eval "$(aws configure export-credentials --profile ${profile ?? 'default'} --format env)"', and name no profile in the backend's settings`
    const next = cause.includes('multi-factor') ? mfa : signInAdvice
    throw new CloudError(
      'credentials',
      'NoCredentials',
      `no usable AWS credentials were found${profile ? ` for profile ${profile}` : ''} (${cause}). ${next}`,
    )
  }
}

export type Source = () => Promise<Credentials>

/**
 * Exported keys win over AWS_PROFILE, which is the reverse of the SDK's order. For a backend with a known account the profile is the second
 * source, in case the keys are meant for another account.
 */
export const sourcesOf = (config: AwsConfig, region: string): Source[] => {
  const { envPrefix, account } = config
  if (envPrefix !== null) return [async () => fromVariables(envPrefix)]
  const { AWS_ACCESS_KEY_ID: key, AWS_SECRET_ACCESS_KEY: secret, AWS_PROFILE: profile } = process.env
  const named = profileOf(config)
  if (named.profile || !key || !secret || !profile) return [() => fromSdk(named, region)]
  return [async () => fromVariables('AWS'), ...(account === null ? [] : [() => fromSdk({ profile }, region)])]
}
