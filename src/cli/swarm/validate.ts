/** `leasehold swarm validate`: files of applications, offline. */
import { resolve } from 'node:path'
import type { Command } from 'commander'
import type { FileReport, ReleaseSummary } from '../../swarm/validate.ts'
import { act, type Cli } from '../support/cli.ts'
import { exitCodes, usageError } from '../support/errors.ts'
import { examples, withJson } from '../support/options.ts'
import { printable } from '../output/text.ts'

const andAlso = (file: string, before: string[] | undefined): string[] => [...(before ?? []), file]

export const defineValidate = (validate: Command, cli: Cli): void => {
  validate
    .summary('Validate app set and release files offline')
    .description(
      'Validates app sets, release files and the files they reference, without contacting a Swarm or the network. Local charts are rendered with Helm, and charts from a repository are reported as unchecked. Each error has a line, a column and a suggested fix. Keys that Swarm ignores are warnings. Exits with status 2 if there are errors.',
    )
    .requiredOption('--file <file>', 'app set or release file (repeatable)', andAlso)
  withJson(validate)
  examples(validate, 'swarm validate --file applications.yaml', 'swarm validate --file deploy/releases.yaml --json')
  act(validate, async (flags) => {
    const files = flags['file'] as string[]
    if (files.includes('')) throw usageError('--file is empty: specify a file')
    // Loaded here: help needs neither YAML nor the schema.
    const { validateFile } = await import('../../swarm/validate.ts')
    const { faultLine } = await import('../../lib/yaml/fault.ts')
    const reports: FileReport[] = []
    for (const file of files) reports.push(await validateFile(resolve(cli.io.folder, file), cli.io.folder, cli.io.environment['PATH']))
    const ok = reports.every((one) => one.ok)
    if (!ok) cli.exitCode = exitCodes.usage
    cli.show(flags, { version: 1, ok, files: reports }, () => reports.map((one) => reportText(one, faultLine)).join(''))
  })
}

const reportText = (report: FileReport, faultLine: (fault: FileReport['faults'][number]) => string): string => {
  const warnings = report.warnings.map((one) => `warning: ${printable(faultLine(one))}\n`).join('')
  if (!report.ok) {
    const count = report.faults.length === 1 ? '1 error' : `${report.faults.length} errors`
    return `${warnings}${[...report.faults.map(faultLine), `${report.file}: ${count}`].map(printable).join('\n')}\n`
  }
  const none = report.warnings.length === 0 ? 'none' : 'none checked'
  const what =
    report.kind === 'app-set'
      ? `app set of ${report.applications.length}${report.applications.length > 0 ? `: ${report.applications.join(', ')}` : ''}`
      : `releases: ${report.releases.length === 0 ? none : report.releases.map(summaryText).join('; ')}`
  return `${warnings}${printable(`${report.file}: ok, ${what}`)}\n`
}

const summaryText = (one: ReleaseSummary): string => {
  const counts = (['services', 'networks', 'configs', 'secrets', 'volumes'] as const)
    .filter((kind) => one[kind] > 0)
    .map((kind) => `${one[kind]} ${one[kind] === 1 ? kind.slice(0, -1) : kind}`)
  return `${one.name} (${counts.join(', ')})`
}
