/** `leasehold login`, `logout` and `whoami`. */
import { rmSync } from 'node:fs'
import { text } from 'node:stream/consumers'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Command } from 'commander'
import { secret } from '../lib/ids.ts'
import { sha256 } from '../lib/sha256.ts'
import { loginCode, sessionPrefix } from '../model/oidc/login.ts'
import type { SessionView } from '../model/wire/index.ts'
import { replaceFile } from '../store/replace-file.ts'
import { openInBrowser } from './support/browser.ts'
import { act, type Cli } from './support/cli.ts'
import { CliError, exitCodes, messageOf, usageError } from './support/errors.ts'
import { patiently, type Client } from './support/http.ts'
import { loginFile, readLogin } from '../leasing/settings/login-file.ts'
import { examples, withConnection, withJson } from './support/options.ts'
import { clientWith, findCoordinator, findToken } from '../leasing/session.ts'

const waitMs = 600_000
const pollMs = 1000

export const whoIs = async (client: Client): Promise<SessionView & { url: string }> => ({
  ...(await client.get<{ session: SessionView }>('/v1/session')).session,
  url: client.url,
})

const describe = ({ name, role, project, url }: SessionView & { url: string }): string =>
  `Signed in to ${url} as ${name} (${role}, ${project === null ? 'all projects' : `project ${project}`}).\n`

/** The secret is made here and only its hash is in the link, so the browser may be on any machine. */
const signInWithBrowser = async (cli: Cli, client: Client, opens: boolean): Promise<string> => {
  const { issuers } = await client.get<{ issuers: unknown[] }>('/v1/oidc/issuers')
  if (issuers.length === 0)
    throw new CliError(
      `${client.url} has no single sign-on`,
      exitCodes.failure,
      'Ask an admin for a token, and pass it to "leasehold login URL --with-token"',
    )
  const token = secret(sessionPrefix)
  const poll = (): Promise<{ approved: boolean; publicUrl: string | null }> => client.get(`/v1/logins/${sha256(token)}`, patiently)
  const link = `${(await poll()).publicUrl ?? client.url}/#/login/${sha256(token)}`
  const opened = opens && (await openInBrowser(link, cli.io.environment))
  cli.say(`${opened ? 'opening your browser at' : 'open this link in a browser on any machine:'} ${link}`)
  cli.say(`approve the sign-in there if it shows the code ${loginCode(sha256(token))}`)
  for (const end = performance.now() + waitMs; performance.now() < end; await sleep(pollMs)) if ((await poll()).approved) return token
  throw new CliError('the sign-in was not approved within 10 minutes', exitCodes.failure, 'Run "leasehold login" again')
}

const readToken = async (): Promise<string> => {
  const token = process.stdin.isTTY ? '' : (await text(process.stdin)).trim()
  if (!/^[\w.-]+$/.test(token))
    throw usageError('--with-token: standard input must contain one token: leasehold login URL --with-token < FILE')
  return token
}

export const login = (command: Command, cli: Cli): void => {
  command
    .description(
      'Sign in to a coordinator with its single sign-on, and use it for later commands. The credential is sent only to that URL.',
    )
    .argument('[url]', 'the coordinator; default: the configured one, or that of the last sign-in')
    .option('--with-token', 'read an API token from standard input instead')
    .option('--no-open', 'only print the link')
  examples(
    withJson(withConnection(command)),
    'login https://leasehold.example.com',
    'login https://leasehold.example.com --with-token < token.txt',
  )
  act(command, async (flags, url) => {
    const settings = await cli.settings(url === undefined ? flags : { ...flags, url })
    const coordinator = findCoordinator(settings)
    if (coordinator === null) throw usageError('no coordinator is configured: leasehold login URL')
    const connect = (token: string | null): Client => clientWith(coordinator, { token, hint: 'nothing was stored' }, cli.io.environment)
    const token = flags['withToken'] ? await readToken() : await signInWithBrowser(cli, connect(null), flags['open'] !== false)
    const who = await whoIs(connect(token))
    replaceFile(loginFile(settings.data.value), `${JSON.stringify({ url: who.url, token })}\n`)
    cli.show(flags, who, describe)
    if (settings.token.value !== null) cli.warn(`the token from ${settings.token.origin} takes precedence over this sign-in; unset it`)
  })
}

export const logout = (command: Command, cli: Cli): void => {
  command.description('End the session of "leasehold login", and delete the stored URL and credential.')
  examples(withJson(withConnection(command)), 'logout')
  act(command, async (flags) => {
    const data = (await cli.settings(flags)).data.value
    const stored = readLogin(data)
    if (stored === null) return cli.show(flags, { url: null }, () => 'Not signed in.\n')
    rmSync(loginFile(data))
    const client = clientWith({ url: stored.url, origin: loginFile(data) }, { token: stored.token, hint: '' }, cli.io.environment)
    if (!stored.token.startsWith(sessionPrefix)) cli.say('the API token stays valid until an admin revokes it')
    else
      await client.call('DELETE', '/v1/session').catch((error: unknown) => {
        if ((error as { status?: number }).status !== 401)
          cli.warn(`the session could not be ended, and expires within 12 hours: ${messageOf(error)}`)
      })
    cli.show(flags, { url: stored.url }, () => `Signed out of ${stored.url}.\n`)
  })
}

export const whoami = (command: Command, cli: Cli): void => {
  command.description('Show the coordinator, and the name, role and project of the credential in use.')
  examples(withJson(withConnection(command)), 'whoami', 'whoami --json')
  act(command, async (flags) => {
    const { client, settings } = await cli.session(flags)
    const credential = findToken(settings, { url: client.url, origin: '' }).origin
    cli.show(flags, { ...(await whoIs(client)), credential }, (who) => `${describe(who)}The credential is from ${credential}.\n`)
  })
}
