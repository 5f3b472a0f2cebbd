/**
 * `npm run demo` shows Leasehold in under a minute, with real commands on this machine. It uses its own coordinator in a temporary folder,
 * and leaves nothing behind, even after Ctrl-C. Every outcome that it reports is looked up, not scripted.
 */
import type { EventView, ExplanationView, FindingView, InstanceView, LeaseView, SweepView } from '../src/model/wire/index.ts'
import { dropReleases } from './demo/application.ts'
import { addForgotten, dashboardSettings, populate, prepare } from './demo/dashboard.ts'
import { command, gap, good, heading, mute, output, say, typed } from './demo/screen.ts'
import { DemoError, makeStage, type Ran, type Stage } from './demo/stage.ts'
import { until } from './demo/until.ts'

const graceSeconds = 5
const hasProcessBoxes = process.platform === 'linux'
const settings = {
  LEASEHOLD_LOG_LEVEL: 'warn',
  LEASEHOLD_ORPHAN_CLEANUP_GRACE_SECONDS: String(graceSeconds),
  LEASEHOLD_SIMULATED_ORPHAN_SWEEP_DELETE: 'on',
}

/** The value of a named field in a command's output. */
const field = ({ out }: Ran, name: string): string => {
  const value = new RegExp(`^${name} +(\\S+)`, 'm').exec(out)?.[1]
  if (value === undefined) throw new DemoError(`the command did not print its ${name}`)
  return value
}

const leaseOf = async (stage: Stage, id: string): Promise<LeaseView> => (await stage.ask<{ lease: LeaseView }>(`/v1/leases/${id}`)).lease
const newest = async (stage: Stage, slug: string): Promise<LeaseView> => {
  const found = (await stage.ask<{ leases: LeaseView[] }>('/v1/leases')).leases.find((one) => one.slug === slug)
  if (!found) throw new DemoError(`lease "${slug}" not found`)
  return found
}

const boxes = async (stage: Stage): Promise<void> => {
  heading('1. Two real boxes: one is released, one expires')
  say('A lease grants the use of a box. Here a box is a real local process, together with everything started inside it.')
  await stage.run('warmup', '--slug', 'first')
  const id = field(await stage.run('warmup', '--slug', 'second', '--idle', '5s'), 'id')
  await stage.run('run', '--id', 'first', '--', 'sh', '-c', 'setsid sleep 300 >/dev/null 2>&1 & echo "it left a detached process behind"')
  gap()
  say('Releasing the first lease deletes its box, including the detached process. The box is shown as deleted only after that is verified.')
  await stage.run('stop', 'first')
  gap()
  say('The second lease gets no heartbeat. It expires after its 5 s idle timeout, and its box is deleted:')
  await until('the 5 s idle timeout', 20, async () => (await leaseOf(stage, id)).cleanup.state === 'gone')
  await stage.run('list', '--all')
}

/** Describes the actual outcome of the interrupted create, from the lease's events. */
const outcomeOf = (lease: LeaseView, events: readonly EventView[]): string => {
  const found = events.find((one) => one.code === 'attempt.found')
  const verdict = (found?.payload as { verdict?: string } | undefined)?.verdict
  if (lease.state === 'active' && verdict === 'adopt')
    return 'The box was found by its ref, its ownership was verified, and the client was still waiting, so it was adopted. The command above succeeded, and there is one box, not two.'
  if (lease.state === 'active' && verdict === 'take-back')
    return 'The box was found by its ref, but was only partly created. It was deleted, and a new one was created for the same lease.'
  if (lease.state === 'active' && events.some((one) => one.code === 'attempt.absent'))
    return 'The coordinator died before anything was created. A lookup by ref found nothing, so the create was retried.'
  if (lease.state === 'active') return 'The result was recorded just before the kill, so no recovery was needed.'
  return `The lease is ${lease.state} (${lease.failureCode ?? 'no failure'}). The partial box was found by its ref and is being deleted.`
}

const killed = async (stage: Stage): Promise<void> => {
  heading('2. The coordinator is killed while creating a third box')
  say('The kill comes after the new box starts, but before the coordinator records it:')
  const pid = stage.pid()
  const created = stage.begin('warmup', '--slug', 'third')
  const box = await stage.killInsideCreate()
  command(`kill -9 ${pid}`)
  gap()
  if (box === null) say('(The box did not start in time; the coordinator was killed anyway.)')
  else say(`The coordinator is dead, and boxes/${box} exists on disk. Restart it:`)
  command('leasehold serve &')
  await stage.serve()
  gap()
  say('The interrupted command retries with the same idempotency key:')
  gap()
  await created()
  const third = await newest(stage, 'third')
  const settled = async (): Promise<boolean> => (await leaseOf(stage, third.id)).state !== 'provisioning'
  await until('recovery of the interrupted attempt', 20, settled)
  const { events } = await stage.ask<{ events: EventView[] }>(`/v1/events?target=${third.id}`)
  gap()
  good(outcomeOf(await leaseOf(stage, third.id), events))
  await stage.run('events', '--target', third.id)
  await stage.run('explain', third.id)
}

interface Cloud {
  stranger: string
  copy: string
  unheld: string
}

const cloud = async (stage: Stage): Promise<Cloud> => {
  heading('3. An unreliable cloud')
  say(
    'The "simulated" provider is a cloud in a file, with fault injection. First, another user starts an unmanaged machine in the same account. Then we lease a machine, and another user clones it with all its tags.',
  )
  await stage.run('backend', 'add', 'sim', '--provider', 'simulated', '--set', 'group=machine', '--set', 'createDeadlineSeconds=1')
  const stranger = field(
    await stage.run('admin', 'simulate', 'launch', '--kind', 'machine', '--location', 'sim-a', '--name', 'unmanaged'),
    'id',
  )
  const held = field(await stage.run('warmup', '--backend', 'sim', '--slug', 'held'), 'resource')
  const copy = field(await stage.run('admin', 'simulate', 'copy', held), 'id')
  gap()
  say(
    'Now we leak a machine. The create call succeeds but returns an error, and listings lag by a minute. Leasehold looks for the machine, does not find it, and creates another.',
  )
  await stage.run('admin', 'simulate', 'fault', 'add', '--op', 'create', '--effect', 'error-after', '--count', '1')
  await stage.run('admin', 'simulate', 'fault', 'add', '--op', 'list', '--effect', 'lag', '--for', '1m')
  const leased = field(await stage.run('warmup', '--backend', 'sim', '--slug', 'twice'), 'resource')
  await stage.run('admin', 'simulate', 'fault', 'clear')
  const { out } = await stage.run('admin', 'simulate', 'list')
  const unheld = out.match(/^i-\S+(?= .* twice )/gm)?.find((id) => id !== leased)
  if (unheld === undefined) throw new DemoError('the machine from the first attempt was not found')
  return { stranger, copy, unheld }
}

const orphanIn = (sweeps: readonly SweepView[], nativeId: string): boolean =>
  sweeps.some((one) => one.orphans?.some((orphan) => orphan.target.endsWith(`/${nativeId}`)) === true)

const swept = async (stage: Stage, { stranger, copy, unheld }: Cloud): Promise<void> => {
  const key = (id: string): string => `simulated/sim-a/${id}`
  heading('4. A sweep finds the orphan')
  say(
    `A sweep lists the whole account and classifies each resource. An orphan is deleted only after two complete sweeps and a grace period. This demo shortens the grace period from 15 minutes to ${graceSeconds} s and uses delete mode; the default mode only reports.`,
  )
  await until('sweeps skip resources that changed in the last 5 s', 20, async () =>
    orphanIn((await stage.ask<{ sweeps: SweepView[] }>('/v1/sweeps', { backend: 'sim', dryRun: true })).sweeps, unheld),
  )
  await stage.run('sweep', '--backend', 'sim')
  gap()
  say('The unmanaged machine:')
  await stage.run('explain', key(stranger))
  gap()
  say('The clone, which has the same tags as a leased machine:')
  await stage.run('explain', key(copy))
  gap()
  say('The leaked machine:')
  await stage.run('explain', key(unheld))
  const eligible = async (): Promise<boolean> => {
    const { findings } = await stage.ask<{ findings: FindingView[] }>('/v1/findings?state=open&code=orphan')
    const found = findings.find((one) => one.target.id === key(unheld))
    return found?.quarantine == null || Date.parse(found.quarantine.eligibleAt) <= Date.now()
  }
  await until(`the ${graceSeconds} s quarantine`, 20, eligible)
  await stage.run('sweep', '--backend', 'sim')
  const gone = async (): Promise<boolean> => {
    const path = `/v1/explain/${encodeURIComponent(key(unheld))}`
    return (await stage.ask<{ explanation: ExplanationView }>(path)).explanation.verdict === 'gone'
  }
  await until('the deletion', 20, gone)
  await stage.run('explain', key(unheld))
  await stage.run('admin', 'simulate', 'list')
  gap()
  good(
    'One machine was deleted: the orphan whose ownership was verified. The unmanaged machine was left alone, and the clone is a finding that needs manual review.',
  )
}

const finish = async (stage: Stage): Promise<void> => {
  heading('5. Nothing is left behind')
  say(`${hasProcessBoxes ? 'Release the third lease, stop' : 'Stop'} the coordinator and delete its data folder.`)
  if (hasProcessBoxes && (await newest(stage, 'third')).state === 'active') await stage.run('stop', 'third')
  const { instances } = await stage.ask<{ instances: InstanceView[] }>('/v1/instances')
  const live = instances.filter((one) => one.provider === 'process' && one.state !== 'terminated')
  const [folders, processes] = [stage.boxes().length, stage.processes()]
  await stage.clear()
  output(`boxes: ${live.length}, box folders: ${folders}, box processes: ${processes}; deleted ${stage.folder}\n`)
  if (live.length + folders + processes > 0) throw new DemoError('leftovers were found and have been deleted')
}

const play = async (stage: Stage): Promise<void> => {
  const began = performance.now()
  say(
    `The demo runs its own coordinator in ${stage.folder} on port ${stage.port}. It takes less than a minute; Ctrl-C stops it and cleans up.`,
  )
  command(`export ${typed(Object.entries(stage.settings).map(([name, value]) => `${name}=${value}`))}`)
  command('leasehold serve &')
  await stage.serve()
  if (hasProcessBoxes) {
    await boxes(stage)
    await killed(stage)
  } else say('Scenes 1 and 2 are skipped, because their process boxes need Linux.')
  await swept(stage, await cloud(stage))
  await finish(stage)
  gap()
  say(`That took ${Math.round((performance.now() - began) / 1000)} s. docs/guide/tour.md has a tour to try it yourself.`)
}

/** Runs until a signal ends it. */
const showDashboard = async (stage: Stage): Promise<void> => {
  say('Starting a coordinator with a simulated cloud, a day of history, two leaked machines and a fake Swarm. This takes about 20 s.')
  await prepare(stage)
  await stage.serve()
  await addForgotten(stage)
  await populate(stage)
  await dropReleases(stage)
  await stage.run('dashboard')
  gap()
  say('To see the two releases pruned, open Applications, approve their plan, and return to that page.')
  say(`For a new link, run: LEASEHOLD_DATA=${stage.settings['LEASEHOLD_DATA']} bin/leasehold dashboard`)
  say('Ctrl-C stops the coordinator and deletes its data.')
  await new Promise(() => {})
}

const flags = process.argv.slice(2)
if (flags.some((flag) => flag !== '--dashboard')) {
  process.stderr.write('usage: npm run demo [-- --dashboard]\n')
  process.exit(2)
}
const stage = await makeStage(flags.length > 0 ? dashboardSettings : settings)
let ending = false
const end = async (status: number): Promise<never> => {
  ending = true
  if (status !== 0) mute()
  await stage.clear()
  process.exit(status)
}
for (const [signal, number] of [
  ['SIGINT', 2],
  ['SIGTERM', 15],
  ['SIGHUP', 1],
] as const)
  process.on(signal, () => {
    if (!ending) void end(128 + number)
  })
// A closed pipe (`npm run demo | head`) also stops the demo and cleans up.
process.stdout.on('error', () => {
  if (!ending) void end(1)
})

try {
  await (flags.length > 0 ? showDashboard : play)(stage)
  await end(0)
} catch (error) {
  // Errors caused by stopping the demo are not failures.
  if (!ending) {
    process.stderr.write(`\ndemo: ${error instanceof DemoError ? error.message : String((error as Error).stack)}\n`)
    await end(1)
  }
}
