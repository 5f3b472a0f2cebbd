/** `leasehold dashboard`. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import type { Command } from 'commander'
import { act, type Cli } from './support/cli.ts'
import { examples, withConnection, withJson } from './support/options.ts'

/** @returns whether a program to open it was started */
const openInBrowser = async (url: string, environment: Cli['io']['environment']): Promise<boolean> => {
  const hasDesktop = environment['DISPLAY'] ?? environment['WAYLAND_DISPLAY']
  const program = environment['BROWSER'] || (process.platform === 'darwin' ? 'open' : hasDesktop ? 'xdg-open' : null)
  if (program === null) return false
  const child = spawn(program, [url], { env: environment, stdio: 'ignore', detached: true })
  child.unref()
  return once(child, 'spawn').then(
    () => true,
    () => false,
  )
}

export const define = (command: Command, cli: Cli): void => {
  command
    .description("Open the dashboard in a browser. The link signs in once, within 60 s, with your token's role.")
    .option('--no-open', 'only print the link')
    .option('--read-only', 'sign in as a reader, who can change nothing')
  examples(withJson(withConnection(command)), 'dashboard', 'dashboard --no-open --read-only')
  act(command, async (flags) => {
    const { client } = await cli.session(flags)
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
