/** `leasehold init`. */
import { lstatSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { basename, dirname, join, resolve } from 'node:path'
import { fileURLToPath } from 'node:url'
import { Option, type Command } from 'commander'
import { findIgnoredEnvFiles, ignoredEnvText } from '../box/tree/ignored-env.ts'
import { repositoryRoot } from '../lib/git-root.ts'
import { makeFolder } from '../lib/make-folder.ts'
import { missingIn, verdictLine, verdictOf } from '../model/repo/starter/notes.ts'
import { keysFromFile } from '../model/settings/trust.ts'
import { printable } from './output/text.ts'
import { hideFromPrettier, withEnvFromComment, withStarter } from './repo/starter.ts'
import { act, type Cli, type Flags } from './support/cli.ts'
import { CliError, messageOf, usageError } from './support/errors.ts'
import { examples, withJson } from './support/options.ts'
import { packageFile } from '../lib/package.ts'

export const define = (command: Command, cli: Cli): void => {
  command
    .description(
      'Write a commented configuration file, and beside it a JSON Schema for editors. An existing configuration is never overwritten.',
    )
    .argument('[file]', 'the configuration file (default: leasehold.yml); with --skill, a folder of skills')
    .option(
      '--repo',
      "write .leasehold.yml, with defaults and jobs for run, at the repository's root; a lockfile there adds an install command and a test job",
    )
    .addOption(
      new Option(
        '--provider <provider>',
        "with --repo, draft the image, services and test job from the repository's files and GitHub workflow, and write no schema",
      )
        .choices(['docker'])
        .conflicts(['skill', 'schemaOnly']),
    )
    .addOption(
      new Option('--skill', "install a skill for coding agents in the repository's .agents/skills and .claude/skills").conflicts([
        'repo',
        'schemaOnly',
      ]),
    )
    .addOption(
      new Option(
        '--timer',
        'write a systemd user timer, or on macOS a launchd agent, that runs cleanup --overdue; installs nothing',
      ).conflicts(['repo', 'provider', 'skill', 'schemaOnly']),
    )
    .option('--data <folder>', 'with --timer, the data folder')
    .option('--config <file>', 'with --timer, the configuration file')
    .option('--schema-only', 'write only the schema, for example after an upgrade')
  examples(
    withJson(command),
    'init',
    'init /etc/leasehold/leasehold.yml',
    'init --schema-only',
    'init --repo',
    'init --repo --provider docker',
    'init --skill',
    'init --timer',
  )
  act(command, (flags, name?: string) => {
    if (flags['timer']) return initTimer(cli, flags, name)
    if (flags.data ?? flags.config)
      throw usageError('--data and --config need --timer. To choose the file to write, run "leasehold init FILE"')
    return (flags['skill'] ? installSkill : writeConfig)(cli, flags, name)
  })
}

const exists = (file: string): boolean => lstatSync(file, { throwIfNoEntry: false }) !== undefined

const packaged = (path: string): string => readFileSync(packageFile(path), 'utf8')

/** Replaces a link instead of writing through it, because the folder may be someone else's repository. */
const install = (content: string, file: string): void => {
  try {
    makeFolder(dirname(file))
    rmSync(file, { force: true })
    writeFileSync(file, content, { flag: 'wx' })
  } catch (error) {
    throw new CliError(`could not write to ${dirname(file)}: ${messageOf(error)}. Choose a writable folder`)
  }
}

const initTimer = async (cli: Cli, flags: Flags, name: string | undefined): Promise<void> => {
  if (name !== undefined) throw usageError('--timer takes no file: it writes into the data folder. Name a configuration file with --config')
  const { writeTimer } = await import('./timer/write.ts')
  await writeTimer(cli, flags, install)
}

/** The working directory's file replaces the user's own, and with it perhaps their coordinator. */
const warnIfHiding = async (cli: Cli, config: string): Promise<void> => {
  const own = await cli.settings({ unapproved: 'skip' }).catch(() => null)
  const keys = own === null || cli.io.environment['LEASEHOLD_CONFIG'] ? [] : keysFromFile(own)
  if (keys.length === 0) return
  const lost = keys.includes('url') ? `your coordinator ${own?.url.value}` : `your ${keys.join(', ')}`
  cli.warn(
    `commands in ${dirname(config)} now read this file instead of the one in ~/.config/leasehold, so they no longer use ${lost}. For a repository's defaults, delete it and run "leasehold init --repo"`,
  )
}

/** Writes no schema, because that file can fail a project's own checks. */
const writeDockerStarter = async (cli: Cli, flags: Flags, config: string): Promise<void> => {
  const { dockerStarter, nextStep } = await import('./repo/docker-starter.ts')
  const starter = await dockerStarter(dirname(config), cli.io.environment)
  const { text, choices, command, notes, envFiles } = starter
  install(text, config)
  const sources = Object.fromEntries(choices.filter(({ source }) => source !== '').map(({ key, source }) => [key, source]))
  for (const [key, source] of Object.entries(sources)) cli.say(`${key}: from ${source}`)
  if (command !== null) cli.say(`test command: ${command.replaceAll('\n', '; ')}`)
  for (const note of notes) if (note.level === 'action') cli.warn(`not translated: ${note.text}`)
  if (envFiles.length > 0) cli.warn(ignoredEnvText(envFiles))
  const schema = fileURLToPath(packageFile('docs/reference/leasehold-repo.schema.json'))
  cli.show(
    flags,
    {
      config,
      schema,
      command,
      job: starter.testJob,
      sources,
      verdict: verdictOf(notes),
      missing: missingIn(notes),
      notTranslated: notes.map((note) => note.text),
    },
    () => `Wrote ${config}. Review it, then ${nextStep(starter)}.\n${printable(verdictLine(notes))}\n`,
  )
}

const writeConfig = async (cli: Cli, flags: Flags, name: string | undefined): Promise<void> => {
  const isRepo = flags['repo'] === true
  if (isRepo && name !== undefined) throw usageError("--repo takes no file: it writes .leasehold.yml at the repository's root")
  if (flags['provider'] && !isRepo) throw usageError('--provider requires --repo')
  const file = isRepo ? join(repositoryRoot(cli.io.folder), '.leasehold.yml') : resolve(cli.io.folder, name ?? 'leasehold.yml')
  const config = flags['schemaOnly'] ? null : file
  const schema = join(dirname(file), `${isRepo ? '.' : ''}leasehold.schema.json`)
  const existing = [file, ...(name === undefined ? [file.replace(/yml$/, 'yaml')] : [])].find(exists)
  if (config !== null && existing !== undefined)
    throw usageError(
      `${existing} already exists and was not changed: ${isRepo ? 'edit it' : 'name another file'}, or refresh its schema with --schema-only`,
    )
  if (flags['provider']) return writeDockerStarter(cli, flags, file)
  const template = isRepo ? 'leasehold-repo' : 'leasehold'
  install(packaged(`docs/reference/${template}.schema.json`), schema)
  if (isRepo && hideFromPrettier(dirname(file), basename(schema))) cli.say(`added ${basename(schema)} to .prettierignore`)
  const example = packaged(`docs/examples/${template}.yml`)
  const starter = isRepo ? withStarter(example, dirname(file)) : null
  const envFiles = isRepo && config !== null ? await findIgnoredEnvFiles(dirname(file), cli.io.environment) : []
  if (config !== null) install(starter === null ? example : withEnvFromComment(starter, envFiles), config)
  if (envFiles.length > 0) cli.say(ignoredEnvText(envFiles))
  if (config !== null && /^leasehold\.ya?ml$/.test(basename(config))) {
    const { approveNewFile } = await import('../leasing/settings/load.ts')
    approveNewFile(config, cli.io)
    await warnIfHiding(cli, config)
  }
  const next = isRepo
    ? `leasehold run --job ${starter === null ? 'hello' : 'test'}`
    : `leasehold serve${name === undefined ? '' : ` --config ${name}`}`
  if (isRepo && config !== null && !flags.json)
    cli.say('for a Docker box with your services, delete the file and run "leasehold init --repo --provider docker"')
  if (!isRepo && config !== null && name === undefined && !flags.json)
    cli.say('this file configures Leasehold itself; for the jobs and services of a repository, run "leasehold init --repo"')
  cli.show(flags, { config, schema }, () =>
    config === null ? `Wrote ${schema}.\n` : `Wrote ${config} and its schema. Edit it, then run "${next}".\n`,
  )
}

const installSkill = (cli: Cli, flags: Flags, folder: string | undefined): void => {
  const source = 'docs/examples/skill/SKILL.md'
  const root = repositoryRoot(cli.io.folder)
  const folders = folder === undefined ? [join(root, '.agents/skills'), join(root, '.claude/skills')] : [resolve(cli.io.folder, folder)]
  const skills = folders.map((one) => join(one, 'leasehold/SKILL.md'))
  const edited = skills.find((file) => exists(file) && !readFileSync(file).equals(readFileSync(packageFile(source))))
  if (edited !== undefined)
    throw usageError(`${edited} differs from this version's skill and was not changed: delete it to install this one`)
  for (const file of skills) install(packaged(source), file)
  cli.show(flags, { skills }, () => skills.map((file) => `Wrote ${file}.\n`).join(''))
}
