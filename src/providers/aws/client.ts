/** Identifies the account of a backend's credentials, and sends EC2 requests only with credentials of that account. */
import type * as Sdk from '@aws-sdk/client-ec2'
import { withDeadline } from '../../lib/deadline.ts'
import type { OperationClass } from '../../model/budget.ts'
import type { ScopeId } from '../../model/ids.ts'
import { CloudError, isFailure } from '../cloud/errors.ts'
import { createReadRetry, retryRead } from '../cloud/retry.ts'
import type { CallContext } from '../contract.ts'
import type { AwsConfig } from './config.ts'
import { defaultRegion, fromVariables, loadSdk, outboundHandler, sourcesOf, type Credentials } from './credentials.ts'
import { awsError } from './errors.ts'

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
  /** Retries only a read, and a request whose credentials were rejected and have been replaced. @throws CloudError */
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

/** Replaces the SDK's HTTP client. */
export type Transport = NonNullable<Sdk.EC2ClientConfig['requestHandler']>

const classOf = (action: string, input: { DryRun?: boolean }): OperationClass => {
  if (input.DryRun) return 'read'
  if (/^(?:Run|Allocate|Import)/.test(action)) return 'create'
  return /^(?:Terminate|Release|Cancel|Delete(?!Tags))/.test(action) ? 'delete' : 'read'
}

interface Session {
  config: AwsConfig
  transport: Transport | undefined
  /** Reads the credentials again after AWS has rejected those of this account. */
  replace: (rejected: Account, signal: AbortSignal) => Promise<Account>
}

const identify = async ({ config, transport, replace }: Session, home: string, credentials: Credentials, signal: AbortSignal) => {
  const { ec2, sts } = await loadSdk()
  const options = (region: string) => ({
    region,
    credentials: { ...credentials },
    maxAttempts: 1,
    ...(config.profile === null ? {} : { profile: config.profile }),
    ...(config.endpoint === null ? {} : { endpoint: config.endpoint }),
    requestHandler: transport ?? outboundHandler(),
  })
  // Any region can name the account, so an outage of the first does not stop work in the others.
  const ask = async ([region = home, ...rest]: string[]): Promise<{ Account?: string | undefined; Arn?: string | undefined }> =>
    new sts.STSClient(options(region)).send(new sts.GetCallerIdentityCommand(), { abortSignal: signal }).catch((cause: unknown) => {
      const error = awsError(cause, 'sts:GetCallerIdentity', region)
      if (error.failure === 'failed' && rest.length > 0) return ask(rest)
      throw error
    })
  const { Account: id, Arn: arn = '' } = await retryRead(signal, () => ask(config.regions))
  if (!id) throw new CloudError('failed', 'NoAccount', 'sts:GetCallerIdentity returned no account id')
  const scope = `aws:${id}` as ScopeId
  const connect = (region: string): Ec2 => {
    const client = new ec2.EC2Client(options(region))
    const retry = createReadRetry()
    const once = async (action: Action, input: object, context: CallContext): Promise<unknown> => {
      await context.charge?.(classOf(action, input), region)
      const Command = ec2[`${action}Command` as 'DescribeRegionsCommand']
      try {
        context.signal.throwIfAborted()
        return await client.send(new Command(input), { abortSignal: context.signal })
      } catch (error) {
        throw awsError(error, `ec2:${action}`, region)
      }
    }
    const send = async (action: Action, input: object, context: CallContext, isRepeat = false): Promise<unknown> => {
      const request = (): Promise<unknown> => once(action, input, context)
      try {
        return await (action.startsWith('Describe') ? retry(context.signal, request) : request())
      } catch (error) {
        const next = isFailure(error, 'credentials') && !isRepeat ? await replace(account, context.signal).catch(() => account) : account
        if (next === account || next.id !== id) throw error
        return (next.in(region).send as unknown as typeof send)(action, input, context, true)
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

const textOf = ({ accessKeyId, secretAccessKey, sessionToken }: Credentials): string => `${accessKeyId} ${secretAccessKey} ${sessionToken}`

interface Known {
  credentials: Credentials
  account: Account
}

export const createSignIn = (config: AwsConfig, transport?: Transport): SignIn => {
  let current: (Known & { until: number }) | undefined
  /** The latest credentials of each source. */
  let identified: Known[] = []
  let pending: Promise<Account> | undefined
  const replace: Session['replace'] = (rejected, signal) => {
    if (current?.account === rejected) current = undefined
    return signIn(signal)
  }
  /** The first source that reaches the backend's account, or else the outcome of the first. */
  const choose = async (signal: AbortSignal): Promise<Known> => {
    const home = config.regions[0] ?? (await defaultRegion(config))
    let first: Promise<Known> | undefined
    for (const [index, source] of sourcesOf(config, home).entries()) {
      const trying = source().then(async (credentials) => {
        const before = identified[index]
        const isKnown = before && textOf(before.credentials) === textOf(credentials)
        const account = isKnown ? before.account : await identify({ config, transport, replace }, home, credentials, signal)
        return (identified[index] = { credentials, account })
      })
      first ??= trying
      if ((await trying.catch(() => null))?.account.id === config.account) return trying
    }
    return first as Promise<Known>
  }
  const renew = async (signal: AbortSignal): Promise<Account> => {
    const known = await choose(signal)
    current = { ...known, until: Math.max(Date.now() + rereadMs, (known.credentials.expiration?.getTime() ?? 0) - renewEarlyMs) }
    return known.account
  }
  const deadlineMs = config.callDeadlineSeconds * 1000
  const signIn: SignIn = async (signal, fresh) => {
    signal.throwIfAborted()
    if (fresh) [current, identified] = [undefined, []]
    const { envPrefix } = config
    if (current && Date.now() < current.until && (envPrefix === null || textOf(fromVariables(envPrefix)) === textOf(current.credentials)))
      return current.account
    pending ??= withDeadline('signing in to AWS', deadlineMs, new AbortController().signal, renew).finally(() => (pending = undefined))
    const shared = pending
    return withDeadline('signing in to AWS', deadlineMs, signal, () => shared)
  }
  return signIn
}
