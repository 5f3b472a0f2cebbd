/** The keys of `.leasehold.yml`: how each is read, and its JSON Schema. Any other key is refused. */
import { relativePath } from '../../box/transfer/paths.ts'
import { isMapping } from '../../lib/mapping.ts'
import { unsettable } from '../../lib/shell-variables.ts'
import { oddSpaceIn, oddSpaceNote } from '../../lib/text.ts'
import { thisTree } from '../../model/lease/tree-name.ts'
import { parseServices, servicesSchema } from '../../model/provision/services.ts'
import type { Install, RepoOptions } from '../../model/repo/defaults.ts'
import { autoPorts, invalidPort, parsePort } from '../../model/repo/ports.ts'
import { switchOf } from '../../model/settings/sweep.ts'
import { bytes, excludePattern, gigabytes, wholeSeconds } from '../settings/values.ts'

interface Key {
  /** @param value with every scalar as a string. @throws with the problem */
  read: (value: unknown) => unknown
  schema: object
}

const refuse = (problem: string): never => {
  throw new Error(problem)
}

const scalar = (value: unknown): string =>
  typeof value === 'string' && !value.includes('\0') ? value : refuse('expected a string. Quote a value that contains ": ", "[" or "{"')

const word = (value: unknown): string => {
  const text = scalar(value).trim()
  return /^[\x20-\x7e]+$/.test(text) ? text : refuse(`${JSON.stringify(value)} is empty or not ASCII${oddSpaceNote(value)}`)
}

const list = (value: unknown): string[] => (Array.isArray(value) ? value : [value]).map(scalar)

const boolean = (value: unknown, expected = 'true or false'): boolean =>
  switchOf(word(value)) ?? refuse(`expected ${expected}, not ${JSON.stringify(value)}`)

/** `NAME=VALUE` sets a variable, and `NAME` forwards it. */
export const variablesOf = (entries: readonly string[]): Record<string, string | null> =>
  Object.fromEntries(entries.map((entry) => entry.split(/=(.*)/s)).map(([name = '', value = null]) => [name, value]))

const variables = (value: unknown): RepoOptions['env'] => {
  const found = isMapping(value) ? value : variablesOf(list(value))
  for (const [name, text] of Object.entries(found)) {
    if (unsettable({ [name]: text === null ? '' : scalar(text) }) !== null)
      refuse(`${JSON.stringify(name)} is not a variable name: use letters, digits and _`)
    if (/^(LEASEHOLD_|_lh_)/.test(name)) refuse(`a repository cannot set or forward ${name}. Remove it, or pass it with --env`)
  }
  return found as RepoOptions['env']
}

const downloadPath = (path: string): string =>
  relativePath(path) ?? refuse(`${JSON.stringify(path)} must be below the command's working folder, without ".." or a leading "/"`)

const command = (value: unknown): RepoOptions['run'] => {
  const words = list(value)
  if (!words[0]?.trim()) refuse('the command is empty')
  const space = oddSpaceIn(words[0]?.replaceAll(/'[^']*'|"[^"]*"/g, '') ?? '')
  if (space !== null) refuse(`the command contains ${space}, which does not separate words. Replace it, or put it in quotes`)
  return Array.isArray(value) ? words : words[0]
}

const repositoryFile = (path: string): string =>
  (path.includes('\n') ? null : relativePath(path)) ??
  refuse(`${JSON.stringify(path)} must be below the repository's root, without ".." or a leading "/"`)

const install = (value: unknown): Install | false => {
  const expected = 'expected false, or a mapping such as { run: npm ci, files: [package-lock.json] }'
  if (!isMapping(value)) return typeof value === 'string' && switchOf(value) === false ? false : refuse(expected)
  const { run, files, ...rest } = value as Record<string, unknown>
  const [unknown] = Object.keys(rest)
  if (unknown !== undefined) refuse(`unknown key "${unknown}"; the keys are run, files`)
  if (run == null || files == null) refuse(expected)
  return { run: command(run) ?? '', files: list(files).map(repositoryFile) }
}

/** How the keys that only a job can have are written. */
export const jobKeyForms = {
  run: '"run: COMMAND"',
  description: '"description: TEXT"',
  envFrom: '"envFrom: .env", or a list of files',
  syncBack: '"syncBack: true"',
  watch: '"watch: true", which covers every synced file; "exclude" leaves paths out',
  ports: '"ports: [3000]", with PORT, LOCAL:PORT, :PORT or auto',
}

const refuseForm = (name: keyof typeof jobKeyForms, problem: string): never => refuse(`${problem}. In a job, write ${jobKeyForms[name]}`)

const hasMapping = (value: unknown): boolean => [value].flat().some(isMapping)

const watch = (value: unknown): boolean =>
  (typeof value === 'string' ? switchOf(word(value)) : null) ?? refuseForm('watch', 'expected true or false')

const envFrom = (value: unknown): string[] =>
  hasMapping(value) ? refuseForm('envFrom', 'expected a path') : list(value).map(repositoryFile)

const ports = (value: unknown): string[] | undefined => {
  if (hasMapping(value)) refuseForm('ports', "a port is not a mapping; Compose's published is LOCAL, and its target is PORT")
  const texts = list(value).map((text) => (text === autoPorts || parsePort(text) ? text : refuse(`${invalidPort(text)}, or auto`)))
  return texts.length === 0 ? undefined : texts
}

const key = (read: Key['read'], description: string, shape: object = { type: 'string' }): Key => ({
  read,
  schema: { ...shape, description },
})
const strings = { type: ['array', 'string'], items: { type: 'string' } }
const scalars = ['string', 'number', 'boolean']
const commandShape = { type: ['array', ...scalars], items: { type: scalars } }

export const defaultKeys = {
  backend: key(word, "The backend. Default: the project's default backend."),
  provider: key((value) => word(value).toLowerCase(), 'The provider, instead of a backend.'),
  fleet: key(word, 'Take a ready box from this fleet.'),
  type: key(word, 'The instance type.'),
  image: key(word, 'The machine or container image.'),
  region: key(word, "One of the backend's regions."),
  disk: key((value) => gigabytes(word(value)), 'The boot disk size in GB.', { type: ['integer', 'string'] }),
  spot: key(boolean, 'Use spot capacity.', { type: 'boolean' }),
  workdir: key(scalar, "The working folder of a Docker box, which starts with the image's files there."),
  user: key(word, 'The user of a Docker box: NAME, UID or UID:GID.', { type: ['string', 'integer'] }),
  // With a name, a file could enter another repository's box.
  reuse: key(
    (value) =>
      word(value).toLowerCase() === 'worktree'
        ? 'worktree'
        : boolean(value, 'true, false or worktree (only --reuse can give a name)') && thisTree,
    'Keep one box for each work tree and branch, or with worktree one for all its branches. It is ignored in CI.',
    { enum: [true, false, 'worktree'] },
  ),
  services: key(
    (value) => (typeof value === 'string' && switchOf(value) === false ? false : parseServices(value)),
    'Containers beside a Docker box, such as a database, by name. A job can replace them, or say false.',
    { anyOf: [{ const: false }, servicesSchema] },
  ),
  ttl: key((value) => wholeSeconds(scalar(value)), 'The maximum lifetime, such as 2h.'),
  idle: key((value) => wholeSeconds(scalar(value)), 'The idle timeout, such as 10m.'),
  sync: key(
    (value) => (word(value).toLowerCase() === 'git' ? 'git' : boolean(value, 'true, false or git')),
    'Copy the work tree into the box. With git, git commands work there too.',
    { enum: [true, false, 'git'] },
  ),
  syncLimit: key((value) => bytes(word(value)), 'Refuse to sync a larger work tree, such as 2GB.'),
  exclude: key((value) => list(value).map(excludePattern), 'Paths that are not synced, as in .gitignore.', strings),
  env: key(variables, 'Variables for the command. A name without a value forwards the local value, which needs approval.', {
    ...strings,
    type: ['object', ...strings.type],
    additionalProperties: { type: [...scalars, 'null'] },
  }),
  download: key((value) => list(value).map(downloadPath), 'Paths or patterns to copy out of the box afterwards.', strings),
  install: key(install, 'After a sync, runs the command unless the box has already run it for the same content of these files.', {
    anyOf: [
      { const: false },
      { type: 'object', required: ['run', 'files'], additionalProperties: false, properties: { run: commandShape, files: strings } },
    ],
  }),
} satisfies Partial<Record<keyof RepoOptions, Key>>

export const jobKeys: Record<keyof RepoOptions, Key> = {
  run: key(command, "A shell script, or a list of a program and its arguments. It starts at the repository's root.", commandShape),
  description: key(scalar, 'What the job does.'),
  envFrom: key(envFrom, 'Files of variables in the work tree, such as .env. env and flags override them. It needs approval.', strings),
  syncBack: key(boolean, "Sync, and apply the box's edits to the checkout afterwards. It needs approval.", { type: 'boolean' }),
  watch: key(watch, 'Sync, and keep sending your edits while the command runs.', { type: 'boolean' }),
  ports: key(ports, 'Ports to forward to localhost: PORT, LOCAL:PORT, :PORT, or auto for those of the command. It needs approval.', {
    type: ['array', 'string', 'integer'],
    items: { type: ['string', 'integer'] },
  }),
  ...defaultKeys,
}

export const jobName = /^\w[\w.:-]{0,62}$/

const mappingOf = (keys: Record<string, Key>, more = {}): object => ({
  additionalProperties: false,
  properties: { ...Object.fromEntries(Object.entries(keys).map(([name, { schema }]) => [name, schema])), ...more },
})

/** `scripts/docs.ts` writes it to a file. */
export const repoSchema = (): object => ({
  $schema: 'http://json-schema.org/draft-07/schema#',
  title: '.leasehold.yml',
  type: ['object', 'null'],
  ...mappingOf(defaultKeys, {
    jobs: {
      description: 'Commands for "leasehold run --job NAME". A job can override every default.',
      type: ['object', 'null'],
      propertyNames: { pattern: jobName.source },
      additionalProperties: { type: ['object', 'array', 'string'], required: ['run'], ...mappingOf(jobKeys) },
    },
  }),
})
