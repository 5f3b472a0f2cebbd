/** `leasehold dashboard`. */
import type { Command } from 'commander'
import { sessionPrefix } from '../model/oidc/login.ts'
import { openInBrowser } from './support/browser.ts'
import { act, type Cli } from './support/cli.ts'
import { examples, withConnection, withJson } from './support/options.ts'
import { findToken } from '../leasing/session.ts'

export const define = (command: Command, cli: Cli): void => {
  command
    .description("Open the dashboard in a browser. The link signs in once, within 60 s, with your token's role.")
    .option('--no-open', 'only print the link')
    .option('--read-only', 'sign in as a reader, who can change nothing')
  examples(withJson(withConnection(command)), 'dashboard', 'dashboard --no-open --read-only')
  act(command, async (flags) => {
    const { client, settings } = await cli.session(flags)
    // A session can create only a read-only link, but its browser can use single sign-on.
    if (!flags['readOnly'] && findToken(settings, { url: client.url, origin: '' }).token?.startsWith(sessionPrefix)) {
      cli.show(flags, { url: `${client.url}/`, expiresAt: null }, ({ url }) => `${url}\n`)
      if (!flags.json && flags['open'] !== false) await openInBrowser(`${client.url}/`, cli.io.environment)
      return
    }
    const { body } = await client.call<{ fragment: string; publicUrl: string | null; expiresAt: string }>('POST', '/v1/sign-in-links', {
      body: { readOnly: flags['readOnly'] === true },
    })
    const url = `${body.publicUrl ?? client.url}/${body.fragment}`
    cli.show(flags, { url, expiresAt: body.expiresAt }, () => `${url}\n`)
    if (flags.json) return
    const opened = flags['open'] !== false && (await openInBrowser(url, cli.io.environment))
    cli.say(`${opened ? 'opening your browser' : 'open this link in a browser'}; the link works once, within 60 s`)
  })
}
