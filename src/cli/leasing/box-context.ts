/** What `src/leasing` gets from a command line. */
import type { Reporter, Step } from '../../box/context.ts'
import { workspaceVariable } from '../../box/transfer/git.ts'
import { createHolder, type Holder } from '../../leasing/holder.ts'
import { type Notice, noticeText } from '../../leasing/notices.ts'
import type { Capped } from '../../model/wire/index.ts'
import { printable } from '../output/text.ts'
import type { Cli, Flags } from '../support/cli.ts'
import type { Session } from '../../leasing/session.ts'

const stepNames: Record<Step, string> = {
  connect: 'Connecting to the box',
  services: 'Waiting for the services',
  sync: 'Syncing files',
  install: 'Installing dependencies',
  download: 'Downloading',
}

/** The spinner and the elapsed time. */
const progressColumns = 14

/** A line that wraps could not be erased, and other characters than ASCII may take two columns. */
const stepText = (cli: Cli, step: Step, detail: string): string => {
  const prefix = step === 'services' ? 'Waiting for' : `${stepNames[step]}:`
  const text = detail === '' ? stepNames[step] : `${prefix} ${detail.replaceAll(/[^ -~]+/g, ' ')}`
  return text.slice(0, Math.max(stepNames[step].length, (cli.io.columns ?? 80) - progressColumns))
}

const reporterOf = (cli: Cli, flags: Flags): Reporter => ({
  info: (text) => (flags['quiet'] ? undefined : cli.say(text)),
  notice: (text) => cli.say(text),
  warn(text, about) {
    // Under the GitHub Action, this becomes an annotation of the job.
    const isAnnotation = about === 'transfer' && cli.io.environment[workspaceVariable] !== undefined
    if (isAnnotation) cli.io.err(`::warning::${printable(cli.advise(text)).replaceAll('%', '%25')}\n`)
    else cli.warn(text)
  },
  during: (step, work, detail) => cli.waiting(flags, () => stepText(cli, step, detail?.() ?? ''), work),
})

/** `30h` rather than `1d 6h`, so compared values have the same unit. */
const inOneUnit = (seconds: number): string => {
  if (seconds % 3600 === 0) return `${seconds / 3600}h`
  return seconds % 60 === 0 ? `${seconds / 60}m` : `${seconds}s`
}

const withFlags = (notice: Notice): string => {
  if (notice.code === 'timeout_exceeds_ttl')
    return `${noticeText(notice)}; add time with "leasehold extend ${notice.lease.slug} --by DURATION"`
  return notice.code === 'capped' ? cappedText(notice) : noticeText(notice)
}

export const cappedText = (notice: Omit<Capped, 'warning'>): string => {
  const [flag, most] = [notice.field === 'ttlSeconds' ? '--ttl' : '--idle', inOneUnit(notice.capSeconds)]
  return `${flag} ${inOneUnit(notice.requestedSeconds)} is above the cap of ${most} and was set to ${most}`
}

/** A box that starts again is routine, unless it has lost files. */
const notify = (cli: Cli, flags: Flags, notice: Notice): void => {
  if (notice.code === 'box_restarted' && notice.start.outcome !== 'repaired') reporterOf(cli, flags).info(noticeText(notice))
  else cli.warn(withFlags(notice))
}

export const holderOf = (cli: Cli, session: Session, flags: Flags, folder = cli.io.folder): Holder =>
  createHolder(session, {
    environment: cli.io.environment,
    folder,
    now: cli.io.now,
    reporter: reporterOf(cli, flags),
    notify: (notice) => notify(cli, flags, notice),
    ...(cli.io.door && { transport: cli.io.door }),
  })
