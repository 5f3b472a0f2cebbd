/** Reads a repository's `.leasehold.yml`, which is not trusted. */
import { statSync } from 'node:fs'
import { repositoryRoot } from '../../lib/git-root.ts'
import { isMapping } from '../../lib/mapping.ts'
import { nearest } from '../../lib/nearest.ts'
import type { RepoOptions } from '../../model/repo/defaults.ts'
import { settingNames } from '../../model/settings/config.ts'
import { findYamlFile, readYamlFile } from '../settings/config-file.ts'
import { invalidInput } from '../../box/errors.ts'
import { messageOf } from '../../client/errors.ts'
import { defaultKeys, jobKeyForms, jobKeys, jobName } from './keys.ts'

export interface RepoFile {
  defaults: RepoOptions
  jobs: Map<string, RepoOptions>
}

const userOnly = new Set([...settingNames, 'keep', 'keepOnFailure', 'downloadTo', 'download-to', 'config', 'trust'])

/** The names that flags and Compose have for a job's keys. */
const otherNames = new Map([
  ...['port', 'expose', 'target', 'published'].map((name) => [name, 'ports'] as const),
  ...['env-from', 'env_from', 'env_file', 'envFile'].map((name) => [name, 'envFrom'] as const),
  ['develop', 'watch'],
  ['command', 'run'],
])

const whyUnknown = (name: string, known: string[]): string => {
  const [meant, form] = Object.entries(jobKeyForms).find(([one]) => one === (otherNames.get(name) ?? name)) ?? []
  if (meant !== undefined)
    return `${meant === name ? `"${name}" belongs in a job` : `unknown key "${name}"`}. Under jobs.NAME, write ${form}`
  if (userOnly.has(name)) return `a repository cannot set "${name}". Remove it, and use a flag or your own leasehold.yml`
  const near = nearest(name.toLowerCase(), known)
  return `unknown key "${name}"; ${near === null ? `the keys are ${known.join(', ')}` : `did you mean ${near}?`}`
}

/** @throws a usage error with the line and the cause */
export const readRepoFile = async (file: string): Promise<RepoFile> => {
  if (!statSync(file).isFile()) throw invalidInput(`${file} is not a regular file: replace it, or pass --no-defaults`)
  const document = await readYamlFile(file)
  const refuse = (path: string[], problem: string): never => {
    throw invalidInput(`${file}:${document?.spotOf(path, 'key').line}: ${problem}`)
  }
  const readOptions = (entries: object, at: string[], keys: Partial<typeof jobKeys>): RepoOptions => {
    const options: Record<string, unknown> = {}
    for (const [name, value] of Object.entries(entries)) {
      const path = [...at, name]
      if (!Object.hasOwn(keys, name)) refuse(path, whyUnknown(name, [...Object.keys(keys), ...(at.length === 0 ? ['jobs'] : [])]))
      try {
        if (value !== null) options[name] = keys[name as keyof RepoOptions]?.read(value)
      } catch (error) {
        refuse(path, `${path.join('.')}: ${messageOf(error)}`)
      }
    }
    return options
  }
  const readJob = ([name, value]: [string, unknown]): [string, RepoOptions] => {
    const at = ['jobs', name]
    if (!jobName.test(name)) refuse(at, `${JSON.stringify(name)} is not a job name: use up to 63 letters, digits and _ . : -`)
    const job = readOptions(isMapping(value) ? value : { run: value }, at, jobKeys)
    if (job.watch && job.syncBack) refuse(at, `job ${name} cannot have both watch and syncBack: remove one`)
    return job.run === undefined ? refuse(at, `job ${name} has no command: add "run: COMMAND"`) : [name, job]
  }
  const { jobs = null, ...rest } = (document?.value ?? {}) as Record<string, unknown>
  const defaults = readOptions(rest, [], defaultKeys)
  if (jobs !== null && !isMapping(jobs)) return refuse(['jobs'], 'jobs: expected a mapping of names to jobs')
  return { defaults, jobs: new Map(Object.entries(jobs ?? {}).map(readJob)) }
}

/** Of the repository that contains the folder. */
export const readDefaults = async (
  folder: string,
  warn: (text: string) => void,
): Promise<{ file: string | null; defaults: RepoOptions }> => {
  const file = findYamlFile(repositoryRoot(folder), '.leasehold', warn)
  return { file, defaults: file === null ? {} : (await readRepoFile(file)).defaults }
}
