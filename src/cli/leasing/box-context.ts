/** What `src/box` gets from a command line. */
import type { BoxContext, Reporter, Step } from '../../box/context.ts'
import { workspaceVariable } from '../../box/transfer/git.ts'
import { openClaims } from '../../store/claims.ts'
import { printable } from '../output/text.ts'
import type { Cli, Flags } from '../support/cli.ts'
import type { Session } from '../../leasing/session.ts'

const stepNames: Record<Step, string> = {
  connect: 'Connecting to the box',
  sync: 'Syncing files',
  install: 'Installing dependencies',
  download: 'Downloading',
}

export const reporterOf = (cli: Cli, flags: Flags): Reporter => ({
  info: (text) => (flags['quiet'] ? undefined : cli.say(text)),
  notice: (text) => cli.say(text),
  warn(text, about) {
    // Under the GitHub Action, this becomes an annotation of the job.
    const isAnnotation = about === 'transfer' && cli.io.environment[workspaceVariable] !== undefined
    if (isAnnotation) cli.io.err(`::warning::${printable(text).replaceAll('%', '%25')}\n`)
    else cli.warn(text)
  },
  during: (step, work) => cli.waiting(flags, stepNames[step], work),
})

export const boxContext = (cli: Cli, { client, settings }: Session, flags: Flags, folder = cli.io.folder): BoxContext => ({
  client,
  claims: openClaims(settings.data.value),
  environment: cli.io.environment,
  folder,
  reporter: reporterOf(cli, flags),
  ...(cli.io.door && { transport: cli.io.door }),
})
