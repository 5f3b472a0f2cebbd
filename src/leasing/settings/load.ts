/** Chooses the configuration file: the named one, else the working directory's as far as it is approved, else the user's own. */
import { existsSync, realpathSync } from 'node:fs'
import { basename, dirname, join, resolve } from 'node:path'
import { resolveConfig, shownValue, type SettingName, type Settings } from '../../model/settings/config.ts'
import { definitions } from '../../model/settings/definitions.ts'
import { switchOf } from '../../model/settings/sweep.ts'
import { folderFileUse, keysFromFile, trustOf } from '../../model/settings/trust.ts'
import { findYamlFile, readConfigFile, type ConfigFile } from './config-file.ts'
import { askApproval, isApproved, recordApproval, trustAdvice, type Approval, type Prompter } from './approvals.ts'
import { invalidInput } from '../../box/errors.ts'
import type { Surroundings } from '../caller.ts'
import { readLogin } from './login-file.ts'
import { findCoordinator, isServedAt, localUrl, sameUrl } from '../session.ts'
import { dataOrigin } from './data-origin.ts'

export interface SettingFlags extends Partial<Record<SettingName, string | undefined>> {
  config?: string | undefined
  direct?: boolean | undefined
}

/**
 * What a command does with a file in the working directory that has no approval.
 * `use` and `approve` are for commands that a user starts on purpose with that file. `skip` does not read even an approved one.
 * `refuse` fails where `ask` would ask.
 */
export type Unapproved = 'ask' | 'refuse' | 'ignore' | 'use' | 'approve' | 'skip'

/** Resolves links in the part of the path that exists. */
const realPath = (path: string): string =>
  existsSync(path) || dirname(path) === path ? realpathSync(path) : join(realPath(dirname(path)), basename(path))

const resolveWith = (file: ConfigFile | null, flags: SettingFlags, io: Surroundings): Settings => {
  const result = resolveConfig({
    flags,
    environment: io.environment,
    file,
    home: io.home,
    absolute: (path, from) => {
      const expanded = path === '~' || path.startsWith('~/') ? join(io.home, path.slice(1)) : path
      return resolve(from === 'file' && file ? dirname(file.path) : io.folder, expanded)
    },
  })
  if (!result.ok) throw invalidInput(result.problem)
  return result.settings
}

/** The file's values that need approval, whether or not they are overridden. */
const approvable = (file: ConfigFile | null, io: Surroundings): { settings: Settings; keys: SettingName[] } => {
  const settings = resolveWith(file, {}, { ...io, environment: {} })
  return { settings, keys: keysFromFile(settings).filter((name) => trustOf(settings, name) === 'approval') }
}

/** Covers those values, and the foreign content of the file's data folder. */
const approvalOf = (path: string, file: ConfigFile | null, io: Surroundings): Approval => {
  const { settings, keys } = approvable(file, io)
  const data = keys.includes('data') ? [realPath(settings.data.value), dataOrigin(settings.data.value).foreign] : []
  return { file: join(realPath(dirname(path)), basename(path)), entries: [...keys.map((name) => [name, settings[name].value]), ...data] }
}

/** For a file that Leasehold has just written, which sets nothing. Without the record, commands only ask later. */
export const approveNewFile = (path: string, io: Surroundings): void => void recordApproval(io, approvalOf(path, null, io))

/** The keys whose values the user has already chosen by other means. */
const chosenKeys = (wanted: Settings, own: Settings, folder: string): SettingName[] => {
  const data = wanted.data.value
  // Another data folder has another sign-in, so one that lies elsewhere must not replace the user's coordinator.
  const mayReplace = (): boolean => `${realPath(data)}/`.startsWith(`${realPath(folder)}/`) || findCoordinator(own) === null
  const isOwnData = data !== own.data.value && mayReplace() && dataOrigin(data).isOwn
  const folders = [own.data.value, ...(isOwnData ? [data] : [])]
  const isServed = (url: string): boolean => folders.some((one) => isServedAt(one, url))
  const isSignedIn = (url: string): boolean => folders.some((one) => sameUrl(readLogin(one)?.url, url))
  const url = wanted.url.value
  const isKnownUrl = url !== null && url !== 'none' && (isServed(url) || isSignedIn(url) || sameUrl(findCoordinator(own)?.url, url))
  return [
    ...(isOwnData ? (['data'] as const) : []),
    ...(isKnownUrl ? (['url'] as const) : []),
    ...(isServed(localUrl(wanted)) ? (['host', 'port'] as const) : []),
  ]
}

const describe = (name: SettingName, settings: Settings): string => {
  if (definitions[name].mapping) return name
  const foreign = name === 'data' ? dataOrigin(settings.data.value).foreign.map((one) => one.split(' ')[0]) : []
  const note = foreign.length === 0 ? '' : `; your Leasehold did not create its ${foreign.join(', ')}`
  return `${name} (${shownValue(name, settings[name].value)}${note})`
}

const withKeys = (own: Settings, wanted: Settings, keys: readonly SettingName[]): Settings => ({
  ...own,
  ...Object.fromEntries(keys.map((name) => [name, wanted[name]])),
})

/** It leaves out the file's address, which may be an attacker's. @param others the other keys that need approval */
const urlAdviceForCi = (path: string, others: readonly SettingName[], trustFlag: string): string => {
  const advice = `${path} sets url, which needs approval. In CI, set LEASEHOLD_URL to your coordinator's address, so that no commit can send the token elsewhere`
  return others.length === 0 ? advice : `${advice}. The file also sets ${others.join(', ')}: for that, ${trustAdvice(trustFlag)}`
}

const chooseSettings = async (caller: Prompter, { config, direct, ...flags }: SettingFlags, unapproved: Unapproved): Promise<Settings> => {
  const { io } = caller
  const named = config ?? (io.environment['LEASEHOLD_CONFIG'] || undefined)
  if (named !== undefined) {
    const file = await readConfigFile(resolve(io.folder, named))
    if (file === null) throw invalidInput(`${named}: no such file${config === undefined ? ' (from LEASEHOLD_CONFIG)' : ''}`)
    return resolveWith(file, flags, io)
  }
  const ownFolder = join(io.home, '.config', 'leasehold')
  const findOwn = (): string | null => findYamlFile(ownFolder, 'leasehold', caller.warnOnce)
  const readOwn = async (path = findOwn()): Promise<Settings> => resolveWith(path === null ? null : await readConfigFile(path), flags, io)
  if (unapproved === 'skip') return readOwn()
  const path = findYamlFile(io.folder, 'leasehold', caller.warnOnce)
  if (path === null || realPath(io.folder) === realPath(ownFolder)) return readOwn()

  const file = await readConfigFile(path)
  const wanted = resolveWith(file, flags, io)
  const trustFlag = `--config ${basename(path)}`
  // An approval covers the names of the packages, but not their code.
  if (keysFromFile(wanted).includes('providerPackages'))
    throw invalidInput(
      `${wanted.providerPackages.origin}: providerPackages runs code, so it is not read from the working directory. If you trust the file, pass ${trustFlag}, but never for untrusted pull requests`,
    )
  if (unapproved === 'use') return wanted
  const approval = approvalOf(path, file, io)
  // A service's user may have no home folder to record it in, and then runs no other commands either.
  if (unapproved === 'approve') recordApproval(io, approval)
  if (unapproved === 'approve' || isApproved(io, approval)) return wanted

  const own = await readOwn()
  // Direct mode contacts no coordinator, so the file's url has no effect.
  const asked = direct ? withKeys(wanted, own, ['url']) : wanted
  const use = folderFileUse({ wanted: asked, own, chosen: chosenKeys(wanted, own, io.folder) })
  if (use.kind === 'use') return withKeys(own, wanted, use.keys)
  if (unapproved === 'ignore') return own
  const otherKeys = use.keys.filter((name) => name !== 'url')
  if (isCi(io.environment) && !io.ask && use.keys.includes('url')) throw invalidInput(urlAdviceForCi(path, otherKeys, trustFlag))
  const { settings, keys } = approvable(file, io)
  const request = `${path} sets these keys: ${keys.map((name) => describe(name, settings)).join(', ')}`
  const { ask: _, ...withoutTerminal } = io
  const prompter = unapproved === 'refuse' ? { ...caller, io: withoutTerminal } : caller
  await askApproval(prompter, approval, { request, trustFlag, ignoreFlag: `--config ${findOwn() ?? '/dev/null'}` })
  return wanted
}

export const loadNamedPackages = async ({ value: packages, origin }: Settings['providerPackages']): Promise<void> => {
  if (packages === null) return
  const [, namedIn = null] = /^file (.*):\d+$/s.exec(origin) ?? []
  const names = packages.split(',').map((name) => name.trim())
  const { loadProviderPackages } = await import('./provider-packages.ts')
  await loadProviderPackages(names, origin, namedIn)
}

/** Flags override the environment, which overrides the file. @throws a usage error for an invalid or unapproved setting */
export const loadSettings = async (caller: Prompter, flags: SettingFlags, unapproved: Unapproved): Promise<Settings> => {
  const settings = await chooseSettings(caller, flags, unapproved)
  await loadNamedPackages(settings.providerPackages)
  return settings
}

export const isCi = (environment: Readonly<Record<string, string | undefined>>): boolean =>
  Boolean(environment['CI']) && switchOf(environment['CI'] ?? '') !== false
