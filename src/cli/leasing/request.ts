/** The options that describe a new lease, shared by `run` and `warmup`. */
import type { Command } from 'commander'
import { gigabytes } from '../../leasing/settings/values.ts'
import type { TreeRequest } from '../../leasing/work-tree.ts'
import { normaliseMachine, type MachineSpec } from '../../model/provision/machine.ts'
import type { Settings } from '../../model/settings/config.ts'
import type { Flags } from '../support/cli.ts'
import { usageError } from '../support/errors.ts'
import { keyValue, wholeSeconds } from '../support/options.ts'

export const withLeaseOptions = (command: Command): Command => {
  command
    .optionsGroup('Lease:')
    .option('--ttl <duration>', 'maximum lifetime (default 90m, at most 24h)', wholeSeconds)
    .option('--idle <duration>', 'idle timeout (default 30m, at most 24h)', wholeSeconds)
    .option('--slug <slug>', 'readable name (default: generated)')
    .option(
      '--reuse <name>',
      'use your box of this name, or with "." this work tree\'s, or create it; it stays until it is idle, reaches its TTL or is stopped',
    )
    .option('--provider <provider>', 'provider (default: that of the default backend)')
    .option('--backend <backend>', "backend (default: the project's default backend)")
    .option('--fleet <fleet>', 'take a ready box from this fleet, or create one if none is ready')
    .option('--project <project>', 'project that owns the lease')
    .option('--label <key=value>', 'label; repeatable', keyValue)
  return withMachineOptions(command)
    .option('--workdir <path>', "docker: working folder, which starts with the image's files there")
    .option('--user <name|uid[:gid]>', 'docker: run commands as this user, who owns the working folder and a home')
}

export const withMachineOptions = (command: Command): Command =>
  command
    .optionsGroup("Machine (default: the backend's settings):")
    .option('--type <type>', 'instance type')
    .option('--image <image>', 'machine or container image')
    .option('--region <region>', "one of the backend's regions")
    .option('--disk <size>', 'boot disk size in GB', gigabytes)
    .option('--spot', 'use spot capacity, which the provider can terminate at any time')
    .option('--on-demand', "use on-demand capacity, even if the backend's default is spot")

/** Empty without machine options. */
export const machineRequest = (flags: Flags): { machine?: MachineSpec } => {
  if (flags['spot'] && flags['onDemand']) throw usageError('--spot cannot be combined with --on-demand: choose one')
  const machine = normaliseMachine({ ...flags, diskGB: flags['disk'] } as MachineSpec)
  return Object.keys(machine).length === 0 ? {} : { machine }
}

export const idleSeconds = (flags: Flags): number | undefined => flags['idle'] as number | undefined

const given = (flags: Flags, name: string): Record<string, unknown> =>
  flags[name] === undefined || flags[name] === false ? {} : { [name]: flags[name] }

export const leaseRequest = (flags: Flags, settings: Settings): TreeRequest => {
  if (flags['slug'] === '') throw usageError('--slug must not be empty')
  if (typeof flags['reuse'] === 'string' && flags['id'] !== undefined) throw usageError('--reuse cannot be combined with --id: choose one')
  const idle = idleSeconds(flags)
  return {
    ...given(flags, 'slug'),
    ...given(flags, 'reuse'),
    ...given(flags, 'reuseScope'),
    ...given(flags, 'provider'),
    ...given(flags, 'backend'),
    ...given(flags, 'fleet'),
    ...given(flags, 'services'),
    ...(settings.project.value === null ? {} : { project: settings.project.value }),
    ...(flags['ttl'] === undefined ? {} : { ttlSeconds: flags['ttl'] as number }),
    ...(idle === undefined ? {} : { idleTimeoutSeconds: idle }),
    ...(flags['keep'] ? { keep: true } : {}),
    ...(flags['label'] === undefined ? {} : { labels: flags['label'] as Record<string, string> }),
    ...machineRequest(flags),
  }
}
