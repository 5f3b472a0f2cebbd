/** `leasehold backend test NAME`: takes one real box through its whole life. */
import { setTimeout as sleep } from 'node:timers/promises'
import type { Command } from 'commander'
import { hex } from '../../lib/ids.ts'
import type { MachineSpec } from '../../model/provision/machine.ts'
import type { AccessAnswer, BackendResources, BackendView, LeaseAnswer, LeaseView } from '../../model/wire/index.ts'
import { providerRegistry } from '../../providers/registry.ts'
import { runInBox } from '../../leasing/run/index.ts'
import { holderOf } from './box-context.ts'
import type { LeaseHandle } from '../../leasing/handle.ts'
import { whyCommand } from '../output/lease-text.ts'
import { act, type Cli, type Flags } from '../support/cli.ts'
import { confirmCost } from '../support/confirm.ts'
import { acquireWithProgress } from './create-lease.ts'
import { messageOf, usageError } from '../support/errors.ts'
import { segment } from '../support/http.ts'
import { catchInterrupts } from '../support/interrupts.ts'
import { leasePath } from '../../box/lease/get.ts'
import { examples, positiveDuration, withConnection, withJson } from '../support/options.ts'
import { proofMs } from '../../leasing/release.ts'
import { machineRequest, withMachineOptions } from './request.ts'
import type { Session } from '../../leasing/session.ts'
import { underInterrupts } from './supervise.ts'

interface Step {
  step: 'create' | 'enter' | 'list' | 'delete' | 'verify'
  result: 'ok' | 'skipped' | 'failed'
  detail: string
}

const ttlSeconds = 1800
const listingPollMs = 5000

export const defineTest = (command: Command, cli: Cli): void => {
  command
    .summary('Test a backend with one real box')
    .description(
      "Create the smallest box, run a command in it, find it in a listing, delete it, and verify that nothing is left. If the smallest type is not available, the backend's own types are tried. On a cloud this costs money.",
    )
    .argument('<name>')
    .option('--project <project>', 'project name')
    .option('--yes', 'accept the cost without asking')
    .option('--connect-timeout <duration>', 'how long to wait for SSH (default 5m)', positiveDuration)
  withJson(withConnection(withMachineOptions(command)))
  examples(command, 'backend test local', 'backend test ec2 --yes --type t4g.micro')
  act(command, async (flags, name = '') => {
    const session = await cli.session(flags)
    const project = session.settings.project.value
    const { backends } = await session.client.get<{ backends: BackendView[] }>('/v1/backends', { query: { project } })
    const backend = backends.find((one) => one.name === name && one.project === (project ?? one.project))
    if (!backend) throw usageError(`there is no backend "${name}"; see "leasehold backend list"`)
    const { cloud, smallest = {} } = providerRegistry.find((one) => one.name === backend.provider) ?? {}
    if (cloud) await confirmCost(cli, flags, `this test runs a machine in ${backend.scope} for a few minutes, which costs money`)
    const steps = await runSteps(cli, flags, session, backend, smallest)
    const passed = steps.every(({ result }) => result !== 'failed')
    cli.show(flags, { backend: name, passed, steps }, () => `Backend ${name} ${passed ? 'passed' : 'failed'} the test.\n`)
    cli.exitCode = passed ? 0 : 1
  })
}

/** Lists the lease's resources until `holds`, because a listing can lag. */
const listedUntil = async (
  { client }: Session,
  { backend, project, ref, provider }: LeaseView,
  signal: AbortSignal,
  holds: (ids: string[]) => boolean,
): Promise<string> => {
  const deadline = performance.now() + proofMs(provider)
  for (let tries = 1; ; tries++) {
    const path = `/v1/backends/${segment(backend)}/resources`
    const { resources, incomplete } = await client.get<BackendResources>(path, { query: { project, ref }, signal, deadlineMs: 60_000 })
    const shown = resources.map(({ kind, id }) => `${kind} ${id}`).join(', ') || 'nothing'
    if (incomplete === null && holds(resources.map(({ id }) => id))) return `the listing shows ${shown}`
    if (incomplete !== null && tries >= 3) throw new Error(`the listing is incomplete: ${incomplete}`)
    if (performance.now() > deadline) throw new Error(`the listing still shows ${shown}`)
    await sleep(incomplete === null ? listingPollMs : 200, undefined, { signal })
  }
}

/** Whether the lease failed for a reason that another type may not have. */
const lacksType = async ({ client }: Session, id: string): Promise<boolean> => {
  const answer = await client.get<LeaseAnswer>(leasePath(id)).catch(() => null)
  return ['capacity', 'quota', 'type_unknown'].includes(answer?.lease.failureCode ?? '')
}

const runSteps = async (cli: Cli, flags: Flags, session: Session, backend: BackendView, smallest: MachineSpec): Promise<Step[]> => {
  const { client } = session
  const { machine: chosen = {} } = machineRequest(flags)
  const holder = holderOf(cli, session, flags)
  const interrupts = catchInterrupts()
  const steps: Step[] = []
  const run = async (step: Step['step'], work: () => Promise<string | { skipped: string }>): Promise<boolean> => {
    const outcome = await work().then(
      (done) =>
        typeof done === 'string' ? ({ result: 'ok', detail: done } as const) : ({ result: 'skipped', detail: done.skipped } as const),
      (error: unknown) => ({ result: 'failed', detail: messageOf(error) }) as const,
    )
    steps.push({ step, ...outcome })
    if (!flags.json) cli.io.out(`${outcome.result.padEnd(8)}${step.padEnd(8)}${outcome.detail}\n`)
    return outcome.result !== 'failed'
  }
  try {
    const made: LeaseHandle[] = []
    const create = async (machine: MachineSpec, fixedID: string | null): Promise<string> => {
      const request = { backend: backend.name, project: backend.project, ttlSeconds, ...(Object.keys(machine).length > 0 && { machine }) }
      const handle = await acquireWithProgress(cli, flags, holder, request, { fixedID, signal: interrupts.abortOnNext() })
      made.push(handle)
      const { lease } = handle
      return `lease ${lease.id} on ${lease.cloudID} in ${lease.location}`
    }
    const firstID = `lh_${hex(6)}`
    await run('create', () =>
      create({ ...smallest, ...chosen }, firstID).catch(async (error: unknown) => {
        const mayChangeType = smallest.type !== undefined && chosen.type === undefined && interrupts.total() === 0
        if (!mayChangeType || !(await lacksType(session, firstID))) throw error
        cli.warn(`${messageOf(error)}. Trying the backend's own types, which can cost several times as much as ${smallest.type}`)
        return `${await create(chosen, null)}, with one of the backend's types because ${smallest.type} is not available`
      }),
    )
    const [handle] = made
    if (!handle) return steps
    const { lease } = handle
    await run('enter', async () => {
      const { access } = await client.get<AccessAnswer>(`${leasePath(lease.id)}/access`)
      if (access.kind === 'none') return { skipped: access.why }
      const ran = await runInBox(handle, {
        ...underInterrupts(interrupts, holder.reporter),
        words: ['sh', '-c', 'exit 42'],
        stdio: cli.io.stdio ?? 'inherit',
        connectTimeoutMs: flags['connectTimeout'] as number | undefined,
      })
      if (ran.kind === 'refused') throw ran.error
      if (ran.status !== 42) throw new Error(`a command that exits with 42 returned ${ran.status}`)
      return 'a command ran and returned its exit status'
    })
    if (interrupts.total() === 0)
      await run('list', () => listedUntil(session, lease, interrupts.abortOnNext(), (ids) => ids.includes(lease.cloudID ?? '')))
    const deleted = await run('delete', async () => {
      const removal = handle.release({ box: 'delete', ifInUse: 'release', wait: 'verified', signal: interrupts.abortOnNext() })
      const { lease: latest, code } = await cli.waiting(flags, 'Deleting the box', removal)
      const why = latest.cleanup.error ?? latest.cleanup.heldBy ?? `its state is ${latest.cleanup.state}`
      if (code !== 'deleted') throw new Error(`the deletion is not verified: ${why}. See ${whyCommand(lease.id)}`)
      return 'the deletion is verified'
    })
    if (deleted) await run('verify', () => listedUntil(session, lease, interrupts.abortOnNext(), (ids) => ids.length === 0))
    return steps
  } finally {
    interrupts.close()
  }
}
