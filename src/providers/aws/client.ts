/** Resolves a backend's credentials, identifies their account, and sends EC2 requests with exactly those credentials. */
import type * as Sdk from '@aws-sdk/client-ec2'
import { withDeadline } from '../../lib/deadline.ts'
import { errorText } from '../../lib/redact.ts'
import type { OperationClass } from '../../model/budget.ts'
import type { ScopeId } from '../../model/ids.ts'
import { CloudError } from '../cloud/errors.ts'
import { lazySdk } from '../cloud/sdk.ts'
import type { CallContext } from '../contract.ts'
import { fallbackRegion, type AwsConfig } from './config.ts'
import { awsError, signInAdvice } from './errors.ts'

const loadSdk = lazySdk('AWS', ['@aws-sdk/client-ec2', '@aws-sdk/client-sts', '@aws-sdk/credential-provider-ini'], async () => ({
  ec2: await import('@aws-sdk/client-ec2'),
  sts: await import('@aws-sdk/client-sts'),
  ini: await import('@aws-sdk/credential-provider-ini'),
}))

type Commands = typeof Sdk
export type Action = { [Name in keyof Commands]: Name extends `${infer A}Command` ? A : never }[keyof Commands]
type CommandOf<A extends Action> = Commands[`${A}Command` & keyof Commands]
export type Input<A extends Action> = CommandOf<A> extends { prototype: { input: infer I } } ? I : never
type Output<A extends Action> =
  CommandOf<A> extends { prototype: { resolveMiddleware(...args: never[]): (args: never) => Promise<{ output: infer O }> } } ? O : never

/** One region of one account. */
export interface Ec2 {
  region: string
  scope: ScopeId
  config: AwsConfig
  /** Sends one request, without retries. @throws CloudError */
  send<A extends Action>(action: A, input: Input<A>, context: CallContext): Promise<Output<A>>
}

export interface Account {
  id: string
  arn: string
  scope: ScopeId
  /** Returns the same object for as long as the credentials stay the same. */
  in(region: string): Ec2
  /** Whether a setting, a variable or the profile sends EC2 requests somewhere other than AWS. */
  isRedirected(): Promise<boolean>
  /** Adds a signature to the headers of a request to a service whose SDK is not installed. */
  signPost(service: string, region: string, url: URL, headers: Record<string, string>, body: string): Promise<Record<string, string>>
}

interface Credentials {
  accessKeyId: string
  secretAccessKey: string
  sessionToken?: string
  expiration?: Date
}

/** Replaces the SDK's HTTP client. */
export type Transport = NonNullable<Sdk.EC2ClientConfig['requestHandler']>

const classOf = (action: string, input: { DryRun?: boolean }): OperationClass => {
  if (input.DryRun) return 'read'
  if (/^(?:Run|Allocate|Import)/.test(action)) return 'create'
  return /^(?:Terminate|Release|Cancel|Delete(?!Tags))/.test(action) ? 'delete' : 'read'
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

const fromVariables = (prefix: string): Credentials => {
  const [accessKeyId, secretAccessKey, sessionToken] = ['ACCESS_KEY_ID', 'SECRET_ACCESS_KEY', 'SESSION_TOKEN'].map(
    (name) => process.env[`${prefix}_${name}`],
  )
  if (accessKeyId && secretAccessKey) return { accessKeyId, secretAccessKey, ...(sessionToken ? { sessionToken } : {}) }
  const advice = `Set ${prefix}_ACCESS_KEY_ID and ${prefix}_SECRET_ACCESS_KEY where the coordinator runs`
  throw new CloudError('credentials', 'NoCredentials', `no AWS credentials were found. ${advice}`)
}

/** A named profile or file never falls back to the default chain, which could belong to another account. */
const resolveCredentials = async (config: AwsConfig, region: string): Promise<Credentials> => {
  const { ec2, ini } = await loadSdk()
  const source = { ...profileOf(config), ignoreCache: true }
  const provider = source.profile
    ? ini.fromIni({ ...source, clientConfig: { region } })
    : new ec2.EC2Client({ ...source, region }).config.credentials
  try {
    return await provider()
  } catch (error) {
    const profile = source.profile ?? process.env['AWS_PROFILE']
    const what = profile ? ` for profile ${profile}` : ''
    const cause = errorText(error).replace(/\.$/, '')
    throw new CloudError('credentials', 'NoCredentials', `no usable AWS credentials were found${what} (${cause}). ${signInAdvice}`)
  }
}

const identify = async (config: AwsConfig, home: string, credentials: Credentials, signal: AbortSignal, transport?: Transport) => {
  const { ec2, sts } = await loadSdk()
  const options = (region: string) => ({
    region,
    credentials: { ...credentials },
    maxAttempts: 1,
    ...(config.profile === null ? {} : { profile: config.profile }),
    ...(config.endpoint === null ? {} : { endpoint: config.endpoint }),
    ...(transport ? { requestHandler: transport } : {}),
  })
  // Any region can name the account, so an outage of the first does not stop work in the others.
  const ask = async ([region = home, ...rest]: string[]): Promise<{ Account?: string | undefined; Arn?: string | undefined }> =>
    new sts.STSClient(options(region)).send(new sts.GetCallerIdentityCommand(), { abortSignal: signal }).catch((cause: unknown) => {
      const error = awsError(cause, 'sts:GetCallerIdentity', region)
      if (error.failure === 'failed' && rest.length > 0) return ask(rest)
      throw error
    })
  const { Account: id, Arn: arn = '' } = await ask(config.regions)
  if (!id) throw new CloudError('failed', 'NoAccount', 'sts:GetCallerIdentity returned no account id')
  const scope = `aws:${id}` as ScopeId
  const connect = (region: string): Ec2 => {
    const client = new ec2.EC2Client(options(region))
    const send = async (action: Action, input: object, context: CallContext): Promise<unknown> => {
      await context.charge?.(classOf(action, input), region)
      const Command = ec2[`${action}Command` as 'DescribeRegionsCommand']
      try {
        context.signal.throwIfAborted()
        return await client.send(new Command(input), { abortSignal: context.signal })
      } catch (error) {
        throw awsError(error, `ec2:${action}`, region)
      }
    }
    return { region, scope, config, send: send as unknown as Ec2['send'] }
  }
  const regions = new Map<string, Ec2>()
  const account: Account = {
    id,
    arn,
    scope,
    in: (region) => regions.get(region) ?? (regions.set(region, connect(region)).get(region) as Ec2),
    async isRedirected() {
      if (config.endpoint !== null || transport) return true
      return Boolean(await new ec2.EC2Client(options(home)).config.serviceConfiguredEndpoint?.())
    },
    async signPost(signingService, region, { protocol, hostname, host, pathname: path }, headers, body) {
      const signer = await new sts.STSClient(options(region)).config.signer()
      const request = { method: 'POST', protocol, hostname, path, headers: { ...headers, host }, body }
      return (await signer.sign(request, { signingService, signingRegion: region })).headers
    },
  }
  return account
}

/** Static credentials are read again this often, so that a rotated file takes effect without a restart. */
const rereadMs = 60_000
const renewEarlyMs = 300_000

/** Returns the account behind a backend's credentials. STS is asked once for each set of credentials, or again if `fresh` is set. */
export type SignIn = (signal: AbortSignal, fresh?: 'fresh') => Promise<Account>

export const createSignIn = (config: AwsConfig, transport?: Transport): SignIn => {
  let known: { credentials: Credentials; account: Account; until: number } | undefined
  let pending: Promise<Account> | undefined
  const isKnown = ({ accessKeyId, secretAccessKey, sessionToken }: Credentials): boolean =>
    known?.credentials.accessKeyId === accessKeyId &&
    known.credentials.secretAccessKey === secretAccessKey &&
    known.credentials.sessionToken === sessionToken
  const renew = async (signal: AbortSignal): Promise<Account> => {
    const home = config.regions[0] ?? (await defaultRegion(config))
    const credentials = config.envPrefix === null ? await resolveCredentials(config, home) : fromVariables(config.envPrefix)
    const account = known && isKnown(credentials) ? known.account : await identify(config, home, credentials, signal, transport)
    const until = Math.max(Date.now() + rereadMs, (credentials.expiration?.getTime() ?? 0) - renewEarlyMs)
    known = { credentials, account, until }
    return account
  }
  const deadlineMs = config.callDeadlineSeconds * 1000
  return async (signal, fresh) => {
    signal.throwIfAborted()
    if (fresh) known = undefined
    if (known && Date.now() < known.until && (config.envPrefix === null || isKnown(fromVariables(config.envPrefix)))) return known.account
    pending ??= withDeadline('signing in to AWS', deadlineMs, new AbortController().signal, renew).finally(() => (pending = undefined))
    const shared = pending
    return withDeadline('signing in to AWS', deadlineMs, signal, () => shared)
  }
}
