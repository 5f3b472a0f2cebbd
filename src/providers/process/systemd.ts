/** Boxes stay in the control group of the process that created them, and systemd by default kills a service's whole group when it stops. */
import { execFile } from 'node:child_process'
import { readFile } from 'node:fs/promises'
import { promisify } from 'node:util'
import type { DoctorCheck } from '../../model/wire/index.ts'
import { searchPath } from './capability.ts'

/** Reads `/proc/self/cgroup`. Null outside a service, for example in a login session or a container. */
export const serviceOf = (cgroups: string): { unit: string; user: boolean } | null => {
  const path = (/^\d+:name=systemd:(.*)$/m.exec(cgroups) ?? /^0::(.*)$/m.exec(cgroups))?.[1] ?? ''
  const unit = path.split('/').findLast((name) => /\.(?:service|scope)$/.test(name))
  return unit?.endsWith('.service') ? { unit, user: /\/user@\d+\.service\//.test(path) } : null
}

export const checkKillMode = async (signal: AbortSignal): Promise<DoctorCheck[]> => {
  const service = serviceOf(await readFile('/proc/self/cgroup', 'utf8').catch(() => ''))
  if (service === null) return []
  const { unit, user } = service
  const manager = user ? ['--user'] : []
  const env = { PATH: searchPath(), XDG_RUNTIME_DIR: process.env['XDG_RUNTIME_DIR'] }
  const mode = await promisify(execFile)('systemctl', [...manager, 'show', '--property=KillMode', '--value', '--', unit], {
    env,
    signal,
    timeout: 5000,
  }).then(
    ({ stdout }) => stdout.trim(),
    () => '',
  )
  const name = 'process: systemd'
  if (mode === 'process' || mode === 'none')
    return [{ name, level: 'ok', message: `${unit} has KillMode=${mode}, so boxes survive its restart`, remedy: null }]
  const message =
    mode === ''
      ? `cannot read the KillMode of ${unit}; by default, systemd kills every box when that service stops or restarts`
      : `${unit} has KillMode=${mode}, so systemd kills every box when that service stops or restarts`
  const edit = ['systemctl', ...manager, 'edit', unit].join(' ')
  return [{ name, level: 'warning', message, remedy: `set KillMode=process under [Service] with "${edit}"` }]
}
