/** `backend test --full`: a temporary coordinator with its own database and installation rehearses the failures that cleanup exists for. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { briefDuration } from '../../../lib/duration.ts'
import { hex, letterFirst } from '../../../lib/ids.ts'
import { iso } from '../../../lib/iso-time.ts'
import { shellWord } from '../../../lib/shell-variables.ts'
import { failed, skipped } from '../../../model/backend-test/checks.ts'
import { costText, rehearsalTtlSeconds } from '../../../model/backend-test/rehearsal.ts'
import { hasPassed, type CheckName } from '../../../model/backend-test/results.ts'
import type { InstallationId } from '../../../model/ids.ts'
import type { Settings } from '../../../model/settings/config.ts'
import type { BackendCheck, BackendView } from '../../../model/wire/index.ts'
import { descriptorOf } from '../../../providers/registry.ts'
import { confirmCost } from '../../support/confirm.ts'
import { messageOf, usageError } from '../../support/errors.ts'
import { requirePlatform } from '../platform.ts'
import { notRun, recordResults, runTest, type Invocation, type Recorder, type TestRun } from '../run.ts'
import { testBox } from '../steps.ts'
import { classOfError } from '../wait.ts'
import { accountOf, openAccount } from './account.ts'
import { findLocalBackend, type LocalBackend } from './backend.ts'
import { cleanUp } from './cleanup.ts'
import { openRehearsal, type Rehearsal } from './folder.ts'
import { awaitBackstop, crashDuringCreate, makeOrphan } from './machines.ts'
import type { Stage, Step } from './stage.ts'
import { deleteOrphan, reportOrphan, spareHeld } from './sweeps.ts'
import { backendFile, rehearsalIds } from './unfinished.ts'

/** The user may type it in another shell, so it names a data folder that is not the default. */
const cleanupCommand = ({ options }: Invocation, { data }: Settings): string =>
  `leasehold backend test ${shellWord(options.name)} --cleanup${data.origin === 'default' ? '' : ` --data ${shellWord(data.value)}`}`

/** A step can take minutes, so its start is printed where no spinner shows it. */
const withProgress = ({ cli, flags }: Recorder, text: string, work: Promise<BackendCheck>): Promise<BackendCheck> => {
  if (!cli.io.terminal || flags.json) cli.say(text)
  return cli.waiting(flags, text, work)
}

const cleanUpEarlier = async (run: Recorder, settings: Settings): Promise<void> => {
  for (const id of rehearsalIds(settings))
    await run.check('earlier', async (signal) => {
      const rehearsal = await openRehearsal(run.cli.io, settings, id)
      if (rehearsal === 'running') return skipped('another test is still running, and deletes its own machines')
      return withProgress(run, 'deleting what an earlier test has left', cleanUp(run, rehearsal, cleanupCommand(run, settings), signal))
    })
}

export const cleanUpOnly = async (invocation: Invocation): Promise<void> => {
  const { cli, flags, options } = invocation
  const settings = await cli.settings(flags)
  const results = await recordResults(invocation, 'failed', (run) => cleanUpEarlier(run, settings))
  const text = results.checks.length === 0 ? `The data folder ${settings.data.value} has no unfinished test.\n` : ''
  cli.show(flags, { backend: options.name, passed: hasPassed(results), ...results }, () => text)
}

/** Refuses a backend that cannot be rehearsed, and asks about the cost. Creates nothing. */
const approve = async ({ cli, flags, options }: Invocation, settings: Settings, backend: LocalBackend): Promise<void> => {
  requirePlatform(options.name, backend.provider)
  const installation = letterFirst(8) as InstallationId
  const account = await openAccount(backend, { dataFolder: settings.data.value, boxesFolder: backend.boxesFolder, installation })
  const { provider, config, timing } = account
  if (provider.hosts?.isNeeded(options.machine, config))
    throw usageError(
      '--full does not test Mac types, because each needs a host that is billed for a day. Choose another --type, or omit --full',
    )
  if (!provider.list)
    throw usageError(`provider ${provider.name} cannot list its resources, so no sweep could delete an orphan. Omit --full`)
  if (timing.limitMs > rehearsalTtlSeconds * 1000)
    throw usageError(
      `sweeps of this backend wait ${briefDuration(timing.marginMs)} for a new orphan, which is too long for the test's leases. Lower marginSeconds and visibilitySeconds, or omit --full`,
    )
  await account.requireScope()
  cli.say(`testing backend ${options.name} (${provider.name}), with settings from ${backend.origin}`)
  if (account.place === 'local') return
  const vcpus = options.machine.type === undefined ? descriptorOf(provider.name)?.smallestVcpus : undefined
  await confirmCost(cli, flags, costText({ provider, config, account: backend.scope ?? `your ${provider.name} account`, timing, vcpus }))
}

const runSteps = async (run: TestRun, settings: Settings, { provider, config }: LocalBackend, rehearsal: Rehearsal): Promise<void> => {
  writeFileSync(join(rehearsal.folder, backendFile), run.options.name)
  const { client } = await rehearsal.restart('report')
  const request = { body: { name: run.options.name, provider, config }, deadlineMs: 180_000 }
  const { backend } = (await client.call<{ backend: BackendView }>('POST', '/v1/backends', request)).body
  const account = await accountOf(rehearsal)
  if (run.interrupts.total() > 0) throw new Error('interrupted')
  const session = { client, settings: { ...settings, data: { ...settings.data, value: rehearsal.folder } } }
  const handle = await testBox(run, session, backend, rehearsalTtlSeconds)
  if (!handle) return
  const stage: Stage = { run, rehearsal, account, first: handle.lease, live: [] }
  const { marginMs } = account.timing
  const oldEnoughAt = iso(Date.now() + marginMs)
  const steps: [CheckName, string, Step][] = [
    ['orphan', 'making an orphan', makeOrphan],
    ['timer', 'checking the backstop', awaitBackstop],
    ['crash', 'killing the coordinator during a create', crashDuringCreate],
    ['report', `sweeping until the orphan is ${briefDuration(marginMs)} old, at about ${oldEnoughAt}`, reportOrphan],
    ['spare', 'sweeping in delete mode, with a hold', spareHeld],
    ['collect', 'sweeping without the hold', deleteOrphan],
  ]
  // Nothing follows a failure. In particular, a box that a sweep would spare must never become an orphan.
  for (const [name, progress, step] of steps)
    await run.check(name, async (signal) => {
      if (!hasPassed(run.results)) return notRun(signal)
      return run.interrupts.total() > 0 ? failed('interrupted', 'interrupted') : withProgress(run, progress, step(stage, signal))
    })
}

export const rehearse = async (invocation: Invocation): Promise<void> => {
  const { cli, flags, options } = invocation
  const settings = await cli.settings(flags)
  const backend = await findLocalBackend(settings, options.name, flags['direct'] === true)
  await approve(invocation, settings, backend)
  await runTest(invocation, { provider: backend.provider, mode: 'full' }, async (run) => {
    await cleanUpEarlier(run, settings)
    if (!hasPassed(run.results)) return
    const rehearsal = await openRehearsal(cli.io, settings, hex(6))
    if (rehearsal === 'running') throw new Error('another process has locked the new folder of this test')
    const command = cleanupCommand(run, settings)
    cli.say(`if this test is killed, delete its machines with "${command}"`)
    await runSteps(run, settings, backend, rehearsal).catch((error: unknown) =>
      run.step('create', async () => failed(messageOf(error), classOfError(error))),
    )
    const progress = "deleting the test's machines; Ctrl-C would leave them"
    await run.check('cleanup', (signal) => withProgress(run, progress, cleanUp(run, rehearsal, command, signal)))
  })
}
