/** Fills in the flags of `run` and `warmup` from `.leasehold.yml`. */
import { existsSync, realpathSync } from 'node:fs'
import { isAbsolute, join, relative } from 'node:path'
import type { Command } from 'commander'
import type { Confinement } from '../../box/transfer/confine.ts'
import { repositoryRoot } from '../../lib/git-root.ts'
import { printable } from '../../lib/printable.ts'
import { thisTree } from '../../model/lease/tree-name.ts'
import { withArguments } from '../../model/repo/job-command.ts'
import {
  forwardedBy,
  type Install,
  layered,
  leaseKeys,
  partialTestJob,
  remaining,
  without,
  type RepoOptions,
} from '../../model/repo/defaults.ts'
import { isCi } from '../../leasing/settings/load.ts'
import { findYamlFile } from '../../leasing/settings/config-file.ts'
import { runsCode } from '../../model/repo/trust.ts'
import { idleSeconds } from '../leasing/request.ts'
import type { Cli, Flags } from '../support/cli.ts'
import { usageError } from '../support/errors.ts'
import { type Approve, approverOf } from './approval.ts'
import { readRepoFile, type RepoFile } from '../../leasing/repo/file.ts'
import { defaultKeys, variablesOf } from '../../leasing/repo/keys.ts'
import { readJobEnvFiles, warnOfReferences } from './variables.ts'

export const withRepoOptions = (command: Command): Command =>
  command
    .optionsGroup("Defaults from the repository's .leasehold.yml (flags win):")
    .option('--trust', "approve this file, and the working directory's leasehold.yml, for this call")
    .option('--no-spot', "ignore the file's spot; --on-demand also overrides the backend's")
    .option('--no-reuse', "ignore the file's reuse, and take a new box")
    .option('--no-defaults', 'ignore the file')

export interface Defaulted {
  flags: Flags
  words: string[]
  /** Missing if no file applies. */
  approve?: Approve | undefined
  /** Where a job starts. */
  startFolder?: string
  /** The downloads are defaults. They apply to every command, and most commands do not produce these files. */
  downloadsAreOptional?: boolean
  /** Set if the downloads are the file's, and it is not trusted. */
  confinement?: Confinement | undefined
  /** The file's downloads, which `--detach` cannot fetch. */
  skippedDownloads?: string[] | undefined
  /** The file gives the command `watch`, which `--detach` drops. */
  isServer?: boolean
  install?: Install | undefined
  skipsInstall?: boolean
  /** The names of the file's jobs. */
  jobs?: string[]
}

const jobFlags = ['syncBack', 'watch', 'ports']

const givenIn = (flags: Flags): RepoOptions => {
  const sync = flags['syncGit'] ? 'git' : flags['sync']
  const install = flags['install'] === false ? false : undefined
  const spot = flags['spot'] ?? (flags['onDemand'] ? false : undefined)
  const env = variablesOf((flags['env'] as string[] | undefined) ?? [])
  const all = { ...flags, spot, install, idle: idleSeconds(flags), sync, env, ports: flags['port'] }
  return Object.fromEntries(
    Object.entries(all).filter(([key, value]) => (key in defaultKeys || jobFlags.includes(key)) && value !== undefined),
  )
}

const jobOf = (file: string, { jobs }: RepoFile, name: string): RepoOptions => {
  const job = jobs.get(name)
  if (job) return job
  const partial = name === 'test' ? jobs.get(partialTestJob) : undefined
  if (partial) {
    const omissions = partial.description ? ` ${printable(partial.description)}.` : ''
    const next = `Run the others with "leasehold run --job ${partialTestJob}", or add the missing tests and rename that job to test`
    throw usageError(`${file} has no job "test", because its job ${partialTestJob} runs only some of the tests.${omissions} ${next}`)
  }
  const known = [...jobs].map(([one, { description }]) => (description ? `${one} (${description})` : one))
  throw usageError(`${file} has no job "${name}"; ${known.length === 0 ? 'add it under "jobs:"' : `its jobs are ${known.join(', ')}`}`)
}

/** Further arguments are appended, as by `npm run`. */
const commandOf = (run: string | string[], name: string, more: string[]): string[] => {
  if (Array.isArray(run)) return [...run, ...more]
  const script = more.length === 0 ? run : withArguments(run)
  if (script !== null) return ['sh', '-ec', script, name, ...more]
  throw usageError(
    `job ${name} does not end in a simple command, so arguments cannot be appended. Omit them, or change the job's last line`,
  )
}

/** A job starts at the root, where a path from the caller's subfolder names another file, or none. */
const warnOfLocalPaths = (cli: Cli, root: string, words: string[]): void => {
  const subfolder = relative(root, realpathSync(cli.io.folder))
  if (subfolder === '') return
  for (const word of words) {
    const path = word.replace(/^--?[\w-]+=/, '')
    // Test runners accept a line number, a test's name or a pattern after a path.
    const file = path.replace(/:.*|[^/]*\*.*|\.{3}$/, '')
    if (file !== '' && !isAbsolute(file) && existsSync(join(root, subfolder, file)))
      cli.warn(`the job starts at the repository's root, not in ${subfolder}; for ${path} in this folder, pass ./${join(subfolder, path)}`)
  }
}

const unusedKeys = (flags: Flags, command: 'run' | 'warmup', syncs: boolean): string[] => {
  if (command === 'warmup') return Object.keys(without(defaultKeys, leaseKeys))
  return [
    ...(flags['id'] === undefined ? [] : leaseKeys),
    ...(flags['detach'] ? ['idle', 'download'] : []),
    ...(syncs ? [] : ['exclude', 'syncLimit', 'install', 'syncBack', 'watch']),
  ]
}

const exclusions = [
  { flag: 'detach', value: true, typed: '--detach', keys: ['watch', 'ports'] },
  { flag: 'syncBack', value: true, typed: '--sync-back', keys: ['watch'] },
  { flag: 'watch', value: true, typed: '--watch', keys: ['syncBack'] },
  { flag: 'sync', value: false, typed: '--no-sync', keys: ['watch', 'syncBack'] },
] as const

/** The job's keys that a typed flag excludes. Says so for each. */
const overriddenKeys = (cli: Cli, flags: Flags, job: RepoOptions): string[] =>
  exclusions.flatMap(({ flag, value, typed, keys }) => {
    const found = flags[flag] === value ? keys.filter((key) => job[key]) : []
    const instead = found.includes('ports') ? '; forward a port with "leasehold tunnel LEASE PORT"' : ''
    if (found.length > 0) cli.say(`${typed} overrides the job's ${found.join(' and ')}${instead}`)
    return found
  })

/** @throws a usage error if the file is invalid or has no such job */
export const applyRepoFile = async (cli: Cli, command: 'run' | 'warmup', flags: Flags, words: string[] = []): Promise<Defaulted> => {
  const name = flags['job'] as string | undefined
  if (flags['syncBack'] && flags['sync'] === false) throw usageError('--sync-back cannot be combined with --no-sync')
  if (flags['watch'] && flags['sync'] === false) throw usageError('--watch cannot be combined with --no-sync')
  if (flags['defaults'] === false && name !== undefined) throw usageError('--job cannot be combined with --no-defaults')
  const plain = { flags: flags['reuse'] === false ? without(flags, ['reuse']) : flags, words }
  if (flags['defaults'] === false) return plain
  const root = repositoryRoot(cli.io.folder)
  const file = findYamlFile(root, '.leasehold', cli.warn)
  if (file === null && name !== undefined) throw usageError(`--job needs ${root}/.leasehold.yml: write one with "leasehold init --repo"`)
  if (file === null) return plain
  const content = await readRepoFile(file)
  const job = name === undefined ? {} : jobOf(file, content, name)
  if (name !== undefined) warnOfLocalPaths(cli, root, words)
  const [wanted, given] = [layered(content.defaults, job), givenIn(flags)]
  const syncs = Boolean(given.sync ?? (wanted.sync || wanted.syncBack || given.syncBack || wanted.watch || given.watch))
  const onlySyncsBack = given.syncBack && name === undefined && words.length === 0
  // The slug gives such a job a box of its own, which `logs --stop` must be able to release.
  const isNamedJob = flags['detach'] && flags['slug'] !== undefined && !flags['replace'] && !wanted.watch
  const applied = without(remaining(wanted, given), [
    ...unusedKeys(flags, command, syncs),
    ...overriddenKeys(cli, flags, job),
    // A CI job's checkout is not used again, so its box would only wait to expire.
    ...(isCi(cli.io.environment) || isNamedJob ? ['reuse'] : []),
    ...(onlySyncsBack ? ['download', 'env', 'install'] : []),
  ])
  const unset = forwardedBy(applied).find((one) => cli.io.environment[one] === undefined)
  if (unset !== undefined) throw usageError(`${file} forwards ${unset}, which is not set here: export it, or pass --env ${unset}=VALUE`)
  warnOfReferences(cli, file, applied)
  const fromFiles = await readJobEnvFiles(cli, root, applied)
  const { env = {}, sync, run, exclude, install, description: _, ...merged } = layered(applied, given)
  return {
    flags: {
      ...flags,
      ...merged,
      reuse: (given.reuse ?? (applied.reuse && thisTree)) || undefined,
      reuseScope: wanted.reuse === 'worktree' ? 'worktree' : undefined,
      isRepositorysImage: applied.image !== undefined,
      isRepositorysIdle: applied.idle !== undefined,
      ...(exclude?.length ? { exclude } : {}),
      sync: command === 'run' && syncs && sync !== 'git',
      syncGit: sync === 'git',
      env: [...fromFiles.entries, ...Object.entries(env).map(([one, value]) => (value === null ? one : `${one}=${value}`))],
    },
    downloadsAreOptional: (applied.download !== undefined || flags['detach'] === true) && job.download === undefined,
    confinement: applied.download && !flags['trust'] ? { workTree: root, reads: runsCode(applied) ? 'anywhere' : 'work-tree' } : undefined,
    skippedDownloads: flags['detach'] ? wanted.download : undefined,
    isServer: Boolean(wanted.watch),
    install: install || undefined,
    skipsInstall: install === false,
    jobs: [...content.jobs.keys()],
    ...(name === undefined ? {} : { startFolder: root }),
    words: run === undefined ? words : commandOf(run, name ?? '', words),
    approve: approverOf(cli, flags, {
      file,
      wanted,
      applied: { ...applied, envFiles: fromFiles.files },
      secrets: { names: forwardedBy(given), files: (flags['envFrom'] as string[] | undefined) ?? [] },
    }),
  }
}
