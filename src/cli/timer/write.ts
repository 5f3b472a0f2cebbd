/** `leasehold init --timer`: writes a schedule for `cleanup --overdue` into the data folder, where no service manager looks. */
import { execFile } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { namedConfig } from '../../leasing/direct/unattended.ts'
import { packageFile } from '../../lib/package.ts'
import { sha256 } from '../../lib/sha256.ts'
import type { CleanupReport } from '../../model/direct/cleanup.ts'
import type { Cli, Flags } from '../support/cli.ts'
import { timerEnvironment } from './environment.ts'
import { timerFolder } from '../../store/passes.ts'
import { intervalMinutes, type Job, launchdSchedule, systemdSchedule } from './units.ts'

const trialMs = 120_000

/** Folders of `npx` and its kin, of version managers, and of one Homebrew version. */
export const temporaryFolder = /^(\/private)?\/(tmp|var\/tmp|var\/folders)\/|\/(_npx|dlx|\.?(nvm|fnm|volta|asdf|nodenv|mise)|Cellar)\//

/** What fails in a dry run with the timer's command and environment. This finds missing credentials for any provider. */
const tryJob = ({ command: [program = '', ...words], environment }: Job): Promise<string[]> =>
  new Promise((done) => {
    const options = { cwd: '/', env: environment, timeout: trialMs, maxBuffer: Infinity }
    execFile(program, [...words, '--dry-run', '--json'], options, (error, out, err) => {
      try {
        done([...(JSON.parse(out) as CleanupReport).problems])
      } catch {
        done([error?.killed ? 'a dry run timed out' : `a dry run failed: ${err.trim() || out.trim() || error?.message}`])
      }
    })
  })

const credentialsAdvice =
  "the timer gets no secret from your shell. Keep credentials in a file that the backend names (Hetzner's tokenFile, Daytona's apiKeyFile), " +
  `or sign in with the cloud's CLI; then run "leasehold init --timer" again`

const indented = (lines: readonly string[]): string => lines.map((line) => `  ${line}\n`).join('')

export const writeTimer = async (cli: Cli, flags: Flags, write: (content: string, file: string) => void): Promise<void> => {
  const settings = await cli.settings({ ...flags, unapproved: 'skip' })
  const data = settings.data.value
  // This creates the database, without which `cleanup --overdue` refuses the folder.
  await cli.direct(settings)
  const program = fileURLToPath(packageFile('bin/leasehold'))
  const config = namedConfig(cli.io, flags.config)
  const job: Job = {
    name: `leasehold-cleanup-${sha256(data).slice(0, 8)}`,
    folder: timerFolder(data),
    command: [
      '/bin/sh',
      program,
      'cleanup',
      '--overdue',
      '--direct',
      '--data',
      data,
      ...(config === undefined ? [] : ['--config', config]),
    ],
    environment: timerEnvironment(cli.io, settings),
  }
  const isMac = process.platform === 'darwin'
  const { files, enable, log, remove } = isMac ? launchdSchedule(job) : systemdSchedule(job)
  for (const [file, content] of Object.entries(files)) write(content, file)

  const problems = await cli.waiting(flags, "Trying the timer's command", tryJob(job))
  const temporary = [program].filter((path) => temporaryFolder.test(path))
  const limit = `A computer that is off or asleep${isMac ? ', or on which you are logged out,' : ''} cleans up nothing, and its machines may still be billed.`
  cli.show(flags, { files: Object.keys(files), enable, log, remove, problems, temporary }, () =>
    [
      ...Object.keys(files).map((file) => `Wrote ${file}.\n`),
      `Nothing was installed. To run cleanup --overdue every ${intervalMinutes} minutes:\n${indented(enable)}`,
      `To read its output:\n${indented([log])}`,
      `To remove it:\n${indented(remove)}`,
      `${limit}\n`,
    ].join(''),
  )
  for (const problem of problems) cli.warn(`under the timer, ${problem}`)
  if (problems.length > 0) cli.say(credentialsAdvice)
  for (const path of temporary) cli.warn(`${path} may be temporary, and the timer fails once an upgrade or a cache cleanup removes it`)
}
