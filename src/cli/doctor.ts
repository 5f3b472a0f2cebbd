/** `leasehold doctor`: what works and what does not, with a remedy each; local checks first, then the coordinator's or, without one, those of direct leases. */
import { accessSync, constants, statSync } from 'node:fs'
import type { Command } from 'commander'
import { counted } from '../lib/counted.ts'
import { isLinux } from '../lib/host.ts'
import type { Gap } from '../model/lease/limit-gaps.ts'
import type { Settings } from '../model/settings/config.ts'
import { parseProjects, projectDrift } from '../model/settings/declared.ts'
import { unknownVariables, unknownVariableText } from '../model/settings/environment.ts'
import { ignoredInDirectMode } from '../model/settings/ineffective.ts'
import type { DoctorCheck, ProjectView } from '../model/wire/index.ts'
import { openClaims } from '../store/claims.ts'
import { rehearsalChecks } from './backend-test/rehearsal/unfinished.ts'
import { act, type Cli } from './support/cli.ts'
import { asCliError, exitCodes, messageOf, usageError } from './support/errors.ts'
import { ApiError, type Client } from './support/http.ts'
import { examples, withConnection, withJson } from './support/options.ts'
import { isCloud, providerNames } from '../providers/registry.ts'
import { findCoordinator, readAdminToken } from '../leasing/session.ts'
import { stateStyle } from './output/text.ts'

export const define = (command: Command, cli: Cli): void => {
  command.option('--provider <provider>', 'in direct mode, check only this provider (default: all providers used from this machine)')
  withJson(withConnection(command))
  examples(command, 'doctor', 'doctor --json', 'doctor --direct --provider docker')
  act(command, async (flags) => {
    const settings = await cli.settings(flags)
    const provider = flags['provider'] as string | undefined
    const direct = flags['direct'] === true || !hasCoordinator(settings)
    if (provider !== undefined && !direct) throw usageError('--provider only applies to direct mode: add --direct or omit --provider')
    const checks = [
      ...localChecks(settings),
      environmentCheck(cli),
      ...(await cli.waiting(flags, 'Running checks', direct ? directChecks(cli, settings, provider) : coordinatorChecks(cli, settings))),
    ]
    if (checks.some(({ level }) => level === 'error')) cli.exitCode = exitCodes.failure
    cli.list(
      flags,
      checks,
      [
        { title: 'LEVEL', cell: (one) => one.level, style: (one) => stateStyle(one.level) },
        { title: 'CHECK', cell: (one) => one.name },
        { title: 'MESSAGE', cell: (one) => (one.remedy === null ? one.message : `${one.message} → ${one.remedy}`) },
      ],
      'nothing to check',
    )
  })
}

const good = (name: string, message: string): DoctorCheck => ({ name, level: 'ok', message, remedy: null })

const limitCheck = (gap: Gap): DoctorCheck => ({ name: 'limits', level: 'warning', ...gap })

const localChecks = (settings: Settings): DoctorCheck[] => [
  dataCheck(settings.data.value),
  tokenCheck(settings.data.value),
  claimsCheck(settings.data.value),
  ...rehearsalChecks(settings),
]

const environmentCheck = (cli: Cli): DoctorCheck => {
  const name = 'local environment'
  const unknown = unknownVariables(cli.io.environment, providerNames)
  if (unknown.length === 0) return good(name, 'no unknown LEASEHOLD_ variables')
  return { name, level: 'warning', message: unknown.map(unknownVariableText).join('; '), remedy: 'correct or unset the variable' }
}

const dataCheck = (folder: string): DoctorCheck => {
  const name = 'local data folder'
  const stat = statSync(folder, { throwIfNoEntry: false })
  if (!stat) return good(name, `${folder} does not exist yet; it is created on first use`)
  try {
    accessSync(folder, constants.R_OK | constants.W_OK | constants.X_OK)
  } catch {
    return {
      name,
      level: 'error',
      message: `${folder} is not readable and writable`,
      remedy: 'change its owner to your user, or set LEASEHOLD_DATA to another folder',
    }
  }
  if ((stat.mode & 0o077) === 0) return good(name, folder)
  return { name, level: 'warning', message: `${folder} is accessible to other users`, remedy: `chmod 700 ${folder}` }
}

const tokenCheck = (data: string): DoctorCheck => {
  const name = 'local admin token'
  const admin = readAdminToken(data)
  if (admin.kind === 'none') return good(name, `${admin.file} does not exist: no coordinator has used this data folder`)
  if (admin.kind === 'unreadable')
    return { name, level: 'error', message: admin.why, remedy: 'run as the user who started the coordinator, or set LEASEHOLD_TOKEN' }
  if ((statSync(admin.file).mode & 0o077) === 0) return good(name, admin.file)
  return {
    name,
    level: 'error',
    message: `${admin.file} is readable by other users`,
    remedy: `chmod 600 ${admin.file}, and replace the token`,
  }
}

const claimsCheck = (data: string): DoctorCheck => {
  const { claims, problems, problemsOmitted } = openClaims(data).list()
  const bad = problems.length + problemsOmitted
  if (bad === 0) return good('local claims', counted(claims.length, 'local claim'))
  return {
    name: 'local claims',
    level: 'warning',
    message: `${counted(bad, 'claim file')} cannot be read`,
    remedy: 'see "leasehold admin claims list"',
  }
}

/** A coordinator with invalid settings counts too: its own check reports them. */
const hasCoordinator = (settings: Settings): boolean => {
  try {
    return findCoordinator(settings) !== null
  } catch {
    return true
  }
}

const platformCheck: DoctorCheck = {
  name: 'platform',
  level: 'warning',
  message: `the default provider, process, needs Linux; this platform is ${process.platform}`,
  remedy: `pass --provider to run and doctor: ${providerNames.filter((name) => name === 'docker' || isCloud(name)).join(', ')}`,
}

const directChecks = async (cli: Cli, settings: Settings, provider: string | undefined): Promise<DoctorCheck[]> => {
  try {
    const { direct } = await cli.direct(settings)
    const platform = isLinux || provider !== undefined ? [] : [platformCheck]
    return [
      good('coordinator', 'none (direct mode)'),
      ...platform,
      ...ignoredInDirectMode(settings).map(limitCheck),
      ...(await direct.doctor(provider)),
    ]
  } catch (error) {
    if (error instanceof ApiError && error.status === 400) throw error
    const remedy = `check that your user can read and write ${settings.data.value} and that its database is not corrupt`
    return [{ name: 'direct leases', level: 'error', message: messageOf(error), remedy }]
  }
}

/** The limits in this machine's settings that the coordinator does not have. */
const unappliedProjects = async (client: Client, { projects: setting }: Settings): Promise<Gap[]> => {
  if (setting.value === null) return []
  const { projects } = await client.get<{ projects: ProjectView[] }>('/v1/projects')
  const remedy = `the coordinator reads only its own configuration, when it starts: restart it with this one (${setting.origin})`
  return parseProjects(setting.value).flatMap((declared) => {
    const found = projects.find(({ name }) => name === declared.name)
    const drifts = found ? projectDrift({ monthlyCap: null, ...found }, declared) : ['it does not exist, or this token cannot read it']
    const messages = drifts.map((drift) => `project "${declared.name}": ${drift}`)
    return messages.map((message) => ({ message, remedy }))
  })
}

const coordinatorChecks = async (cli: Cli, settings: Settings): Promise<DoctorCheck[]> => {
  const name = 'coordinator'
  try {
    const { client } = await cli.connect(settings)
    const { checks } = await client.get<{ checks: DoctorCheck[] }>('/v1/doctor', { deadlineMs: 60_000 })
    return [good(name, client.url), ...checks, ...(await unappliedProjects(client, settings)).map(limitCheck)]
  } catch (error) {
    return [{ name, level: 'error', ...troubleOf(error) }]
  }
}

const troubleOf = (error: unknown): { message: string; remedy: string } => {
  const expected = asCliError(error)
  if (expected === null) return { message: messageOf(error), remedy: 'see "leasehold admin config"' }
  if (error instanceof ApiError && error.status === 401)
    return {
      message: error.what,
      remedy: 'the token may have expired or been revoked: set LEASEHOLD_TOKEN to a valid one; see "leasehold admin config"',
    }
  if (error instanceof ApiError && error.status === 403)
    return { message: error.what, remedy: 'the token lacks permission: use one with the operator or admin role' }
  if (error instanceof ApiError) return { message: error.what, remedy: "see the coordinator's log" }
  return { message: expected.what, remedy: expected.remedy ?? 'see "leasehold admin config"' }
}
