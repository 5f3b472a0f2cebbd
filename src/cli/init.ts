/** `leasehold init`. */
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join, resolve } from 'node:path'
import type { Command } from 'commander'
import { act, type Cli } from './support/cli.ts'
import { CliError, messageOf, usageError } from './support/errors.ts'
import { examples, withJson } from './support/options.ts'
import { packageFile } from './support/version.ts'

export const define = (command: Command, cli: Cli): void => {
  command
    .description('Write a commented configuration file, and beside it a JSON Schema for editors. An existing file is never overwritten.')
    .argument('[file]', 'the configuration file (default: leasehold.yml)')
    .option('--schema-only', 'write only the schema, for example after an upgrade')
  examples(withJson(command), 'init', 'init /etc/leasehold/leasehold.yml', 'init --schema-only')
  act(command, (flags, name = 'leasehold.yml') => {
    const file = resolve(cli.io.folder, name)
    const config = flags['schemaOnly'] ? null : file
    const schema = join(dirname(file), 'leasehold.schema.json')
    if (config !== null && existsSync(config))
      throw usageError(`${config} already exists and was not changed: name another file, or refresh its schema with --schema-only`)
    try {
      mkdirSync(dirname(file), { recursive: true })
      writeFileSync(schema, readFileSync(packageFile('docs/reference/leasehold.schema.json')))
      if (config !== null) writeFileSync(config, readFileSync(packageFile('docs/examples/leasehold.yml')), { flag: 'wx' })
    } catch (error) {
      throw new CliError(`could not write to ${dirname(file)}: ${messageOf(error)}. Choose a writable folder`)
    }
    const serve = name === 'leasehold.yml' ? 'leasehold serve' : `leasehold serve --config ${name}`
    cli.show(flags, { config, schema }, () =>
      config === null ? `Wrote ${schema}.\n` : `Wrote ${config} and its schema. Edit it, then run "${serve}".\n`,
    )
  })
}
