/** `leasehold backend test NAME`: takes one real box through its whole life, or with `--full` rehearses the failures. */
import { Option, type Command } from 'commander'
import type { BackendView } from '../../model/wire/index.ts'
import { isCloud } from '../../providers/registry.ts'
import { machineRequest, withMachineOptions } from '../leasing/request.ts'
import { act, type Cli, type Flags } from '../support/cli.ts'
import { confirmCost } from '../support/confirm.ts'
import { usageError } from '../support/errors.ts'
import { examples, positiveDuration, withConnection, withJson } from '../support/options.ts'
import { requirePlatform } from './platform.ts'
import { runTest, type TestOptions } from './run.ts'
import { deleteBox, testBox } from './steps.ts'

const ttlSeconds = 1800

const testOneBox = async (cli: Cli, flags: Flags, options: TestOptions): Promise<void> => {
  const session = await cli.session(flags)
  const project = session.settings.project.value
  const { backends } = await session.client.get<{ backends: BackendView[] }>('/v1/backends', { query: { project } })
  const backend = backends.find((one) => one.name === options.name && one.project === (project ?? one.project))
  if (!backend) {
    const missing = `no backend "${options.name}"; see "leasehold backend list"`
    throw usageError(
      session.direct ? `there is ${missing}` : `the coordinator has ${missing}. If you added it in direct mode, add --direct`,
    )
  }
  const { provider, scope } = backend
  if (session.direct) requirePlatform(backend.name, provider)
  if (isCloud(provider)) await confirmCost(cli, flags, `this test runs a machine in ${scope} for a few minutes, which costs money`)
  await runTest({ cli, flags, options }, { provider, mode: session.direct ? 'direct' : 'coordinator' }, async (run) => {
    const handle = await testBox(run, session, backend, ttlSeconds)
    if (handle) await deleteBox(run, handle)
  })
}

export const defineTest = (command: Command, cli: Cli): void => {
  command
    .summary('Test a backend and its cleanup with real boxes')
    .description(
      "Create the smallest box, run a command in it, check that its backstop, crash recovery and sweeps would work, delete it, and verify that nothing is left. If the smallest type is not available or does not fit the image, the backend's own types are tried. On a cloud this costs money.",
    )
    .argument('<name>')
    .option('--project <project>', 'project name')
    .option('--full', 'also rehearse a crash, an orphan and the backstop, with two boxes at a time and a temporary coordinator')
    .addOption(new Option('--cleanup', 'only delete what killed runs of --full have left, on any backend').conflicts('report'))
    .option('--report <file>', 'write a JSON result that is safe to publish')
    .option('--yes', 'accept the cost without asking')
    .option('--connect-timeout <duration>', 'how long to wait for SSH (default 5m)', positiveDuration)
    .addOption(new Option('--child', 'the temporary coordinator of --full').hideHelp())
  withJson(withConnection(withMachineOptions(command)))
  examples(command, 'backend test local --full', 'backend test ec2 --yes --type t4g.micro', 'backend test ec2 --full --report result.json')
  act(command, async (flags, name = '') => {
    if (flags['child']) return (await import('./rehearsal/child.ts')).serveAsChild(cli)
    const options: TestOptions = {
      name,
      machine: machineRequest(flags).machine ?? {},
      connectTimeoutMs: flags['connectTimeout'] as number | undefined,
      reportFile: flags['report'] as string | undefined,
    }
    if (!flags['full'] && !flags['cleanup']) return testOneBox(cli, flags, options)
    const { cleanUpOnly, rehearse } = await import('./rehearsal/index.ts')
    await (flags['cleanup'] ? cleanUpOnly : rehearse)({ cli, flags, options })
  })
}
